// Original file: proto/anvil/v1/object.proto


/**
 * What is stored with a new object.
 */
export interface Attributes {
  'contentType'?: (string);
  /**
   * S3's x-amz-meta-*. Names are stored in lower case.
   */
  'metadata'?: ({[key: string]: string});
}

/**
 * What is stored with a new object.
 */
export interface Attributes__Output {
  'contentType': (string);
  /**
   * S3's x-amz-meta-*. Names are stored in lower case.
   */
  'metadata': ({[key: string]: string});
}
