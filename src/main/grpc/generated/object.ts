import type * as grpc from '@grpc/grpc-js';
import type { MessageTypeDefinition } from '@grpc/proto-loader';

import type { AbortMultipartUploadRequest as _anvil_v1_AbortMultipartUploadRequest, AbortMultipartUploadRequest__Output as _anvil_v1_AbortMultipartUploadRequest__Output } from './anvil/v1/AbortMultipartUploadRequest.ts';
import type { AbortMultipartUploadResponse as _anvil_v1_AbortMultipartUploadResponse, AbortMultipartUploadResponse__Output as _anvil_v1_AbortMultipartUploadResponse__Output } from './anvil/v1/AbortMultipartUploadResponse.ts';
import type { Attributes as _anvil_v1_Attributes, Attributes__Output as _anvil_v1_Attributes__Output } from './anvil/v1/Attributes.ts';
import type { Checksum as _anvil_v1_Checksum, Checksum__Output as _anvil_v1_Checksum__Output } from './anvil/v1/Checksum.ts';
import type { CompleteMultipartUploadRequest as _anvil_v1_CompleteMultipartUploadRequest, CompleteMultipartUploadRequest__Output as _anvil_v1_CompleteMultipartUploadRequest__Output } from './anvil/v1/CompleteMultipartUploadRequest.ts';
import type { CompleteMultipartUploadResponse as _anvil_v1_CompleteMultipartUploadResponse, CompleteMultipartUploadResponse__Output as _anvil_v1_CompleteMultipartUploadResponse__Output } from './anvil/v1/CompleteMultipartUploadResponse.ts';
import type { CopyObjectRequest as _anvil_v1_CopyObjectRequest, CopyObjectRequest__Output as _anvil_v1_CopyObjectRequest__Output } from './anvil/v1/CopyObjectRequest.ts';
import type { CopyObjectResponse as _anvil_v1_CopyObjectResponse, CopyObjectResponse__Output as _anvil_v1_CopyObjectResponse__Output } from './anvil/v1/CopyObjectResponse.ts';
import type { CreateMultipartUploadRequest as _anvil_v1_CreateMultipartUploadRequest, CreateMultipartUploadRequest__Output as _anvil_v1_CreateMultipartUploadRequest__Output } from './anvil/v1/CreateMultipartUploadRequest.ts';
import type { CreateMultipartUploadResponse as _anvil_v1_CreateMultipartUploadResponse, CreateMultipartUploadResponse__Output as _anvil_v1_CreateMultipartUploadResponse__Output } from './anvil/v1/CreateMultipartUploadResponse.ts';
import type { DeleteObjectRequest as _anvil_v1_DeleteObjectRequest, DeleteObjectRequest__Output as _anvil_v1_DeleteObjectRequest__Output } from './anvil/v1/DeleteObjectRequest.ts';
import type { DeleteObjectResponse as _anvil_v1_DeleteObjectResponse, DeleteObjectResponse__Output as _anvil_v1_DeleteObjectResponse__Output } from './anvil/v1/DeleteObjectResponse.ts';
import type { GetObjectRequest as _anvil_v1_GetObjectRequest, GetObjectRequest__Output as _anvil_v1_GetObjectRequest__Output } from './anvil/v1/GetObjectRequest.ts';
import type { GetObjectResponse as _anvil_v1_GetObjectResponse, GetObjectResponse__Output as _anvil_v1_GetObjectResponse__Output } from './anvil/v1/GetObjectResponse.ts';
import type { HeadObjectRequest as _anvil_v1_HeadObjectRequest, HeadObjectRequest__Output as _anvil_v1_HeadObjectRequest__Output } from './anvil/v1/HeadObjectRequest.ts';
import type { HeadObjectResponse as _anvil_v1_HeadObjectResponse, HeadObjectResponse__Output as _anvil_v1_HeadObjectResponse__Output } from './anvil/v1/HeadObjectResponse.ts';
import type { ListObjectsRequest as _anvil_v1_ListObjectsRequest, ListObjectsRequest__Output as _anvil_v1_ListObjectsRequest__Output } from './anvil/v1/ListObjectsRequest.ts';
import type { ListObjectsResponse as _anvil_v1_ListObjectsResponse, ListObjectsResponse__Output as _anvil_v1_ListObjectsResponse__Output } from './anvil/v1/ListObjectsResponse.ts';
import type { ListPartsRequest as _anvil_v1_ListPartsRequest, ListPartsRequest__Output as _anvil_v1_ListPartsRequest__Output } from './anvil/v1/ListPartsRequest.ts';
import type { ListPartsResponse as _anvil_v1_ListPartsResponse, ListPartsResponse__Output as _anvil_v1_ListPartsResponse__Output } from './anvil/v1/ListPartsResponse.ts';
import type { ListedObject as _anvil_v1_ListedObject, ListedObject__Output as _anvil_v1_ListedObject__Output } from './anvil/v1/ListedObject.ts';
import type { ObjectInfo as _anvil_v1_ObjectInfo, ObjectInfo__Output as _anvil_v1_ObjectInfo__Output } from './anvil/v1/ObjectInfo.ts';
import type { ObjectServiceClient as _anvil_v1_ObjectServiceClient, ObjectServiceDefinition as _anvil_v1_ObjectServiceDefinition } from './anvil/v1/ObjectService.ts';
import type { Part as _anvil_v1_Part, Part__Output as _anvil_v1_Part__Output } from './anvil/v1/Part.ts';
import type { PutObjectRequest as _anvil_v1_PutObjectRequest, PutObjectRequest__Output as _anvil_v1_PutObjectRequest__Output } from './anvil/v1/PutObjectRequest.ts';
import type { PutObjectResponse as _anvil_v1_PutObjectResponse, PutObjectResponse__Output as _anvil_v1_PutObjectResponse__Output } from './anvil/v1/PutObjectResponse.ts';
import type { PutObjectStart as _anvil_v1_PutObjectStart, PutObjectStart__Output as _anvil_v1_PutObjectStart__Output } from './anvil/v1/PutObjectStart.ts';
import type { ReadConditions as _anvil_v1_ReadConditions, ReadConditions__Output as _anvil_v1_ReadConditions__Output } from './anvil/v1/ReadConditions.ts';
import type { UploadPartRequest as _anvil_v1_UploadPartRequest, UploadPartRequest__Output as _anvil_v1_UploadPartRequest__Output } from './anvil/v1/UploadPartRequest.ts';
import type { UploadPartResponse as _anvil_v1_UploadPartResponse, UploadPartResponse__Output as _anvil_v1_UploadPartResponse__Output } from './anvil/v1/UploadPartResponse.ts';
import type { UploadPartStart as _anvil_v1_UploadPartStart, UploadPartStart__Output as _anvil_v1_UploadPartStart__Output } from './anvil/v1/UploadPartStart.ts';
import type { WriteConditions as _anvil_v1_WriteConditions, WriteConditions__Output as _anvil_v1_WriteConditions__Output } from './anvil/v1/WriteConditions.ts';
import type { WriteResult as _anvil_v1_WriteResult, WriteResult__Output as _anvil_v1_WriteResult__Output } from './anvil/v1/WriteResult.ts';

type SubtypeConstructor<Constructor extends new (...args: any) => any, Subtype> = {
  new(...args: ConstructorParameters<Constructor>): Subtype;
};

export interface ProtoGrpcType {
  anvil: {
    v1: {
      AbortMultipartUploadRequest: MessageTypeDefinition<_anvil_v1_AbortMultipartUploadRequest, _anvil_v1_AbortMultipartUploadRequest__Output>
      AbortMultipartUploadResponse: MessageTypeDefinition<_anvil_v1_AbortMultipartUploadResponse, _anvil_v1_AbortMultipartUploadResponse__Output>
      Attributes: MessageTypeDefinition<_anvil_v1_Attributes, _anvil_v1_Attributes__Output>
      Checksum: MessageTypeDefinition<_anvil_v1_Checksum, _anvil_v1_Checksum__Output>
      CompleteMultipartUploadRequest: MessageTypeDefinition<_anvil_v1_CompleteMultipartUploadRequest, _anvil_v1_CompleteMultipartUploadRequest__Output>
      CompleteMultipartUploadResponse: MessageTypeDefinition<_anvil_v1_CompleteMultipartUploadResponse, _anvil_v1_CompleteMultipartUploadResponse__Output>
      CopyObjectRequest: MessageTypeDefinition<_anvil_v1_CopyObjectRequest, _anvil_v1_CopyObjectRequest__Output>
      CopyObjectResponse: MessageTypeDefinition<_anvil_v1_CopyObjectResponse, _anvil_v1_CopyObjectResponse__Output>
      CreateMultipartUploadRequest: MessageTypeDefinition<_anvil_v1_CreateMultipartUploadRequest, _anvil_v1_CreateMultipartUploadRequest__Output>
      CreateMultipartUploadResponse: MessageTypeDefinition<_anvil_v1_CreateMultipartUploadResponse, _anvil_v1_CreateMultipartUploadResponse__Output>
      DeleteObjectRequest: MessageTypeDefinition<_anvil_v1_DeleteObjectRequest, _anvil_v1_DeleteObjectRequest__Output>
      DeleteObjectResponse: MessageTypeDefinition<_anvil_v1_DeleteObjectResponse, _anvil_v1_DeleteObjectResponse__Output>
      GetObjectRequest: MessageTypeDefinition<_anvil_v1_GetObjectRequest, _anvil_v1_GetObjectRequest__Output>
      GetObjectResponse: MessageTypeDefinition<_anvil_v1_GetObjectResponse, _anvil_v1_GetObjectResponse__Output>
      HeadObjectRequest: MessageTypeDefinition<_anvil_v1_HeadObjectRequest, _anvil_v1_HeadObjectRequest__Output>
      HeadObjectResponse: MessageTypeDefinition<_anvil_v1_HeadObjectResponse, _anvil_v1_HeadObjectResponse__Output>
      ListObjectsRequest: MessageTypeDefinition<_anvil_v1_ListObjectsRequest, _anvil_v1_ListObjectsRequest__Output>
      ListObjectsResponse: MessageTypeDefinition<_anvil_v1_ListObjectsResponse, _anvil_v1_ListObjectsResponse__Output>
      ListPartsRequest: MessageTypeDefinition<_anvil_v1_ListPartsRequest, _anvil_v1_ListPartsRequest__Output>
      ListPartsResponse: MessageTypeDefinition<_anvil_v1_ListPartsResponse, _anvil_v1_ListPartsResponse__Output>
      ListedObject: MessageTypeDefinition<_anvil_v1_ListedObject, _anvil_v1_ListedObject__Output>
      ObjectInfo: MessageTypeDefinition<_anvil_v1_ObjectInfo, _anvil_v1_ObjectInfo__Output>
      /**
       * Objects. Each call runs the S3 operation of the same name. docs/use/grpc.md explains tokens and errors.
       * `headers` in a request takes the headers of S3 that have no field: tags, encryption, Object Lock and so on. In an
       * answer, it has S3's further headers. ETags have no quotes. Times are milliseconds since 1970, in whole seconds.
       */
      ObjectService: SubtypeConstructor<typeof grpc.Client, _anvil_v1_ObjectServiceClient> & { service: _anvil_v1_ObjectServiceDefinition }
      Part: MessageTypeDefinition<_anvil_v1_Part, _anvil_v1_Part__Output>
      PutObjectRequest: MessageTypeDefinition<_anvil_v1_PutObjectRequest, _anvil_v1_PutObjectRequest__Output>
      PutObjectResponse: MessageTypeDefinition<_anvil_v1_PutObjectResponse, _anvil_v1_PutObjectResponse__Output>
      PutObjectStart: MessageTypeDefinition<_anvil_v1_PutObjectStart, _anvil_v1_PutObjectStart__Output>
      ReadConditions: MessageTypeDefinition<_anvil_v1_ReadConditions, _anvil_v1_ReadConditions__Output>
      UploadPartRequest: MessageTypeDefinition<_anvil_v1_UploadPartRequest, _anvil_v1_UploadPartRequest__Output>
      UploadPartResponse: MessageTypeDefinition<_anvil_v1_UploadPartResponse, _anvil_v1_UploadPartResponse__Output>
      UploadPartStart: MessageTypeDefinition<_anvil_v1_UploadPartStart, _anvil_v1_UploadPartStart__Output>
      WriteConditions: MessageTypeDefinition<_anvil_v1_WriteConditions, _anvil_v1_WriteConditions__Output>
      WriteResult: MessageTypeDefinition<_anvil_v1_WriteResult, _anvil_v1_WriteResult__Output>
    }
  }
}

