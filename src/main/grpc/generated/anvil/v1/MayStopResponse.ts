// Original file: proto/anvil/v1/cluster.proto


export interface MayStopResponse {
  'nodeId'?: (string);
  'name'?: (string);
  'mayStop'?: (boolean);
  /**
   * For people: why not, or else what the stop costs.
   */
  'reasons'?: (string)[];
}

export interface MayStopResponse__Output {
  'nodeId': (string);
  'name': (string);
  'mayStop': (boolean);
  /**
   * For people: why not, or else what the stop costs.
   */
  'reasons': (string)[];
}
