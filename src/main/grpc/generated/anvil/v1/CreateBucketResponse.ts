// Original file: proto/anvil/v1/bucket.proto


export interface CreateBucketResponse {
}

export interface CreateBucketResponse__Output {
}
