// Original file: proto/anvil/v1/object.proto

import type { Long } from '@grpc/proto-loader';

export interface ListedObject {
  'key'?: (string);
  'size'?: (number | string | Long);
  'etag'?: (string);
  'modifiedMs'?: (number | string | Long);
}

export interface ListedObject__Output {
  'key': (string);
  'size': (number);
  'etag': (string);
  'modifiedMs': (number);
}
