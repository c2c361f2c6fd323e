// Original file: proto/anvil/v1/bucket.proto


export interface DeleteBucketResponse {
}

export interface DeleteBucketResponse__Output {
}
