/** All known differences between MinIO and Anvil. `npm run generate:minio-table` writes them into docs/use/minio.md. */

export interface Difference {
  topic: string
  minio: string
  anvil: string
  why: string
  /** Matches the lines in which the comparison reports it. It is missing if the comparison has no call that shows it. */
  seenAs?: RegExp
}

export const SECTIONS: Record<string, Difference[]> = {
  'The container': [
    {
      topic: 'user',
      minio: 'root',
      anvil: '10001, who must [own the folder](../install/container.md)',
      why: 'needs no root',
    },
    {
      topic: 'no MINIO_ROOT_USER',
      minio: 'the user is `minioadmin`',
      anvil: 'the first start generates keys and prints them',
      why: 'no known default secret',
    },
    {
      topic: 'MINIO_REGION, MINIO_REGION_NAME, MINIO_SITE_REGION',
      minio: 'name the region',
      anvil:
        'have no effect: clients may sign for any region. For a name of your own, set REGION before the first start',
      why: 'the region is stored with the data',
    },
    {
      topic: 'MINIO_DOMAIN',
      minio: 'several domains',
      anvil: 'the first one',
      why: 'not built',
    },
    {
      topic: 'MINIO_* for notifications, KMS, OpenID, LDAP and Prometheus',
      minio: 'settings',
      anvil: 'have no effect; Anvil has [its own](../reference/settings.md)',
      why: 'other designs',
    },
    {
      topic: '`server`',
      minio: 'takes several folders, `{1...4}` and URLs',
      anvil:
        'takes no URLs: see [the tutorial](../install/cluster-tutorial.md). Each folder gets a [drive](../operate/drives.md), and the first one also the state. New volumes at `/data1` to `/data16` work as they are; user 10001 must own other folders',
      why: 'nodes join by gossip',
    },
    {
      topic: 'options of `server`',
      minio: 'also `--ftp`, `--sftp`, `--config`',
      anvil: '`--address`, `--console-address`, `--certs-dir`. `--quiet`, `--json` and `--anonymous` have no effect',
      why: 'not built',
    },
    {
      topic: 'certificates',
      minio: 'are also found in `/root/.minio/certs`',
      anvil: 'only with `--certs-dir`',
      why: 'runs without root',
    },
    {
      topic: '`mkdir /data/photos` before the start',
      minio: 'makes a bucket in old versions',
      anvil: 'makes none: use MINIO_DEFAULT_BUCKETS',
      why: 'a folder is no bucket',
    },
    {
      topic: "`mc` in the server's image",
      minio: 'all commands',
      anvil: 'only `mc ready`. An init container needs an image with mc',
      why: "mc's licence",
    },
  ],
  Requests: [
    {
      topic: 'HTTP/1.0, or a full URL in the request line',
      minio: 'accepted',
      anvil: 'accepted without TLS, as the only request of a connection',
      why: "a limit of Anvil's HTTP server",
    },
    {
      topic: 'idle connections',
      minio: 'stay open for longer',
      anvil: '[are closed sooner](../operate/limits.md)',
      why: "a limit of Anvil's HTTP server",
    },
    {
      topic: 'a header that is stored and is not UTF-8',
      minio: 'keeps its bytes',
      anvil: '400',
      why: 'metadata is text',
    },
    {
      topic: 'an `x-amz-*` header that is not signed',
      minio: 'accepted',
      anvil: '403',
      why: 'as on AWS',
    },
    {
      topic: 'Signature Version 2 in the header',
      minio: 'accepted',
      anvil: "accepted with MinIO's variables or command, or with ANVIL_SIGNATURE_V2",
      why: 'it is weak',
    },
    {
      topic: '`x-amz-acl: public-read` on an upload',
      minio: 'ignored',
      anvil:
        "ignored with MinIO's variables or command, or with ANVIL_IGNORE_ACLS. A bucket [with ACLs](access.md#acls) obeys it",
      why: 'as on AWS',
    },
    {
      topic: 'a page of another site, and a bucket without CORS rules',
      minio: 'allowed, or as MINIO_API_CORS_ALLOW_ORIGIN says',
      anvil:
        "the same with MinIO's variables or command, or with ANVIL_CORS_ORIGINS. An origin has at most one `*`. A page cannot list the buckets",
      why: 'buckets are closed to pages by default',
    },
    {
      topic: 'AssumeRole',
      minio: "ignores RoleArn, and gives the caller's own permissions",
      anvil:
        "the same without a RoleArn, for S3 only and for up to 7 days. A made-up RoleArn needs MinIO's variables or command, or ANVIL_DUMMY_ROLES",
      why: 'Anvil has roles',
    },
    {
      topic: 'the times in listings and in the answers of copies',
      minio: 'have milliseconds',
      anvil:
        "the same with MinIO's variables or command, or with ANVIL_LIST_MILLISECONDS. Versions of a key that are written at the same moment can have the same time",
      why: 'AWS gives whole seconds',
    },
    {
      topic: 'an upload without a digest that gets a retention or a legal hold, such as a presigned PUT',
      minio: 'accepted',
      anvil: "accepted from MinIO's clients, with MinIO's variables or command, or with ANVIL_OPTIONAL_DIGESTS",
      why: 'AWS refuses it',
    },
    {
      topic: '`x-minio-force-delete`',
      minio: 'deletes all below a prefix, or a bucket with its objects',
      anvil: '501, or BucketNotEmpty. `mc rm --recursive --versions --force` and `mc rb --force` work',
      why: 'each object has its own permissions and lock',
      seenAs: /(removeObject: force|RemoveBucketWithOptions.*): \w+ ≠ (NotImplemented|BucketNotEmpty)$/i,
    },
    {
      topic: '`mc ilm rule add --noncurrent-expire-newer 2`',
      minio: 'deletes older versions in its next scan',
      anvil: 'deletes them in the first daily run after the next midnight (UTC)',
      why: 'as on AWS',
    },
    {
      topic: '`If-Range`',
      minio: 'ignored',
      anvil: 'the whole object, if the object has changed',
      why: 'RFC 9110',
    },
    {
      topic: '`If-None-Match` with an ETag on a write',
      minio: 'accepted',
      anvil: 'needs `s3:GetObject`. Together with `If-Match`, it gets 501',
      why: 'as on AWS',
    },
    {
      topic: 'an empty `If-Match` on a write, an empty `x-amz-expected-bucket-owner`',
      minio: 'ignored',
      anvil: 'refused',
      why: 'a lost condition would overwrite data',
    },
    {
      topic:
        'S3 Select, files inside a ZIP, RestoreObject, fan-out uploads, prompts, annotations, UpdateObjectEncryption',
      minio: 'some work',
      anvil: '501 or 405',
      why: 'not built',
      seenAs:
        /(select_?object_?content|mc sql|restoreObject|PutObjectFanOut|prompt_?object|Annotations?|UpdateObjectEncryption).*: \w+ ≠ (NotImplemented|MethodNotAllowed)$|--zip .*: success ≠ (NotImplemented|failure)$/i,
    },
    {
      topic: "MinIO's inventories and QoS, and the metrics, check and resync of a replication from Anvil",
      minio: 'work, some only in the paid edition',
      anvil: '501',
      why: 'Anvil has [inventories](inventories.md) and [replication](replication.md) as AWS has them',
      seenAs:
        /^go \w*(Inventory|QOS|Replication(Metrics|Resync)|(Check|Reset)BucketReplication)\w*: .* ≠ NotImplemented$/is,
    },
    {
      topic:
        'versioning with excluded prefixes; lifecycle rules that expire all versions at once, or delete markers by age',
      minio: 'work',
      anvil: '501',
      why: 'not built',
      seenAs:
        /(versioning: excluded|--excluded-prefixes .*|SetBucketLifecycle: (all versions|markers))(: success ≠ NotImplemented| \.excluded_prefixes.*)$/i,
    },
    {
      topic: 'appends, CORS rules of a bucket',
      minio: 'an append overwrites the object; CORS rules get 501',
      anvil: 'work',
      why: 'as on AWS',
      seenAs:
        /(SetBucketCors|mc cors set .*): NotImplemented ≠ success$|GetBucketCors \S+: nothing ≠|AppendObject: .*overwritten ≠ success$|append_object \.etag: "\w+" ≠ "\w+-2"$|appended \S+: ("more" ≠ "hellomore"|"binary\S+ ≠ "application\S+)$/,
    },
    {
      topic: 'deleting a locked version, or shortening its retention',
      minio: 'InvalidRequest',
      anvil: 'AccessDenied',
      why: 'as on AWS',
      seenAs:
        /(retained|shorter|boto3 (delete_object|put_object_retention): lock-).*InvalidRequest"? ≠ "?AccessDenied/i,
    },
    {
      topic: 'deleting a replication that is not there',
      minio: 'an error',
      anvil: 'succeeds',
      why: 'as on AWS',
      seenAs: /replication: XMinioAdminRemoteTargetNotFoundError ≠ success$/i,
    },
    {
      topic: 'aborting a completed upload',
      minio: 'succeeds',
      anvil: 'NoSuchUpload',
      why: 'as on AWS',
      seenAs: /AbortMultipartUpload: completed: success ≠ NoSuchUpload$/i,
    },
    {
      topic: 'checksums, the region of a bucket, the class of an upload, the version id `null`',
      minio: 'often left out of responses',
      anvil: 'are in them',
      why: 'as on AWS',
      seenAs:
        /\.(checksum[\w.]*|bucketRegion): nothing ≠|Uploads\S* \S+storageClass: nothing ≠|\.versionID: nothing ≠ "null"$/i,
    },
    {
      topic:
        'the size and class of a delete marker, the parts of an object that was uploaded whole, the time of a lifecycle configuration',
      minio: 'are in responses',
      anvil: 'are left out',
      why: 'as on AWS',
      seenAs:
        /versions.* \.\d\.(size: 0|storage_?class: "STANDARD") ≠ nothing$|GetObjectAttributes \.ObjectParts|"a time" ≠ "0001-01-01T00:00:00Z"$/i,
    },
    {
      topic:
        'the version id of the source of a copy, of tags and of a missing version; the encryption of a copy or of an upload in parts; the delete marker in a suspended bucket; defaults such as `BucketKeyEnabled`',
      minio: 'left out of responses',
      anvil: 'are in them',
      why: 'as on AWS',
      seenAs:
        /^boto3 .*(\.(CopySourceVersionId|AccessPointAlias|BucketKeyEnabled|TransitionDefaultMinimumObjectSize|Uploads\.0\.StorageClass)|(get_object_tagging: |bypass).*\.VersionId|(copy|multipart).*\.(ServerSideEncryption|SSEKMSKeyId)|suspended.*\.DeleteMarker\w*): nothing ≠/,
    },
    {
      topic: 'lists of parts and of uploads',
      minio: 'have up to 10,000 entries on a page, and the last page has the marker 0',
      anvil: 'have up to 1,000, and the marker is the last part',
      why: 'as on AWS',
      seenAs: /^boto3 .*\.(Max(Parts|Uploads): 10000 ≠ 1000|NextPartNumberMarker: 0 ≠ 2)$/,
    },
    {
      topic: 'a form upload, or an upload with only a legal hold, in a bucket with a default retention',
      minio: 'gets no retention',
      anvil: 'gets the default retention',
      why: 'as on AWS',
      seenAs: /^boto3 head_object: lock-\S+, (held|url-held|form) \.ObjectLock(Mode|RetainUntilDate): nothing ≠/,
    },
    {
      topic: 'the type of a form upload without `Content-Type`',
      minio: '`application/octet-stream`',
      anvil: '`binary/octet-stream`',
      why: 'as on AWS',
      seenAs: /^boto3 .*form \.ContentType: "application\/octet-stream" ≠ "binary\/octet-stream"$/,
    },
    {
      topic: 'SSE-KMS',
      minio: 'the ARN of a key is `arn:aws:kms:NAME`, and ETags are random',
      anvil:
        'the ARN has a region and an account, so name [the key](encryption.md) by NAME. ETags are as without encryption',
      why: 'keys belong to tenants',
      seenAs: /^boto3 \w+: sse-kms.*\.(ETag: "\S+" ≠ "\S+"|SSEKMSKeyId: "arn:aws:kms:test" ≠ "\S+:key\/test")$/,
    },
    {
      topic: 'GetBucketPolicyStatus',
      minio: 'answers also without a policy. A bucket whose objects everybody may read and write is not public',
      anvil: 'NoSuchBucketPolicy without a policy. Such a bucket is public',
      why: 'as on AWS',
      seenAs: /^boto3 get_bucket_policy_status: .*: (success ≠ NoSuchBucketPolicy|false ≠ true)$/,
    },
    {
      topic: '`X-Minio-Source-Mtime` and `X-Minio-Source-Etag`',
      minio: 'set the time and the ETag of any upload',
      anvil: 'count only in [replication](../install/minio-replication.md), and are ignored otherwise',
      why: 'choosing a time needs a permission',
    },
    {
      topic: 'a prefix in the list of uploads',
      minio: 'must be a whole key',
      anvil: 'any prefix',
      why: 'as on AWS',
      seenAs: /listIncompleteUploads: prefix .*: nothing ≠/i,
    },
  ],
  'Policies: Anvil allows less': [
    {
      topic: '`s3:GetObject`, `s3:DeleteObject`, `s3:GetObjectTagging`, `s3:ListBucket`',
      minio: 'also cover versions',
      anvil: 'add `s3:GetObjectVersion` and its like, and `s3:ListBucketVersions`',
      why: 'as on AWS',
      seenAs: /^\w+ policy, .*(versionId=\w+|\?versions\S*): allowed ≠ denied/i,
    },
    {
      topic: '`s3:GetObjectVersion`',
      minio: 'also covers the current version',
      anvil: 'add `s3:GetObject`',
      why: 'as on AWS',
      seenAs: /^\w+ policy, (GET|HEAD) \S+\.txt( referer)?: allowed ≠ denied .*"s3:GetObjectVersion"/,
    },
    {
      topic: '`s3:PutObject`',
      minio: 'also covers the tags and the legal hold of an upload or a copy',
      anvil: 'add `s3:PutObjectTagging` and `s3:PutObjectLegalHold`, and `s3:GetObjectTagging` to copy tags',
      why: 'as on AWS',
      seenAs: /^\w+ policy, PUT \S+ x-amz-(tagging|object-lock-legal-hold|copy-source): allowed ≠ denied/i,
    },
    {
      topic: '`BUCKET/*` in an Allow',
      minio: 'also allows creating, configuring and deleting the bucket',
      anvil: '[allows only listing it](minio-admin.md#policies)',
      why: 'few authors mean that',
      seenAs: /^\w+ policy, \w+ \/judged(\?[a-z-]+)?: allowed ≠ denied .*"Allow"[^}]*:judged\/\*"/i,
    },
    {
      topic: 'listing buckets without `s3:ListAllMyBuckets`',
      minio: 'shows the buckets that the user may list',
      anvil: '403. Allow that action on the buckets to show',
      why: 'as on AWS',
      seenAs: /^\w+ policy, GET \/: allowed ≠ denied/i,
    },
    {
      topic: 'a missing key without `s3:ListBucket`',
      minio: '404',
      anvil: '403',
      why: 'as on AWS',
      seenAs: /^\w+ policy, GET \/judged\/missing: allowed ≠ denied/i,
    },
    {
      topic: '`s3:GetObject` in `NotAction`',
      minio: 'still allows `s3:GetObjectAttributes`',
      anvil: 'withholds it, too',
      why: 'it is a part of that action',
      seenAs: /^\w+ policy, GET \S+\?attributes \S+: allowed ≠ denied .*"NotAction"/,
    },
    {
      topic: 'reading an ACL',
      minio: 'needs `s3:GetBucketPolicy`',
      anvil: 'needs `s3:GetBucketAcl` or `s3:GetObjectAcl`',
      why: 'as on AWS',
      seenAs: /^\w+ policy, GET \S+\?acl: allowed ≠ denied/,
    },
    {
      topic: 'anonymous callers',
      minio:
        "may make buckets, read a bucket's policy, upload in parts and use DeleteObjects, if the policy allows that",
      anvil: 'may not',
      why: 'these requests need a signature',
      seenAs: /^bucket policy, (PUT \/judged|GET \/judged\?policy|POST \S+): allowed ≠ denied/i,
    },
    {
      topic: 'a bucket policy',
      minio: 'holds only for anonymous callers',
      anvil: 'holds for all, and its Deny even for the root',
      why: 'as on AWS',
    },
  ],
  'Policies: Anvil allows what the policy says, and MinIO does not': [
    {
      topic:
        'an Allow of only `s3:DeleteObjectVersion`, `s3:GetObjectVersionTagging` or `s3:GetObjectAttributes`, and `s3:GetObject` for attributes',
      minio: 'has no effect unless the action for the whole object is allowed, too',
      anvil: 'allows the request',
      why: 'as on AWS',
      seenAs:
        /^\w+ policy, (DELETE \S+versionId=null|GET \S+\?(tagging&versionId=VERSION|attributes \S+)): denied ≠ allowed (?!.*"Deny",("Principal":"\*",)?"Action")/,
    },
    {
      topic: '`s3:GetObjectVersion` in a Deny or in `NotAction`',
      minio: 'also withholds the current version',
      anvil: 'withholds only requests with a `versionId`',
      why: 'as on AWS',
      seenAs:
        /^\w+ policy, (GET|HEAD|PUT \S+ x-amz-copy-source).*: denied ≠ allowed .*("NotAction"|"Deny",("Principal":"\*",)?"Action"):\[[^\]]*"s3:GetObjectVersion"/i,
    },
    {
      topic: '`s3:RequestObjectTag` and `s3:RequestObjectTagKeys`',
      minio: "on a read, have the object's tags",
      anvil: 'have only the tags of the request',
      why: 'as on AWS',
      seenAs:
        /^\w+ policy, (GET|HEAD) \/judged\/a\.txt.*(s3:RequestObjectTag\/team|s3:RequestObjectTagKeys)":\["\w+"\]\}\}\}/,
    },
    {
      topic: '`s3:ListAllMyBuckets` on single buckets',
      minio: 'has no effect',
      anvil: 'lists the names of those buckets',
      why: 'so users find their buckets',
      seenAs: /^user policy, GET \/: denied ≠ allowed (?!.*"Allow"[^}]*:::\*")/,
    },
    {
      topic: 'an Allow that covers `s3:GetObjectAcl` or `s3:GetBucketAcl`',
      minio: 'has no effect without `s3:GetBucketPolicy`',
      anvil: 'allows reading the ACL',
      why: 'as on AWS',
      seenAs: /^\w+ policy, GET \S+\?acl: denied ≠ allowed/,
    },
    {
      topic: 'AssumeRole by a service account',
      minio: 'is refused',
      anvil: "gives a session within the account's policy and expiry",
      why: 'it is an access key',
    },
    {
      topic: 'conditions on tags, in a copy',
      minio: 'see no tags of the source',
      anvil: 'see them',
      why: 'the copy gets these tags',
      seenAs: /^\w+ policy, PUT \S+ x-amz-copy-source: denied ≠ allowed .*ObjectTag/,
    },
    {
      topic: 'an anonymous PutObjectRetention',
      minio: 'is always refused',
      anvil: 'is allowed if the bucket policy allows it',
      why: 'as on AWS',
      seenAs: /^bucket policy, PUT \S+\?retention: denied ≠ allowed/i,
    },
  ],
  'Users, events and listings': [
    {
      topic: "a user's own service accounts",
      minio: 'need no permission',
      anvil: "need [IAM's actions](minio-admin.md#who-may-use-them)",
      why: 'they are access keys',
      seenAs: /svcacct add ann ann .*: success ≠ AccessDenied$/i,
    },
    {
      topic: 'kinds of events',
      minio: 'also reads, tags, retention, replication',
      anvil: '[fewer kinds and fields](notifications.md#listen-without-a-target)',
      why: 'not built',
      seenAs: /listen_bucket_notification \S+(contentType|userMetadata)/i,
    },
    {
      topic: '[archives](archives.md)',
      minio: 'also bzip2 and LZ4; entries keep their times and version ids',
      anvil: 'entries get new ones, and the metadata and tags of the request',
      why: 'not built',
    },
    {
      topic: '`metadata=true`',
      minio: 'all metadata',
      anvil:
        'none of SSE-C objects, and no names that XML cannot hold. Such a value is encoded as in HeadObject: `=?UTF-8?B?…?=`',
      why: 'the listing must stay valid XML',
      seenAs: /\.Internal\.[KM]: /i,
    },
  ],
}

export const DIFFERENCES = Object.values(SECTIONS).flat()

export const unexplained = (lines: string[]): string[] =>
  lines.filter((line) => !DIFFERENCES.some(({ seenAs }) => seenAs?.test(line)))
