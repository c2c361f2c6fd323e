// Original file: proto/anvil/v1/bucket.proto


export interface DeleteBucketRequest {
  'bucket'?: (string);
}

export interface DeleteBucketRequest__Output {
  'bucket': (string);
}
