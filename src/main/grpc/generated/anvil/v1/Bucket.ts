// Original file: proto/anvil/v1/bucket.proto

import type { Long } from '@grpc/proto-loader';

export interface Bucket {
  'name'?: (string);
  'region'?: (string);
  /**
   * Milliseconds since 1970.
   */
  'createdMs'?: (number | string | Long);
}

export interface Bucket__Output {
  'name': (string);
  'region': (string);
  /**
   * Milliseconds since 1970.
   */
  'createdMs': (number);
}
