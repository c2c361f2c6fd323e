/**
 * Lists every S3 operation, also those that Anvil lacks, with the form of its request. catalogue.test.ts compares the
 * list with the AWS SDK. The source is
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_Operations_Amazon_Simple_Storage_Service.html
 * An entry such as `PUT /bucket/key?partNumber&uploadId x-amz-copy-source` has four parts: the method, the target, the
 * sub-resources that must be in the query, and a required header. Parameters with a value, such as `list-type=2` or
 * `id=*` (any value), are not sub-resources. They only tell two operations apart.
 */
export const S3_OPERATIONS = {
  ListBuckets: 'GET /',

  CreateBucket: 'PUT /bucket',
  CreateBucketMetadataConfiguration: 'POST /bucket?metadataConfiguration',
  CreateBucketMetadataTableConfiguration: 'POST /bucket?metadataTable',
  CreateSession: 'GET /bucket?session',
  DeleteBucket: 'DELETE /bucket',
  DeleteBucketAnalyticsConfiguration: 'DELETE /bucket?analytics',
  DeleteBucketCors: 'DELETE /bucket?cors',
  DeleteBucketEncryption: 'DELETE /bucket?encryption',
  DeleteBucketIntelligentTieringConfiguration: 'DELETE /bucket?intelligent-tiering',
  DeleteBucketInventoryConfiguration: 'DELETE /bucket?inventory',
  DeleteBucketLifecycle: 'DELETE /bucket?lifecycle',
  DeleteBucketMetadataConfiguration: 'DELETE /bucket?metadataConfiguration',
  DeleteBucketMetadataTableConfiguration: 'DELETE /bucket?metadataTable',
  DeleteBucketMetricsConfiguration: 'DELETE /bucket?metrics',
  DeleteBucketOwnershipControls: 'DELETE /bucket?ownershipControls',
  DeleteBucketPolicy: 'DELETE /bucket?policy',
  DeleteBucketReplication: 'DELETE /bucket?replication',
  DeleteBucketTagging: 'DELETE /bucket?tagging',
  DeleteBucketWebsite: 'DELETE /bucket?website',
  DeleteObjects: 'POST /bucket?delete',
  DeletePublicAccessBlock: 'DELETE /bucket?publicAccessBlock',
  GetBucketAbac: 'GET /bucket?abac',
  GetBucketAccelerateConfiguration: 'GET /bucket?accelerate',
  GetBucketAcl: 'GET /bucket?acl',
  GetBucketAnalyticsConfiguration: 'GET /bucket?analytics&id=*',
  GetBucketCors: 'GET /bucket?cors',
  GetBucketEncryption: 'GET /bucket?encryption',
  GetBucketIntelligentTieringConfiguration: 'GET /bucket?intelligent-tiering&id=*',
  GetBucketInventoryConfiguration: 'GET /bucket?inventory&id=*',
  GetBucketLifecycleConfiguration: 'GET /bucket?lifecycle',
  GetBucketLocation: 'GET /bucket?location',
  GetBucketLogging: 'GET /bucket?logging',
  GetBucketMetadataConfiguration: 'GET /bucket?metadataConfiguration',
  GetBucketMetadataTableConfiguration: 'GET /bucket?metadataTable',
  GetBucketMetricsConfiguration: 'GET /bucket?metrics&id=*',
  GetBucketNotificationConfiguration: 'GET /bucket?notification',
  GetBucketOwnershipControls: 'GET /bucket?ownershipControls',
  GetBucketPolicy: 'GET /bucket?policy',
  GetBucketPolicyStatus: 'GET /bucket?policyStatus',
  GetBucketReplication: 'GET /bucket?replication',
  GetBucketRequestPayment: 'GET /bucket?requestPayment',
  GetBucketTagging: 'GET /bucket?tagging',
  GetBucketVersioning: 'GET /bucket?versioning',
  GetBucketWebsite: 'GET /bucket?website',
  GetObjectLockConfiguration: 'GET /bucket?object-lock',
  GetPublicAccessBlock: 'GET /bucket?publicAccessBlock',
  HeadBucket: 'HEAD /bucket',
  ListBucketAnalyticsConfigurations: 'GET /bucket?analytics',
  ListBucketIntelligentTieringConfigurations: 'GET /bucket?intelligent-tiering',
  ListBucketInventoryConfigurations: 'GET /bucket?inventory',
  ListBucketMetricsConfigurations: 'GET /bucket?metrics',
  ListMultipartUploads: 'GET /bucket?uploads',
  ListObjectVersions: 'GET /bucket?versions',
  ListObjects: 'GET /bucket',
  ListObjectsV2: 'GET /bucket?list-type=2',
  PostObject: 'POST /bucket',
  PutBucketAbac: 'PUT /bucket?abac',
  PutBucketAccelerateConfiguration: 'PUT /bucket?accelerate',
  PutBucketAcl: 'PUT /bucket?acl',
  PutBucketAnalyticsConfiguration: 'PUT /bucket?analytics',
  PutBucketCors: 'PUT /bucket?cors',
  PutBucketEncryption: 'PUT /bucket?encryption',
  PutBucketIntelligentTieringConfiguration: 'PUT /bucket?intelligent-tiering',
  PutBucketInventoryConfiguration: 'PUT /bucket?inventory',
  PutBucketLifecycleConfiguration: 'PUT /bucket?lifecycle',
  PutBucketLogging: 'PUT /bucket?logging',
  PutBucketMetricsConfiguration: 'PUT /bucket?metrics',
  PutBucketNotificationConfiguration: 'PUT /bucket?notification',
  PutBucketOwnershipControls: 'PUT /bucket?ownershipControls',
  PutBucketPolicy: 'PUT /bucket?policy',
  PutBucketReplication: 'PUT /bucket?replication',
  PutBucketRequestPayment: 'PUT /bucket?requestPayment',
  PutBucketTagging: 'PUT /bucket?tagging',
  PutBucketVersioning: 'PUT /bucket?versioning',
  PutBucketWebsite: 'PUT /bucket?website',
  PutObjectLockConfiguration: 'PUT /bucket?object-lock',
  PutPublicAccessBlock: 'PUT /bucket?publicAccessBlock',
  UpdateBucketMetadataAnnotationTableConfiguration: 'PUT /bucket?metadataAnnotationTable',
  UpdateBucketMetadataInventoryTableConfiguration: 'PUT /bucket?metadataInventoryTable',
  UpdateBucketMetadataJournalTableConfiguration: 'PUT /bucket?metadataJournalTable',

  AbortMultipartUpload: 'DELETE /bucket/key?uploadId',
  CompleteMultipartUpload: 'POST /bucket/key?uploadId',
  CopyObject: 'PUT /bucket/key x-amz-copy-source',
  CreateMultipartUpload: 'POST /bucket/key?uploads',
  DeleteObject: 'DELETE /bucket/key',
  DeleteObjectAnnotation: 'DELETE /bucket/key?annotation',
  DeleteObjectTagging: 'DELETE /bucket/key?tagging',
  GetObject: 'GET /bucket/key',
  GetObjectAcl: 'GET /bucket/key?acl',
  GetObjectAnnotation: 'GET /bucket/key?annotation&annotationName=*',
  GetObjectAttributes: 'GET /bucket/key?attributes',
  GetObjectLegalHold: 'GET /bucket/key?legal-hold',
  GetObjectRetention: 'GET /bucket/key?retention',
  GetObjectTagging: 'GET /bucket/key?tagging',
  GetObjectTorrent: 'GET /bucket/key?torrent',
  HeadObject: 'HEAD /bucket/key',
  ListObjectAnnotations: 'GET /bucket/key?annotation',
  ListParts: 'GET /bucket/key?uploadId',
  PutObject: 'PUT /bucket/key',
  PutObjectAcl: 'PUT /bucket/key?acl',
  PutObjectAnnotation: 'PUT /bucket/key?annotation',
  PutObjectLegalHold: 'PUT /bucket/key?legal-hold',
  PutObjectRetention: 'PUT /bucket/key?retention',
  PutObjectTagging: 'PUT /bucket/key?tagging',
  RenameObject: 'PUT /bucket/key?renameObject',
  RestoreObject: 'POST /bucket/key?restore',
  SelectObjectContent: 'POST /bucket/key?select&select-type=2',
  UpdateObjectEncryption: 'PUT /bucket/key?encryption',
  UploadPart: 'PUT /bucket/key?partNumber&uploadId',
  UploadPartCopy: 'PUT /bucket/key?partNumber&uploadId x-amz-copy-source',

  /** The CORS preflight. A browser sends it before a request to another site, so it can have any path. */
  PreflightRequest: 'OPTIONS *',
} as const

export type S3OperationName = keyof typeof S3_OPERATIONS

/**
 * The operations that MinIO adds to S3, in the same notation. A header may have a required value, in any letter case.
 * If a request also fits an S3 operation with as many requirements, it is the S3 operation.
 */
export const MINIO_OPERATIONS = {
  ListenNotification: 'GET /?events=*',
  ListenBucketNotification: 'GET /bucket?events=*',
  PutObjectExtract: 'PUT /bucket/key x-amz-meta-snowball-auto-extract=true',
} as const

/**
 * Requests of MinIO's clients that Anvil answers with 501. Otherwise, they would be taken for another operation, such
 * as CreateBucket or DeleteBucket.
 */
export const MISSING_MINIO_REQUESTS = [
  'GET /bucket?minio-inventory',
  'PUT /bucket?minio-inventory',
  'DELETE /bucket?minio-inventory',
  'GET /bucket?qos',
  'PUT /bucket?qos',
  'GET /bucket?qos-metrics',
  'GET /bucket?replication-check',
  'GET /bucket?replication-metrics',
  'PUT /bucket?replication-reset',
  'PUT /bucket?replication-reset-cancel',
  'GET /bucket?replication-reset-status',
  'GET /bucket/key?lambdaArn=*',
  'GET /bucket?list-type=2 x-minio-extract=true',
  'GET /bucket/key x-minio-extract=true',
  'HEAD /bucket/key x-minio-extract=true',
] as const

export type OperationName = S3OperationName | keyof typeof MINIO_OPERATIONS
