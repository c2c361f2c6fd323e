// Original file: proto/anvil/v1/object.proto


export interface ListObjectsRequest {
  'bucket'?: (string);
  'prefix'?: (string);
  /**
   * Keys that have this text after the prefix are listed once, in `prefixes`. Use / to list a folder.
   */
  'delimiter'?: (string);
  'startAfter'?: (string);
  /**
   * At most 1000, which is the default.
   */
  'pageSize'?: (number);
  /**
   * The next_page_token of the previous page.
   */
  'pageToken'?: (string);
}

export interface ListObjectsRequest__Output {
  'bucket': (string);
  'prefix': (string);
  /**
   * Keys that have this text after the prefix are listed once, in `prefixes`. Use / to list a folder.
   */
  'delimiter': (string);
  'startAfter': (string);
  /**
   * At most 1000, which is the default.
   */
  'pageSize': (number);
  /**
   * The next_page_token of the previous page.
   */
  'pageToken': (string);
}
