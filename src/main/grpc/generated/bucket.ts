import type * as grpc from '@grpc/grpc-js';
import type { MessageTypeDefinition } from '@grpc/proto-loader';

import type { Bucket as _anvil_v1_Bucket, Bucket__Output as _anvil_v1_Bucket__Output } from './anvil/v1/Bucket.ts';
import type { BucketServiceClient as _anvil_v1_BucketServiceClient, BucketServiceDefinition as _anvil_v1_BucketServiceDefinition } from './anvil/v1/BucketService.ts';
import type { CreateBucketRequest as _anvil_v1_CreateBucketRequest, CreateBucketRequest__Output as _anvil_v1_CreateBucketRequest__Output } from './anvil/v1/CreateBucketRequest.ts';
import type { CreateBucketResponse as _anvil_v1_CreateBucketResponse, CreateBucketResponse__Output as _anvil_v1_CreateBucketResponse__Output } from './anvil/v1/CreateBucketResponse.ts';
import type { DeleteBucketRequest as _anvil_v1_DeleteBucketRequest, DeleteBucketRequest__Output as _anvil_v1_DeleteBucketRequest__Output } from './anvil/v1/DeleteBucketRequest.ts';
import type { DeleteBucketResponse as _anvil_v1_DeleteBucketResponse, DeleteBucketResponse__Output as _anvil_v1_DeleteBucketResponse__Output } from './anvil/v1/DeleteBucketResponse.ts';
import type { ListBucketsRequest as _anvil_v1_ListBucketsRequest, ListBucketsRequest__Output as _anvil_v1_ListBucketsRequest__Output } from './anvil/v1/ListBucketsRequest.ts';
import type { ListBucketsResponse as _anvil_v1_ListBucketsResponse, ListBucketsResponse__Output as _anvil_v1_ListBucketsResponse__Output } from './anvil/v1/ListBucketsResponse.ts';

type SubtypeConstructor<Constructor extends new (...args: any) => any, Subtype> = {
  new(...args: ConstructorParameters<Constructor>): Subtype;
};

export interface ProtoGrpcType {
  anvil: {
    v1: {
      Bucket: MessageTypeDefinition<_anvil_v1_Bucket, _anvil_v1_Bucket__Output>
      /**
       * Buckets. Each call runs the S3 operation of the same name. docs/use/grpc.md explains tokens and errors.
       */
      BucketService: SubtypeConstructor<typeof grpc.Client, _anvil_v1_BucketServiceClient> & { service: _anvil_v1_BucketServiceDefinition }
      CreateBucketRequest: MessageTypeDefinition<_anvil_v1_CreateBucketRequest, _anvil_v1_CreateBucketRequest__Output>
      CreateBucketResponse: MessageTypeDefinition<_anvil_v1_CreateBucketResponse, _anvil_v1_CreateBucketResponse__Output>
      DeleteBucketRequest: MessageTypeDefinition<_anvil_v1_DeleteBucketRequest, _anvil_v1_DeleteBucketRequest__Output>
      DeleteBucketResponse: MessageTypeDefinition<_anvil_v1_DeleteBucketResponse, _anvil_v1_DeleteBucketResponse__Output>
      ListBucketsRequest: MessageTypeDefinition<_anvil_v1_ListBucketsRequest, _anvil_v1_ListBucketsRequest__Output>
      ListBucketsResponse: MessageTypeDefinition<_anvil_v1_ListBucketsResponse, _anvil_v1_ListBucketsResponse__Output>
    }
  }
}

