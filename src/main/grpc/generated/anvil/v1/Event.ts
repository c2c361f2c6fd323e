// Original file: proto/anvil/v1/cluster.proto


export interface Event {
  'id'?: (number | string);
  /**
   * By the database's clock, in milliseconds since 1970.
   */
  'timeMs'?: (number | string);
  /**
   * The node that wrote it down; '' for what an operator did by a command.
   */
  'nodeId'?: (string);
  /**
   * Such as node-dead or drain-ended: docs/operate/monitoring.md lists them.
   */
  'kind'?: (string);
  /**
   * For people.
   */
  'text'?: (string);
  /**
   * A JSON object with figures and ids, or ''.
   */
  'details'?: (string);
  /**
   * node_id and text, with the names of nodes and drives instead of their ids.
   */
  'nodeName'?: (string);
  'namedText'?: (string);
}

export interface Event__Output {
  'id': (number);
  /**
   * By the database's clock, in milliseconds since 1970.
   */
  'timeMs': (number);
  /**
   * The node that wrote it down; '' for what an operator did by a command.
   */
  'nodeId': (string);
  /**
   * Such as node-dead or drain-ended: docs/operate/monitoring.md lists them.
   */
  'kind': (string);
  /**
   * For people.
   */
  'text': (string);
  /**
   * A JSON object with figures and ids, or ''.
   */
  'details': (string);
  /**
   * node_id and text, with the names of nodes and drives instead of their ids.
   */
  'nodeName': (string);
  'namedText': (string);
}
