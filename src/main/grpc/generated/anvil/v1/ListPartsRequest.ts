// Original file: proto/anvil/v1/object.proto


export interface ListPartsRequest {
  'bucket'?: (string);
  'key'?: (string);
  'uploadId'?: (string);
  /**
   * At most 1000, which is the default.
   */
  'pageSize'?: (number);
  /**
   * The next_page_token of the previous page.
   */
  'pageToken'?: (string);
}

export interface ListPartsRequest__Output {
  'bucket': (string);
  'key': (string);
  'uploadId': (string);
  /**
   * At most 1000, which is the default.
   */
  'pageSize': (number);
  /**
   * The next_page_token of the previous page.
   */
  'pageToken': (string);
}
