// Original file: proto/anvil/v1/object.proto


export interface CreateMultipartUploadResponse {
  'uploadId'?: (string);
}

export interface CreateMultipartUploadResponse__Output {
  'uploadId': (string);
}
