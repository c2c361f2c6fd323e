// Original file: proto/anvil/v1/object.proto


/**
 * A write whose condition does not hold changes nothing.
 */
export interface WriteConditions {
  /**
   * The object must have this ETag. With *, it must exist.
   */
  'ifMatch'?: (string);
  /**
   * With *, the object must not exist.
   */
  'ifNoneMatch'?: (string);
  '_ifMatch'?: "ifMatch";
}

/**
 * A write whose condition does not hold changes nothing.
 */
export interface WriteConditions__Output {
  /**
   * The object must have this ETag. With *, it must exist.
   */
  'ifMatch'?: (string);
  /**
   * With *, the object must not exist.
   */
  'ifNoneMatch': (string);
  '_ifMatch'?: "ifMatch";
}
