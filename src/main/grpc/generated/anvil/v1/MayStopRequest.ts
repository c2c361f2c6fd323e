// Original file: proto/anvil/v1/cluster.proto


export interface MayStopRequest {
  /**
   * Its name or id. '': the node that answers.
   */
  'node'?: (string);
}

export interface MayStopRequest__Output {
  /**
   * Its name or id. '': the node that answers.
   */
  'node': (string);
}
