/**
 * The limits that clients see, the defaults of those that operators can set, and limits that several folders need.
 * Units stand last in the names. docs/operate/limits.md explains to operators what clients notice.
 *
 * An internal limit, such as the size of a batch or a cache, stands beside the code that it protects. So do the limits
 * of a single format, such as the number of rules in a configuration of a bucket. Those for messages between nodes are
 * in src/main/cluster/transport/limits.ts and native/plane/src/limits.rs.
 */

export const KIB = 1024
export const MIB = 1024 * KIB
export const GIB = 1024 * MIB
export const TIB = 1024 * GIB

/** The largest size of one PUT, one part or one server-side copy, as in S3. So it is also the largest blob. */
export const MAX_BLOB_BYTES = 5 * GIB
/** The largest size of an object that is uploaded in parts, as in S3. */
export const MAX_OBJECT_BYTES = 50 * TIB
/** The smallest size of a part in a multipart upload, as in S3. Only the last part may be smaller. */
export const MIN_PART_BYTES = 5 * MIB
export const MAX_PARTS = 10_000
/** The default limit on the unfinished multipart uploads of one bucket. */
export const DEFAULT_OPEN_UPLOADS = 100_000
/** The default limit on the buckets of one tenant. */
export const DEFAULT_BUCKETS = 100_000
export const MAX_KEY_BYTES = 1024
/** The size limit of an object's user metadata, names and values together, as in S3. */
export const MAX_USER_METADATA_BYTES = 2 * KIB
export const MAX_LIST_KEYS = 1000
export const MAX_DELETE_KEYS = 1000
/** The size limit of a bucket policy, as in S3. */
export const MAX_BUCKET_POLICY_BYTES = 20 * KIB
/** The most IAM users that one account may have, as in AWS. */
export const MAX_IAM_USERS = 5000
/**
 * The size limit for all policies of a user and its groups together, or of a role. Each request evaluates all of them,
 * which takes up to a millisecond at this size.
 */
export const MAX_IDENTITY_POLICY_BYTES = 64 * KIB
/**
 * Limits the CPU time of one permission check to a few ms. It counts the characters that are compared in the patterns
 * and conditions of policies. If a check needs more, the request is denied.
 */
export const MAX_DECISION_STEPS = 400_000
/** The size limit for all policies of a temporary session together. They are compiled anew for each session. */
export const MAX_SESSION_POLICY_CHARS = 10 * KIB
/**
 * The size limit of the body of an IAM or STS request. It must fit the longest policy: 10,240 characters, each of which
 * may take three bytes.
 */
export const MAX_IAM_BODY_BYTES = 128 * KIB
/** How many parameters an IAM or STS request may have. Each element of a list counts as one parameter. */
export const MAX_IAM_PARAMETERS = 2000
/** An IAM listing ends its page once the page is longer than this, even if the client has asked for more items. */
export const MAX_IAM_PAGE_CHARS = 1024 * KIB
/**
 * The length limit of the token of temporary (STS) credentials. The token is sent in a header with each request, and
 * all headers together may have only 32 KiB.
 */
export const MAX_SESSION_TOKEN_CHARS = 8 * KIB
/** The most grants in one ACL, as in S3. */
export const MAX_ACL_GRANTS = 100
/** The most rules in a bucket's CORS configuration, as in S3. */
export const MAX_CORS_RULES = 100
export const MAX_CORS_BYTES = 64 * KIB
/** How many headers a CORS preflight request may list. Each must be compared with all patterns of a CORS rule. */
export const MAX_PREFLIGHT_HEADERS = 100
/** The most rules in a bucket's lifecycle configuration, as in S3. */
export const MAX_LIFECYCLE_RULES = 1000
/** The most rules in a bucket's replication configuration, as in S3. */
export const MAX_REPLICATION_RULES = 1000
/** Replication uploads an object in length-prefixed chunks of this size. S3 requires chunks of at least 8 KiB. */
export const REPLICA_CHUNK_BYTES = 256 * KIB
/** The most noncurrent versions of an object that a lifecycle rule can keep, as in S3. */
export const MAX_KEPT_VERSIONS = 100
/**
 * The most events that one statement deletes from a notification or replication queue. Events are deleted unsent if too
 * many notifications are waiting, or if a replication queue is no longer needed.
 */
export const GIVEN_UP_AT_ONCE = 100_000
/**
 * The most object keys of one bucket whose failed notifications are set aside for a later retry. Keys that are set
 * aside do not delay the notifications for other keys (features/notifications/failed-keys.ts).
 */
export const MAX_FAILED_KEYS = 10_000
/** The most notification rules of one bucket, as in S3. */
export const MAX_NOTIFICATION_RULES = 100
/** The length limit of the id that a client gives to a rule in a bucket's configuration, as in S3. */
export const MAX_RULE_ID_CHARS = 255
/** The length limit of an ARN in a bucket's configuration, such as that of a role or a KMS key. */
export const MAX_ARN_CHARS = 2048
/** The most inventory configurations of one bucket, and the most on one page of their listing, as in S3. */
export const MAX_INVENTORIES = 1000
export const MAX_LISTED_INVENTORIES = 100
export const MAX_INVENTORY_ID_CHARS = 64
/**
 * The length limit of the key prefix for access logs and inventories. Anvil appends less than 200 bytes to the prefix,
 * so the whole key stays within MAX_KEY_BYTES.
 */
export const MAX_LOG_PREFIX_BYTES = 800
/** The most redirect rules in a bucket's website configuration, as in S3. */
export const MAX_ROUTING_RULES = 50
/** The limits of tags, as in S3. Lengths are counted in UTF-16 code units. */
export const MAX_TAGS_OF_OBJECT = 10
export const MAX_TAGS_OF_BUCKET = 50
export const MAX_TAG_KEY_CHARS = 128
export const MAX_TAG_VALUE_CHARS = 256
/** How many objects one request looks through in a search by tags. */
export const MAX_SEARCHED_KEYS = 10_000
/** The most entries of an archive that a PUT unpacks. minio-go waits only a minute for the answer. */
export const MAX_ARCHIVE_ENTRIES = 100_000
/** The size limit of an archive after decompression. */
export const MAX_UNPACKED_BYTES = 16 * GIB
/** An archive may grow by this factor when it is decompressed. It may always grow to ALWAYS_UNPACKED_BYTES. */
export const MAX_ARCHIVE_EXPANSION = 1000
export const ALWAYS_UNPACKED_BYTES = 64 * MIB
/** The most clients that listen to events on one gateway thread: in all, of one tenant, and of one user or address. */
export const MAX_LISTENERS = 1024
export const MAX_LISTENERS_PER_TENANT = 512
export const MAX_LISTENERS_PER_CLIENT = 128
/** The most buckets that one client listens to with one request. */
export const MAX_LISTENED_BUCKETS = 1000
/** The most bytes of events that wait for the listening clients of one gateway thread. */
export const MAX_UNREAD_EVENT_BYTES = 64 * MIB
/** The size limit of an XML request body. */
export const MAX_XML_BODY_BYTES = 2 * MIB
export const MAX_XML_DEPTH = 16
/**
 * The most elements in one XML document. Valid S3 requests stay below it: DeleteObjects has 1000 objects of five
 * elements, and CompleteMultipartUpload has 10,000 parts of up to eight.
 */
export const MAX_XML_ELEMENTS = 100_000
/** The most attributes of one XML element. S3 needs at most two: a namespace and the type of a grantee. */
export const MAX_XML_ATTRIBUTES = 16
/** The size limit of the request line and headers together. uWebSockets.js enforces it. */
export const MAX_HEADERS_BYTES = 32 * KIB
/**
 * The most query parameters in one URL. A presigned URL has six, and one more for each x-amz-* header. Each parameter
 * costs time, because it is encoded, sorted and signed.
 */
export const MAX_QUERY_PARAMETERS = 256
/** The size limit of all fields that come before the file in a browser's upload form (POST), as in S3. */
export const MAX_FORM_FIELDS_BYTES = 20 * KIB
/**
 * The length limit of one element in an XML error response. Such elements repeat what the client sent, so without a
 * limit a response could be far larger than its request.
 */
export const MAX_ERROR_TEXT_CHARS = 4 * KIB
/** SigV4: how far a request's date may be from ours. */
export const MAX_CLOCK_SKEW_MS = 15 * 60_000
/** SigV4: longest life of a presigned URL. */
export const MAX_PRESIGN_SECONDS = 7 * 24 * 3600

/** An object of up to this size is stored in its row in the database, and not on the drives. */
export const INLINE_BYTES = 4 * KIB

/**
 * The number of placement slots over which a node spreads its new blobs. A slot stands for one set of drives, chosen by
 * hashing (placement/slots.ts). In a small cluster, all nodes use the same slots.
 */
export const PLACEMENT_SLOTS = 256
/** The most placement slots of all nodes together. Up to this limit, their number grows with the number of drives. */
export const MAX_PLACEMENT_SLOTS = 65_536
/**
 * A placement group takes no new blobs once it holds this much data. In a large cluster, the limit is higher
 * (`fullGroupBytes`).
 */
export const PG_SEAL_BYTES = 64 * GIB
/**
 * Bounds the number of full placement groups, because each node keeps all groups in memory. A group counts as full only
 * when it holds at least the capacity of all drives divided by this number (`fullGroupBytes`).
 */
export const MAX_FULL_GROUPS = 400_000
export const MAX_DRIVES_PER_NODE = 128
/** Nodes of all versions see this many drives of another node (cluster/gossip/record-codec.ts). */
export const DRIVES_SEEN_BY_ALL = 64
/** Gossip gives the sizes of further drives in this unit. Up to 32 TiB then take three bytes. */
export const DRIVE_SIZE_UNIT_BYTES = 16 * MIB

/** The most rows in one batch of metadata writes, which Postgres commits together. */
export const MAX_BATCH_ROWS = 4000
/**
 * The most object keys of versioned buckets that one batch of writes may lock. Each key takes a lock in Postgres'
 * shared memory, which has room for only a few thousand.
 */
export const MAX_LOCKED_KEYS = 256
export const MAX_BATCH_BYTES = 8 * MIB
/** How long a request waits for an unreachable Postgres before it is answered with 503. */
export const METADATA_WAIT_MS = 10_000

/**
 * The most connections of one thread to the regional database, for each purpose. Each purpose has its own connections,
 * so it never waits for another purpose. If the thread may open fewer connections in total, each purpose gets one, and
 * the rest are handed out in the order of this list.
 */
export const DATABASE_CONNECTIONS = {
  /** For batches of writes. With two connections, one batch can run while another waits for a lock. */
  write: 2,
  /** For all other queries of client requests, such as listings. */
  requests: 8,
  background: 3,
  /** Batches of reads. */
  read: 3,
  /** Completing and aborting uploads, which can take seconds on a busy host. */
  uploads: 4,
  /**
   * For renewing the node's lease, which shows that the node is running (node/lease.ts). Renewals are so frequent that
   * this connection is never closed as idle. So they still work when Postgres accepts no new connections.
   */
  lease: 1,
}
/**
 * The most connections of one thread to the global database. Two serve requests, and one looks up access keys and
 * buckets that are not cached yet. The fourth is for background work, and polls for changes such as a revoked key.
 */
export const DIRECTORY_CONNECTIONS = 4
/**
 * The default limit on a node's connections to the global and the regional database together. The default is higher if
 * the node has too many threads to work with this number (config/connections.ts). Postgres accepts 100 connections by
 * default.
 */
export const DEFAULT_DATABASE_CONNECTIONS = 100

/** How many access keys or bucket names one query looks up in the global database. That takes a few ms. */
export const MAX_NAMES_PER_LOOKUP = 500
/**
 * How many lookups of access keys or bucket names may wait for the global database, in one thread. The number equals
 * DEFAULT_CLIENT_CONNECTIONS. So the limit on each client's share of the connections also keeps one client from filling
 * this queue.
 */
export const MAX_LOOKUPS_WAITING = 10_000
/**
 * How many access keys a thread keeps in its cache, and how many buckets. The thread also caches a tenth as many names
 * that do not exist, for a short time.
 */
export const MAX_CACHED_NAMES = 100_000

/** The default limit on connections of S3 clients. An idle TLS connection takes 4 KiB of the process's memory. */
export const DEFAULT_CLIENT_CONNECTIONS = 10_000
/**
 * When more than this fraction of the connections is in use, an address with more than its fair share gets no further
 * connection. The rest is kept for other addresses.
 */
export const CONNECTIONS_SCARCE_ABOVE = 0.75
/**
 * Above this fraction of ANVIL_MEMORY_LIMIT, a client with more requests than its fair share may not begin another
 * upload or download. Above 0.75, no client may (native/engine/src/memory.rs). So the memory between the two fractions
 * is kept for the other clients.
 */
export const MEMORY_SCARCE_ABOVE = 0.7
/** How long a new upload or download waits for memory before it is answered 503, and how often it retries. */
export const MEMORY_WAIT_MS = 10_000
export const MEMORY_RETRY_MS = 25
/**
 * How long uploads wait for drives to come back before they are answered 503, and how often they check. A healthy node
 * refutes a suspicion within this time.
 */
export const DRIVES_WAIT_MS = 5000
export const DRIVES_RETRY_MS = 25
/**
 * When memory is scarce, a client that exceeds its fair share is refused (see MEMORY_SCARCE_ABOVE). If no other client
 * is active, its requests wait for memory instead. This is the most requests that may be waiting in one thread.
 */
export const MAX_WAITING_FOR_MEMORY = 1000
/**
 * The regional database counts as overloaded when more than this many requests of a thread wait for a connection to it.
 * A client with more than its fair share of the requests is then refused. Otherwise, one client that lists buckets all
 * the time would delay everybody. With this many in the queue, a request waits about half a second.
 */
export const MANY_REQUESTS_WAITING = 500
/**
 * The total size of the request documents (such as XML bodies) that one user may be sending at a time, in one thread.
 * They are kept in memory until they are complete, so slow clients could fill the memory. This is enough for more than
 * a hundred DeleteObjects of 1000 keys.
 */
export const MAX_DOCUMENT_BYTES_PER_KEY = 16 * MIB
/** Like MAX_DOCUMENT_BYTES_PER_KEY, but for all users of a tenant together. */
export const MAX_DOCUMENT_BYTES_PER_TENANT = 64 * MIB
/** The most bytes of access log lines that a node buffers until they are written. Further lines are dropped. */
export const MAX_ACCESS_LOG_BYTES = 16 * MIB
/** The most characters of the URL, and of each header, in one line of an access log. */
export const MAX_LOGGED_URI_CHARS = 8 * KIB
export const MAX_LOGGED_HEADER_CHARS = 2 * KIB
/**
 * Each thread may log a burst of LOG_BURST_LINES warnings or errors of one kind. After that, it logs one of that kind
 * every LOG_REPEAT_MS.
 */
export const LOG_BURST_LINES = 60
export const LOG_REPEAT_MS = 1000
/**
 * Under load, clients that use more than their fair share are refused (gateway/shares.ts). A client with at most this
 * many requests or connections is exempt from that.
 */
export const ALWAYS_IN_SHARE = 8
/**
 * The exemption ALWAYS_IN_SHARE applies only while all users of a tenant together have at most this many requests.
 * Otherwise, a tenant could avoid its limit by creating many users.
 */
export const ALWAYS_IN_TENANT_SHARE = 128
/**
 * The default minimum rate of an upload or download. Slower transfers are aborted. The rate is low enough for a phone
 * at 2 KB/s that has no signal for half of the time.
 */
export const DEFAULT_MIN_BODY_BYTES_PER_SEC = 512
/**
 * The minimum rate of a transfer is measured as an average over this time. The time is long, because a phone may lose
 * its signal for a while. Also, a download can seem to stand still for a minute or two while its client reads, because
 * the kernels of both sides buffer several MiB.
 */
export const BODY_WINDOW_MS = 180_000
/**
 * A download's buffers are freed when its client seems to have read nothing for this long. The freed data must later be
 * read from the drives again. A shorter time would also hit clients that read a few MB/s: Anvil sees their progress
 * only in steps, because the kernel asks for more data only when a third of the socket's buffer is free.
 */
export const SLOW_READER_MS = 500
/**
 * The most bytes of an answer that the kernel buffers for a slow client. That is enough for two writes to the socket.
 * Without this limit, the kernel buffers up to 4 MiB.
 */
export const MAX_UNSENT_BYTES = 512 * KIB
/**
 * How many bytes of a refused upload are read and discarded. Some clients send the whole body before they read the
 * answer, and would otherwise never see the error. If the body is longer, the connection is closed.
 */
export const MAX_DISCARDED_BYTES = 64 * MIB
/** After SIGTERM, running requests get this long to finish. */
export const DRAIN_MS = 30_000
/**
 * After SIGTERM, background work gets this long to finish. Work that still runs then, for example on a hung disk, is
 * abandoned. Background work can safely be interrupted at any point.
 */
export const BACKGROUND_END_MS = 5000

/** The size limit of one gossip message. A larger list of members is sent in several messages. */
export const MAX_GOSSIP_MESSAGE_BYTES = 256 * KIB
/** The size limit of the record in which a node describes itself in gossip, not counting the signature. */
export const MAX_GOSSIP_RECORD_BYTES = 4 * KIB

/** The most gRPC connections. */
export const MAX_GRPC_CONNECTIONS = 1024
/** Keeps one address from taking all gRPC connections. */
export const MAX_GRPC_CONNECTIONS_PER_ADDRESS = 64
/** The most concurrent gRPC calls on one connection. Clients queue further calls. */
export const MAX_GRPC_CALLS_PER_CONNECTION = 32
/**
 * The most gRPC calls that may hold a large message at the same time. One address gets half of them. When all are
 * taken, each address still gets two.
 */
export const MAX_GRPC_TRANSFERS = 256
/** The size limit of one gRPC message: 1 MiB of data with its metadata, or a list of 10,000 parts with checksums. */
export const MAX_GRPC_REQUEST_BYTES = 1536 * KIB
/** The most fields of one gRPC message, besides its list of parts. Each entry of a map has three. */
export const MAX_GRPC_FIELDS = 4096
/** The longest life of a user's bearer token: a year. */
export const MAX_BEARER_TOKEN_SECONDS = 366 * 86_400
/** The longest policy that AssumeRole or a bearer token takes as text. White space does not count. */
export const MAX_INLINE_SESSION_POLICY_CHARS = 2048
/** How long a gRPC client has to answer an authentication challenge. The time is generous, for slow networks. */
export const GRPC_CHALLENGE_MS = 60_000
