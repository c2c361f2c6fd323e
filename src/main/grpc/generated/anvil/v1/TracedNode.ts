// Original file: proto/anvil/v1/cluster.proto


export interface TracedNode {
  'nodeId'?: (string);
  'host'?: (string);
  /**
   * Why the node is not heard, or ''.
   */
  'problem'?: (string);
  /**
   * The node began to trace for this reader only with this call.
   */
  'isNew'?: (boolean);
}

export interface TracedNode__Output {
  'nodeId': (string);
  'host': (string);
  /**
   * Why the node is not heard, or ''.
   */
  'problem': (string);
  /**
   * The node began to trace for this reader only with this call.
   */
  'isNew': (boolean);
}
