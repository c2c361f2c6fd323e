// Original file: proto/anvil/v1/cluster.proto


/**
 * What a storage class holds, with deleted data that is not removed yet (approximate). Objects of up to 4 KiB are left out.
 */
export interface ClassSpace {
  'name'?: (string);
  /**
   * For people, such as "8+3 on hdd".
   */
  'layout'?: (string);
  /**
   * Each byte once, and with parity and full copies.
   */
  'objectBytes'?: (number | string);
  'storedBytes'?: (number | string);
  /**
   * The part of object_bytes that keeps the code or kind of an earlier definition.
   */
  'oldBytes'?: (number | string);
  /**
   * The part that gets the code and kind of the class as soon as the drives allow.
   */
  'movingBytes'?: (number | string);
}

/**
 * What a storage class holds, with deleted data that is not removed yet (approximate). Objects of up to 4 KiB are left out.
 */
export interface ClassSpace__Output {
  'name': (string);
  /**
   * For people, such as "8+3 on hdd".
   */
  'layout': (string);
  /**
   * Each byte once, and with parity and full copies.
   */
  'objectBytes': (number);
  'storedBytes': (number);
  /**
   * The part of object_bytes that keeps the code or kind of an earlier definition.
   */
  'oldBytes': (number);
  /**
   * The part that gets the code and kind of the class as soon as the drives allow.
   */
  'movingBytes': (number);
}
