# docs/install/kubernetes.md explains the installation step by step.

image:
  # The name of the image, without its tag. It has no default: build the image, and push it to a registry of yours.
  repository: ""
  # Empty: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets for a private registry.
  pullSecrets: []

# The number of pods. Each pod is a node of the cluster. docs/operate/cluster.md says how many nodes may fail.
replicas: 4

# A Secret whose entries are settings: JWT_SECRET, ANVIL_SECRET_ENCRYPTION_KEY and ANVIL_CLUSTER_SECRET. It must exist.
secret: anvil

# All other settings of docs/reference/settings.md. They take precedence over what the chart sets.
settings:
  REGION: us-east-1
  # ANVIL_BOOTSTRAP_BUCKETS: photos,logs

# The tenants, buckets, users and policies that should exist (docs/operate/provision.md). A change restarts the pods.
provision: {}
  # tenants:
  #   default:
  #     buckets:
  #       photos: { versioning: Enabled }

# Names of further Secrets with keys for `provision`. The entry KEY of the Secret NAME is the file /secrets/NAME/KEY.
provisionSecrets: []

# The volumes of each pod. Each volume is a drive of Anvil, so it should be a disk of its own, without redundancy.
drives:
  count: 1
  size: 100Gi
  # Empty: the cluster's default.
  storageClass: ""

# The volume with the node's key. A node that loses it comes back as another node.
state:
  size: 1Gi
  storageClass: ""

postgres:
  # Makes the databases with CloudNativePG, whose operator must be installed: version 1.28 or later.
  # With false, the Secret needs GLOBAL_DATABASE_URL and REGIONAL_DATABASE_URL as well.
  create: true
  # Anvil needs Postgres 18, and older operators choose 17. Only backup.barmanObjectStore needs the variant `system`.
  image: ghcr.io/cloudnative-pg/postgresql:18-system-trixie
  # With two or more, a write is acknowledged when a second server has it on disk.
  instances: 3
  size: 50Gi
  storageClass: ""
  # The name of an ObjectStore of the Barman Cloud plugin. It gets the WAL and the backups of the databases.
  objectStore: ""
  # When a backup is made, if objectStore or backup names a place. The first of the six fields is the second. Empty: never.
  backupSchedule: "0 0 2 * * *"
  # The field spec.backup of the Cluster, such as volumeSnapshot: https://cloudnative-pg.io/documentation/current/backup/
  backup: {}
  parameters:
    max_connections: "500"
    # After each checkpoint, Postgres writes whole pages to its log. Rare checkpoints keep the log small.
    max_wal_size: 8GB
    checkpoint_timeout: 15min

# Two pods on one host would fail together. false lets them share a host, for tests.
onePodPerHost: true

podDisruptionBudget:
  # How many pods may be evicted at the same time. With 1, the cluster can still tolerate unplanned failures.
  maxUnavailable: 1
  # How long a pod that must stop waits until the cluster can spare it, as after a repair. 0: it does not wait.
  waitForRepairSeconds: 3600

# The service for S3 clients.
service:
  type: ClusterIP
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  # Clients sign the name of the host, so it must reach Anvil unchanged (docs/operate/proxies.md).
  host: s3.example.org
  # The host name of the console. Empty: the console is not published.
  consoleHost: ""
  # A Secret with a certificate for these names. Empty: no TLS.
  tlsSecret: ""

networkPolicy:
  enabled: true
  # Who may reach S3 and the console, and who may reach the metrics. Empty: everybody.
  clients: []
  metrics: []
  # Who may reach gRPC, besides the nodes. Empty: nobody.
  grpc: []

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  labels: {}

# Anvil uses a quarter of its memory limit for uploads and downloads (ANVIL_MEMORY_LIMIT).
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 4Gi }

podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001

podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
