// Original file: proto/anvil/v1/cluster.proto


export interface Database {
  /**
   * ok, away.
   */
  'state'?: (string);
  'reason'?: (string);
  /**
   * Whether a node of the cluster runs it.
   */
  'embedded'?: (boolean);
  /**
   * What protects the database, as a text for people.
   */
  'protection'?: (string);
  /**
   * How many hosts may be lost without a loss of metadata. -1 if Anvil does not mirror the server.
   */
  'hostsMayFail'?: (number);
  /**
   * It is the operator's server, and Anvil sees neither a mirror nor a synchronous standby of it.
   */
  'unprotected'?: (boolean);
}

export interface Database__Output {
  /**
   * ok, away.
   */
  'state': (string);
  'reason': (string);
  /**
   * Whether a node of the cluster runs it.
   */
  'embedded': (boolean);
  /**
   * What protects the database, as a text for people.
   */
  'protection': (string);
  /**
   * How many hosts may be lost without a loss of metadata. -1 if Anvil does not mirror the server.
   */
  'hostsMayFail': (number);
  /**
   * It is the operator's server, and Anvil sees neither a mirror nor a synchronous standby of it.
   */
  'unprotected': (boolean);
}
