// Original file: proto/anvil/v1/object.proto


export interface AbortMultipartUploadResponse {
}

export interface AbortMultipartUploadResponse__Output {
}
