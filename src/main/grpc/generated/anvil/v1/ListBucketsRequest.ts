// Original file: proto/anvil/v1/bucket.proto


export interface ListBucketsRequest {
  'prefix'?: (string);
  /**
   * At most 10000, which is the default.
   */
  'pageSize'?: (number);
  /**
   * The next_page_token of the previous page.
   */
  'pageToken'?: (string);
}

export interface ListBucketsRequest__Output {
  'prefix': (string);
  /**
   * At most 10000, which is the default.
   */
  'pageSize': (number);
  /**
   * The next_page_token of the previous page.
   */
  'pageToken': (string);
}
