// Original file: proto/anvil/v1/object.proto

import type * as grpc from '@grpc/grpc-js'
import type { MethodDefinition } from '@grpc/proto-loader'
import type { AbortMultipartUploadRequest as _anvil_v1_AbortMultipartUploadRequest, AbortMultipartUploadRequest__Output as _anvil_v1_AbortMultipartUploadRequest__Output } from '../../anvil/v1/AbortMultipartUploadRequest.ts';
import type { AbortMultipartUploadResponse as _anvil_v1_AbortMultipartUploadResponse, AbortMultipartUploadResponse__Output as _anvil_v1_AbortMultipartUploadResponse__Output } from '../../anvil/v1/AbortMultipartUploadResponse.ts';
import type { CompleteMultipartUploadRequest as _anvil_v1_CompleteMultipartUploadRequest, CompleteMultipartUploadRequest__Output as _anvil_v1_CompleteMultipartUploadRequest__Output } from '../../anvil/v1/CompleteMultipartUploadRequest.ts';
import type { CompleteMultipartUploadResponse as _anvil_v1_CompleteMultipartUploadResponse, CompleteMultipartUploadResponse__Output as _anvil_v1_CompleteMultipartUploadResponse__Output } from '../../anvil/v1/CompleteMultipartUploadResponse.ts';
import type { CopyObjectRequest as _anvil_v1_CopyObjectRequest, CopyObjectRequest__Output as _anvil_v1_CopyObjectRequest__Output } from '../../anvil/v1/CopyObjectRequest.ts';
import type { CopyObjectResponse as _anvil_v1_CopyObjectResponse, CopyObjectResponse__Output as _anvil_v1_CopyObjectResponse__Output } from '../../anvil/v1/CopyObjectResponse.ts';
import type { CreateMultipartUploadRequest as _anvil_v1_CreateMultipartUploadRequest, CreateMultipartUploadRequest__Output as _anvil_v1_CreateMultipartUploadRequest__Output } from '../../anvil/v1/CreateMultipartUploadRequest.ts';
import type { CreateMultipartUploadResponse as _anvil_v1_CreateMultipartUploadResponse, CreateMultipartUploadResponse__Output as _anvil_v1_CreateMultipartUploadResponse__Output } from '../../anvil/v1/CreateMultipartUploadResponse.ts';
import type { DeleteObjectRequest as _anvil_v1_DeleteObjectRequest, DeleteObjectRequest__Output as _anvil_v1_DeleteObjectRequest__Output } from '../../anvil/v1/DeleteObjectRequest.ts';
import type { DeleteObjectResponse as _anvil_v1_DeleteObjectResponse, DeleteObjectResponse__Output as _anvil_v1_DeleteObjectResponse__Output } from '../../anvil/v1/DeleteObjectResponse.ts';
import type { GetObjectRequest as _anvil_v1_GetObjectRequest, GetObjectRequest__Output as _anvil_v1_GetObjectRequest__Output } from '../../anvil/v1/GetObjectRequest.ts';
import type { GetObjectResponse as _anvil_v1_GetObjectResponse, GetObjectResponse__Output as _anvil_v1_GetObjectResponse__Output } from '../../anvil/v1/GetObjectResponse.ts';
import type { HeadObjectRequest as _anvil_v1_HeadObjectRequest, HeadObjectRequest__Output as _anvil_v1_HeadObjectRequest__Output } from '../../anvil/v1/HeadObjectRequest.ts';
import type { HeadObjectResponse as _anvil_v1_HeadObjectResponse, HeadObjectResponse__Output as _anvil_v1_HeadObjectResponse__Output } from '../../anvil/v1/HeadObjectResponse.ts';
import type { ListObjectsRequest as _anvil_v1_ListObjectsRequest, ListObjectsRequest__Output as _anvil_v1_ListObjectsRequest__Output } from '../../anvil/v1/ListObjectsRequest.ts';
import type { ListObjectsResponse as _anvil_v1_ListObjectsResponse, ListObjectsResponse__Output as _anvil_v1_ListObjectsResponse__Output } from '../../anvil/v1/ListObjectsResponse.ts';
import type { ListPartsRequest as _anvil_v1_ListPartsRequest, ListPartsRequest__Output as _anvil_v1_ListPartsRequest__Output } from '../../anvil/v1/ListPartsRequest.ts';
import type { ListPartsResponse as _anvil_v1_ListPartsResponse, ListPartsResponse__Output as _anvil_v1_ListPartsResponse__Output } from '../../anvil/v1/ListPartsResponse.ts';
import type { PutObjectRequest as _anvil_v1_PutObjectRequest, PutObjectRequest__Output as _anvil_v1_PutObjectRequest__Output } from '../../anvil/v1/PutObjectRequest.ts';
import type { PutObjectResponse as _anvil_v1_PutObjectResponse, PutObjectResponse__Output as _anvil_v1_PutObjectResponse__Output } from '../../anvil/v1/PutObjectResponse.ts';
import type { UploadPartRequest as _anvil_v1_UploadPartRequest, UploadPartRequest__Output as _anvil_v1_UploadPartRequest__Output } from '../../anvil/v1/UploadPartRequest.ts';
import type { UploadPartResponse as _anvil_v1_UploadPartResponse, UploadPartResponse__Output as _anvil_v1_UploadPartResponse__Output } from '../../anvil/v1/UploadPartResponse.ts';

/**
 * Objects. Each call runs the S3 operation of the same name. docs/use/grpc.md explains tokens and errors.
 * `headers` in a request takes the headers of S3 that have no field: tags, encryption, Object Lock and so on. In an
 * answer, it has S3's further headers. ETags have no quotes. Times are milliseconds since 1970, in whole seconds.
 */
export interface ObjectServiceClient extends grpc.Client {
  AbortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  AbortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  AbortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  AbortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  abortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  abortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  abortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  abortMultipartUpload(argument: _anvil_v1_AbortMultipartUploadRequest, callback: grpc.requestCallback<_anvil_v1_AbortMultipartUploadResponse__Output>): grpc.ClientUnaryCall;

  CompleteMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  CompleteMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  CompleteMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  CompleteMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  completeMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  completeMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  completeMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  completeMultipartUpload(argument: _anvil_v1_CompleteMultipartUploadRequest, callback: grpc.requestCallback<_anvil_v1_CompleteMultipartUploadResponse__Output>): grpc.ClientUnaryCall;

  CopyObject(argument: _anvil_v1_CopyObjectRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;
  CopyObject(argument: _anvil_v1_CopyObjectRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;
  CopyObject(argument: _anvil_v1_CopyObjectRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;
  CopyObject(argument: _anvil_v1_CopyObjectRequest, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;
  copyObject(argument: _anvil_v1_CopyObjectRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;
  copyObject(argument: _anvil_v1_CopyObjectRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;
  copyObject(argument: _anvil_v1_CopyObjectRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;
  copyObject(argument: _anvil_v1_CopyObjectRequest, callback: grpc.requestCallback<_anvil_v1_CopyObjectResponse__Output>): grpc.ClientUnaryCall;

  CreateMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  CreateMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  CreateMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  CreateMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  createMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  createMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  createMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;
  createMultipartUpload(argument: _anvil_v1_CreateMultipartUploadRequest, callback: grpc.requestCallback<_anvil_v1_CreateMultipartUploadResponse__Output>): grpc.ClientUnaryCall;

  /**
   * Deleting a missing key is no error.
   */
  DeleteObject(argument: _anvil_v1_DeleteObjectRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;
  DeleteObject(argument: _anvil_v1_DeleteObjectRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;
  DeleteObject(argument: _anvil_v1_DeleteObjectRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;
  DeleteObject(argument: _anvil_v1_DeleteObjectRequest, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;
  /**
   * Deleting a missing key is no error.
   */
  deleteObject(argument: _anvil_v1_DeleteObjectRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;
  deleteObject(argument: _anvil_v1_DeleteObjectRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;
  deleteObject(argument: _anvil_v1_DeleteObjectRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;
  deleteObject(argument: _anvil_v1_DeleteObjectRequest, callback: grpc.requestCallback<_anvil_v1_DeleteObjectResponse__Output>): grpc.ClientUnaryCall;

  /**
   * The bytes are complete only if the call ends with OK.
   */
  GetObject(argument: _anvil_v1_GetObjectRequest, metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_GetObjectResponse__Output>;
  GetObject(argument: _anvil_v1_GetObjectRequest, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_GetObjectResponse__Output>;
  /**
   * The bytes are complete only if the call ends with OK.
   */
  getObject(argument: _anvil_v1_GetObjectRequest, metadata: grpc.Metadata, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_GetObjectResponse__Output>;
  getObject(argument: _anvil_v1_GetObjectRequest, options?: grpc.CallOptions): grpc.ClientReadableStream<_anvil_v1_GetObjectResponse__Output>;

  HeadObject(argument: _anvil_v1_HeadObjectRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;
  HeadObject(argument: _anvil_v1_HeadObjectRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;
  HeadObject(argument: _anvil_v1_HeadObjectRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;
  HeadObject(argument: _anvil_v1_HeadObjectRequest, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;
  headObject(argument: _anvil_v1_HeadObjectRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;
  headObject(argument: _anvil_v1_HeadObjectRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;
  headObject(argument: _anvil_v1_HeadObjectRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;
  headObject(argument: _anvil_v1_HeadObjectRequest, callback: grpc.requestCallback<_anvil_v1_HeadObjectResponse__Output>): grpc.ClientUnaryCall;

  /**
   * Lists keys in the order of their bytes, like S3's ListObjectsV2.
   */
  ListObjects(argument: _anvil_v1_ListObjectsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;
  ListObjects(argument: _anvil_v1_ListObjectsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;
  ListObjects(argument: _anvil_v1_ListObjectsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;
  ListObjects(argument: _anvil_v1_ListObjectsRequest, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;
  /**
   * Lists keys in the order of their bytes, like S3's ListObjectsV2.
   */
  listObjects(argument: _anvil_v1_ListObjectsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;
  listObjects(argument: _anvil_v1_ListObjectsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;
  listObjects(argument: _anvil_v1_ListObjectsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;
  listObjects(argument: _anvil_v1_ListObjectsRequest, callback: grpc.requestCallback<_anvil_v1_ListObjectsResponse__Output>): grpc.ClientUnaryCall;

  ListParts(argument: _anvil_v1_ListPartsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;
  ListParts(argument: _anvil_v1_ListPartsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;
  ListParts(argument: _anvil_v1_ListPartsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;
  ListParts(argument: _anvil_v1_ListPartsRequest, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;
  listParts(argument: _anvil_v1_ListPartsRequest, metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;
  listParts(argument: _anvil_v1_ListPartsRequest, metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;
  listParts(argument: _anvil_v1_ListPartsRequest, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;
  listParts(argument: _anvil_v1_ListPartsRequest, callback: grpc.requestCallback<_anvil_v1_ListPartsResponse__Output>): grpc.ClientUnaryCall;

  /**
   * Stores up to 5 GiB. A stream that breaks stores nothing.
   */
  PutObject(metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;
  PutObject(metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;
  PutObject(options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;
  PutObject(callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;
  /**
   * Stores up to 5 GiB. A stream that breaks stores nothing.
   */
  putObject(metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;
  putObject(metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;
  putObject(options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;
  putObject(callback: grpc.requestCallback<_anvil_v1_PutObjectResponse__Output>): grpc.ClientWritableStream<_anvil_v1_PutObjectRequest>;

  /**
   * Each part but the last has at least 5 MiB.
   */
  UploadPart(metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;
  UploadPart(metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;
  UploadPart(options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;
  UploadPart(callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;
  /**
   * Each part but the last has at least 5 MiB.
   */
  uploadPart(metadata: grpc.Metadata, options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;
  uploadPart(metadata: grpc.Metadata, callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;
  uploadPart(options: grpc.CallOptions, callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;
  uploadPart(callback: grpc.requestCallback<_anvil_v1_UploadPartResponse__Output>): grpc.ClientWritableStream<_anvil_v1_UploadPartRequest>;

}

/**
 * Objects. Each call runs the S3 operation of the same name. docs/use/grpc.md explains tokens and errors.
 * `headers` in a request takes the headers of S3 that have no field: tags, encryption, Object Lock and so on. In an
 * answer, it has S3's further headers. ETags have no quotes. Times are milliseconds since 1970, in whole seconds.
 */
export interface ObjectServiceHandlers extends grpc.UntypedServiceImplementation {
  AbortMultipartUpload: grpc.handleUnaryCall<_anvil_v1_AbortMultipartUploadRequest__Output, _anvil_v1_AbortMultipartUploadResponse>;

  CompleteMultipartUpload: grpc.handleUnaryCall<_anvil_v1_CompleteMultipartUploadRequest__Output, _anvil_v1_CompleteMultipartUploadResponse>;

  CopyObject: grpc.handleUnaryCall<_anvil_v1_CopyObjectRequest__Output, _anvil_v1_CopyObjectResponse>;

  CreateMultipartUpload: grpc.handleUnaryCall<_anvil_v1_CreateMultipartUploadRequest__Output, _anvil_v1_CreateMultipartUploadResponse>;

  /**
   * Deleting a missing key is no error.
   */
  DeleteObject: grpc.handleUnaryCall<_anvil_v1_DeleteObjectRequest__Output, _anvil_v1_DeleteObjectResponse>;

  /**
   * The bytes are complete only if the call ends with OK.
   */
  GetObject: grpc.handleServerStreamingCall<_anvil_v1_GetObjectRequest__Output, _anvil_v1_GetObjectResponse>;

  HeadObject: grpc.handleUnaryCall<_anvil_v1_HeadObjectRequest__Output, _anvil_v1_HeadObjectResponse>;

  /**
   * Lists keys in the order of their bytes, like S3's ListObjectsV2.
   */
  ListObjects: grpc.handleUnaryCall<_anvil_v1_ListObjectsRequest__Output, _anvil_v1_ListObjectsResponse>;

  ListParts: grpc.handleUnaryCall<_anvil_v1_ListPartsRequest__Output, _anvil_v1_ListPartsResponse>;

  /**
   * Stores up to 5 GiB. A stream that breaks stores nothing.
   */
  PutObject: grpc.handleClientStreamingCall<_anvil_v1_PutObjectRequest__Output, _anvil_v1_PutObjectResponse>;

  /**
   * Each part but the last has at least 5 MiB.
   */
  UploadPart: grpc.handleClientStreamingCall<_anvil_v1_UploadPartRequest__Output, _anvil_v1_UploadPartResponse>;

}

export interface ObjectServiceDefinition extends grpc.ServiceDefinition {
  AbortMultipartUpload: MethodDefinition<_anvil_v1_AbortMultipartUploadRequest, _anvil_v1_AbortMultipartUploadResponse, _anvil_v1_AbortMultipartUploadRequest__Output, _anvil_v1_AbortMultipartUploadResponse__Output>
  CompleteMultipartUpload: MethodDefinition<_anvil_v1_CompleteMultipartUploadRequest, _anvil_v1_CompleteMultipartUploadResponse, _anvil_v1_CompleteMultipartUploadRequest__Output, _anvil_v1_CompleteMultipartUploadResponse__Output>
  CopyObject: MethodDefinition<_anvil_v1_CopyObjectRequest, _anvil_v1_CopyObjectResponse, _anvil_v1_CopyObjectRequest__Output, _anvil_v1_CopyObjectResponse__Output>
  CreateMultipartUpload: MethodDefinition<_anvil_v1_CreateMultipartUploadRequest, _anvil_v1_CreateMultipartUploadResponse, _anvil_v1_CreateMultipartUploadRequest__Output, _anvil_v1_CreateMultipartUploadResponse__Output>
  DeleteObject: MethodDefinition<_anvil_v1_DeleteObjectRequest, _anvil_v1_DeleteObjectResponse, _anvil_v1_DeleteObjectRequest__Output, _anvil_v1_DeleteObjectResponse__Output>
  GetObject: MethodDefinition<_anvil_v1_GetObjectRequest, _anvil_v1_GetObjectResponse, _anvil_v1_GetObjectRequest__Output, _anvil_v1_GetObjectResponse__Output>
  HeadObject: MethodDefinition<_anvil_v1_HeadObjectRequest, _anvil_v1_HeadObjectResponse, _anvil_v1_HeadObjectRequest__Output, _anvil_v1_HeadObjectResponse__Output>
  ListObjects: MethodDefinition<_anvil_v1_ListObjectsRequest, _anvil_v1_ListObjectsResponse, _anvil_v1_ListObjectsRequest__Output, _anvil_v1_ListObjectsResponse__Output>
  ListParts: MethodDefinition<_anvil_v1_ListPartsRequest, _anvil_v1_ListPartsResponse, _anvil_v1_ListPartsRequest__Output, _anvil_v1_ListPartsResponse__Output>
  PutObject: MethodDefinition<_anvil_v1_PutObjectRequest, _anvil_v1_PutObjectResponse, _anvil_v1_PutObjectRequest__Output, _anvil_v1_PutObjectResponse__Output>
  UploadPart: MethodDefinition<_anvil_v1_UploadPartRequest, _anvil_v1_UploadPartResponse, _anvil_v1_UploadPartRequest__Output, _anvil_v1_UploadPartResponse__Output>
}
