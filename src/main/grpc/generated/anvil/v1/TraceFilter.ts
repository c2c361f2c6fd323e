// Original file: proto/anvil/v1/cluster.proto


/**
 * A request must pass all fields that are set.
 */
export interface TraceFilter {
  'bucket'?: (string);
  /**
   * The name of a user or role, alone or as tenant/name.
   */
  'user'?: (string);
  'errors'?: (boolean);
  'slowerThanMs'?: (number | string);
}

/**
 * A request must pass all fields that are set.
 */
export interface TraceFilter__Output {
  'bucket': (string);
  /**
   * The name of a user or role, alone or as tenant/name.
   */
  'user': (string);
  'errors': (boolean);
  'slowerThanMs': (number);
}
