// Original file: proto/anvil/v1/bucket.proto

import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { CreateBucketRequest as _anvil_v1_CreateBucketRequest, CreateBucketRequest__Output as _anvil_v1_CreateBucketRequest__Output } from '../../anvil/v1/CreateBucketRequest.ts';
import type { CreateBucketResponse as _anvil_v1_CreateBucketResponse, CreateBucketResponse__Output as _anvil_v1_CreateBucketResponse__Output } from '../../anvil/v1/CreateBucketResponse.ts';
import type { DeleteBucketRequest as _anvil_v1_DeleteBucketRequest, DeleteBucketRequest__Output as _anvil_v1_DeleteBucketRequest__Output } from '../../anvil/v1/DeleteBucketRequest.ts';
import type { DeleteBucketResponse as _anvil_v1_DeleteBucketResponse, DeleteBucketResponse__Output as _anvil_v1_DeleteBucketResponse__Output } from '../../anvil/v1/DeleteBucketResponse.ts';
import type { ListBucketsRequest as _anvil_v1_ListBucketsRequest, ListBucketsRequest__Output as _anvil_v1_ListBucketsRequest__Output } from '../../anvil/v1/ListBucketsRequest.ts';
import type { ListBucketsResponse as _anvil_v1_ListBucketsResponse, ListBucketsResponse__Output as _anvil_v1_ListBucketsResponse__Output } from '../../anvil/v1/ListBucketsResponse.ts';

/**
 * Buckets. Each call runs the S3 operation of the same name. docs/use/grpc.md explains tokens and errors.
 */
export interface BucketServiceClient extends grpc.Client {
  CreateBucket(argument: _anvil_v1_CreateBucketRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;
  CreateBucket(argument: _anvil_v1_CreateBucketRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;
  CreateBucket(argument: _anvil_v1_CreateBucketRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;
  CreateBucket(argument: _anvil_v1_CreateBucketRequest, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;
  createBucket(argument: _anvil_v1_CreateBucketRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;
  createBucket(argument: _anvil_v1_CreateBucketRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;
  createBucket(argument: _anvil_v1_CreateBucketRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;
  createBucket(argument: _anvil_v1_CreateBucketRequest, callback: grpc.requestCallback<_anvil_v1_CreateBucketResponse__Output>): grpc.ClientUnaryCall;

  /**
   * Deletes an empty bucket.
   */
  DeleteBucket(argument: _anvil_v1_DeleteBucketRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;
  DeleteBucket(argument: _anvil_v1_DeleteBucketRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;
  DeleteBucket(argument: _anvil_v1_DeleteBucketRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;
  DeleteBucket(argument: _anvil_v1_DeleteBucketRequest, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;
  /**
   * Deletes an empty bucket.
   */
  deleteBucket(argument: _anvil_v1_DeleteBucketRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;
  deleteBucket(argument: _anvil_v1_DeleteBucketRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;
  deleteBucket(argument: _anvil_v1_DeleteBucketRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;
  deleteBucket(argument: _anvil_v1_DeleteBucketRequest, callback: grpc.requestCallback<_anvil_v1_DeleteBucketResponse__Output>): grpc.ClientUnaryCall;

  /**
   * Lists the buckets of the caller's tenant that the caller may see.
   */
  ListBuckets(argument: _anvil_v1_ListBucketsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;
  ListBuckets(argument: _anvil_v1_ListBucketsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;
  ListBuckets(argument: _anvil_v1_ListBucketsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;
  ListBuckets(argument: _anvil_v1_ListBucketsRequest, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;
  /**
   * Lists the buckets of the caller's tenant that the caller may see.
   */
  listBuckets(argument: _anvil_v1_ListBucketsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;
  listBuckets(argument: _anvil_v1_ListBucketsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;
  listBuckets(argument: _anvil_v1_ListBucketsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;
  listBuckets(argument: _anvil_v1_ListBucketsRequest, callback: grpc.requestCallback<_anvil_v1_ListBucketsResponse__Output>): grpc.ClientUnaryCall;

}

/**
 * Buckets. Each call runs the S3 operation of the same name. docs/use/grpc.md explains tokens and errors.
 */
export interface BucketServiceHandlers extends grpc.UntypedServiceImplementation {
  CreateBucket: grpc.handleUnaryCall<_anvil_v1_CreateBucketRequest__Output, _anvil_v1_CreateBucketResponse>;

  /**
   * Deletes an empty bucket.
   */
  DeleteBucket: grpc.handleUnaryCall<_anvil_v1_DeleteBucketRequest__Output, _anvil_v1_DeleteBucketResponse>;

  /**
   * Lists the buckets of the caller's tenant that the caller may see.
   */
  ListBuckets: grpc.handleUnaryCall<_anvil_v1_ListBucketsRequest__Output, _anvil_v1_ListBucketsResponse>;

}

export interface BucketServiceDefinition extends grpc.ServiceDefinition {
  CreateBucket: MethodDefinition<_anvil_v1_CreateBucketRequest, _anvil_v1_CreateBucketResponse, _anvil_v1_CreateBucketRequest__Output, _anvil_v1_CreateBucketResponse__Output>
  DeleteBucket: MethodDefinition<_anvil_v1_DeleteBucketRequest, _anvil_v1_DeleteBucketResponse, _anvil_v1_DeleteBucketRequest__Output, _anvil_v1_DeleteBucketResponse__Output>
  ListBuckets: MethodDefinition<_anvil_v1_ListBucketsRequest, _anvil_v1_ListBucketsResponse, _anvil_v1_ListBucketsRequest__Output, _anvil_v1_ListBucketsResponse__Output>
}
