// Original file: proto/anvil/v1/cluster.proto


export interface GetReportRequest {
}

export interface GetReportRequest__Output {
}
