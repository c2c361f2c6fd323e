// Original file: proto/anvil/v1/cluster.proto


export interface TimeSpent {
  'metadataMs'?: (number | string);
  'receiveMs'?: (number | string);
  'storageMs'?: (number | string);
  'sendMs'?: (number | string);
}

export interface TimeSpent__Output {
  'metadataMs': (number);
  'receiveMs': (number);
  'storageMs': (number);
  'sendMs': (number);
}
