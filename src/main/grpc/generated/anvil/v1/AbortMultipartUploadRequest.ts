// Original file: proto/anvil/v1/object.proto


export interface AbortMultipartUploadRequest {
  'bucket'?: (string);
  'key'?: (string);
  'uploadId'?: (string);
}

export interface AbortMultipartUploadRequest__Output {
  'bucket': (string);
  'key': (string);
  'uploadId': (string);
}
