// Original file: proto/anvil/v1/cluster.proto


export interface HealthCheck {
  /**
   * Such as node-down.
   */
  'name'?: (string);
  /**
   * critical, warning, or notice, which does not change the status.
   */
  'severity'?: (string);
  'summary'?: (string);
  /**
   * What was found, in at most 10 lines.
   */
  'details'?: (string)[];
  /**
   * The names of the nodes and drives (host:/path) that it is about, at most 100.
   */
  'subjects'?: (string)[];
  'atRisk'?: (string);
  /**
   * What to do, with the command.
   */
  'next'?: (string);
}

export interface HealthCheck__Output {
  /**
   * Such as node-down.
   */
  'name': (string);
  /**
   * critical, warning, or notice, which does not change the status.
   */
  'severity': (string);
  'summary': (string);
  /**
   * What was found, in at most 10 lines.
   */
  'details': (string)[];
  /**
   * The names of the nodes and drives (host:/path) that it is about, at most 100.
   */
  'subjects': (string)[];
  'atRisk': (string);
  /**
   * What to do, with the command.
   */
  'next': (string);
}
