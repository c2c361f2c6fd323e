// Original file: proto/anvil/v1/bucket.proto

import type { Bucket as _anvil_v1_Bucket, Bucket__Output as _anvil_v1_Bucket__Output } from '../../anvil/v1/Bucket.ts';

export interface ListBucketsResponse {
  'buckets'?: (_anvil_v1_Bucket)[];
  /**
   * Empty on the last page.
   */
  'nextPageToken'?: (string);
}

export interface ListBucketsResponse__Output {
  'buckets': (_anvil_v1_Bucket__Output)[];
  /**
   * Empty on the last page.
   */
  'nextPageToken': (string);
}
