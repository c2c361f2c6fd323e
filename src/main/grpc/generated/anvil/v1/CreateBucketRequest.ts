// Original file: proto/anvil/v1/bucket.proto


export interface CreateBucketRequest {
  'bucket'?: (string);
  /**
   * Further headers of S3, such as x-amz-bucket-object-lock-enabled.
   */
  'headers'?: ({[key: string]: string});
}

export interface CreateBucketRequest__Output {
  'bucket': (string);
  /**
   * Further headers of S3, such as x-amz-bucket-object-lock-enabled.
   */
  'headers': ({[key: string]: string});
}
