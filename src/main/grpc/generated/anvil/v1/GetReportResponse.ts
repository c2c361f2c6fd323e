// Original file: proto/anvil/v1/cluster.proto


export interface GetReportResponse {
  /**
   * A JSON object for people. Its fields may change with each version.
   */
  'json'?: (string);
}

export interface GetReportResponse__Output {
  /**
   * A JSON object for people. Its fields may change with each version.
   */
  'json': (string);
}
