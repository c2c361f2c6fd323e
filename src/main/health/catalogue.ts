/** All health checks. docs/operate/health.md has a paragraph for each. */

/**
 * - `critical`: requests fail, or the next failure loses data.
 * - `warning`: an operator should act.
 * - `notice`: true and worth knowing, but it does not change the verdict.
 */
export type Severity = 'critical' | 'warning' | 'notice'

export interface CheckKind {
  severity: Severity
  /** It names no host, path or error. */
  summary: string
  atRisk: string
  /** The next step, with its command. */
  next: string
  /** What the probes on the S3 port tell anybody. Only checks that mean that something is broken now have it. */
  reason?: string
}

/** In the order in which they are shown: the most urgent first, and causes before their effects. */
export const CHECKS = {
  'database-away': {
    severity: 'critical',
    summary: 'The metadata database cannot be reached',
    atRisk: 'S3 is down on the nodes that are named, and on all if the database itself is down',
    next: 'check Postgres and the way to it. If its host is lost for good: `anvil admin metadata restore`',
    reason: 'the metadata database is away',
  },
  'further-database-away': {
    severity: 'critical',
    summary: 'A further database of the region cannot be reached',
    atRisk: 'requests for its buckets fail with 503',
    next: 'check its Postgres. `anvil admin metadata databases` shows where it is',
    reason: 'one of the metadata databases is away',
  },
  'global-database-away': {
    severity: 'critical',
    summary: 'The database of users and buckets cannot be reached',
    atRisk: 'access keys and buckets that a node has not cached fail with 503, and none can be changed',
    next: 'check the Postgres of GLOBAL_DATABASE_URL and the way to it, then `anvil cluster status`',
    reason: 'the global database is away',
  },
  'metadata-blocked': {
    severity: 'critical',
    summary: 'The database answers, but cannot be used',
    atRisk: 'writes wait or fail',
    next: 'start the hosts that are away, or do what the line above says. `anvil cluster events` shows how it began',
    reason: 'the metadata database cannot be used',
  },
  'metadata-full': {
    severity: 'critical',
    summary: 'The disk of the metadata database is nearly full',
    atRisk: 'uploads fail',
    next: 'free space on it. For the embedded Postgres, you can also run `anvil admin metadata hand-over` on a host that has room',
    reason: 'the metadata database has no room',
  },
  'database-restored': {
    severity: 'critical',
    summary: 'A database is older than the drives',
    atRisk: 'recent changes are missing',
    next: 'bring the newest state back if you have it, then `anvil admin removal confirm`',
  },
  'data-damaged': {
    severity: 'critical',
    summary: 'Objects have lost too many shards',
    atRisk: 'they cannot be read or rebuilt',
    next: '`anvil admin fsck` names them: upload them again, or delete them',
    reason: 'objects cannot be read',
  },
  'data-unreadable': {
    severity: 'critical',
    summary: 'Objects cannot be read now',
    atRisk: 'they are lost if their drives do not come back',
    next: 'bring back the hosts and drives that are away. `anvil cluster status` shows them',
    reason: 'objects cannot be read',
  },
  'writes-refused': {
    severity: 'critical',
    summary: 'Too few drives take new data',
    atRisk: 'uploads fail',
    next: 'bring back the drives that are away, free space, or add drives. `anvil cluster status` shows them',
    reason: 'no drive takes new data',
  },
  'data-no-spare': {
    severity: 'critical',
    summary: 'Objects can spare no further shard',
    atRisk: 'the loss of one more drive loses them',
    next: 'stop no host. Bring back what is away, or rebuild without it: `anvil admin repair now`',
  },
  'drive-down': {
    severity: 'warning',
    summary: 'A drive is out of use',
    atRisk: 'objects on it have one shard less',
    next: 'mount or mend the disk. For a new disk: `anvil admin drive replace HOST:/PATH`',
    reason: 'a drive is not online',
  },
  'node-down': {
    severity: 'warning',
    summary: 'A node is down',
    atRisk: 'objects on its drives have fewer shards',
    next: 'start it. If it is gone for good: `anvil admin node remove HOST`',
    reason: 'a node is away',
  },
  'node-unreachable': {
    severity: 'warning',
    summary: 'Running nodes do not reach each other',
    atRisk: 'requests through them are slow or fail, and objects may get fewer shards',
    next: 'check the firewall for the UDP port of QUIC_BIND_ADDR, and the addresses in `anvil admin node list`',
    reason: 'a node is away',
  },
  'node-refused': {
    severity: 'warning',
    summary: 'A node is refused by the others',
    atRisk: 'its drives cannot be used',
    next: 'correct its settings, and start it again. `anvil admin node list` shows its address',
    reason: 'a node is away',
  },
  'database-slow': {
    severity: 'warning',
    summary: 'The metadata database does not answer in time',
    atRisk: 'requests are slow or fail, and this status shows the last known figures',
    next: 'look at the load and the disk of Postgres. `anvil cluster trace` shows where requests wait',
    reason: 'the metadata database is slow',
  },
  'requests-failing': {
    severity: 'warning',
    summary: 'Requests fail',
    atRisk: 'clients get errors, unless they retry',
    next: '`anvil cluster trace --errors` shows them, and the log of the node has the reasons',
  },
  'data-degraded': {
    severity: 'warning',
    summary: 'Objects lack shards',
    atRisk: 'they survive fewer further losses until they are repaired',
    next: '`anvil cluster status --watch` shows the repair, or what it waits for',
    reason: 'objects lack shards',
  },
  'data-not-redundant': {
    severity: 'warning',
    summary: 'Objects are stored only once',
    atRisk: 'the loss of a drive loses them',
    next: 'add a drive with `anvil admin drive add`, or a host with `anvil cluster invite`. Anvil then rewrites them by itself',
  },
  'host-needed': {
    severity: 'warning',
    summary: 'Objects depend on one host',
    atRisk: 'the loss of that host loses them',
    next: 'wait for the repair, or add drives to other hosts. Before you stop a host: `anvil cluster may-stop`',
  },
  'metadata-unprotected': {
    severity: 'warning',
    summary: 'The metadata has only one copy',
    atRisk: 'if it is lost, no object can be read',
    next:
      'add a drive on another disk, or give your own server a mirror or a standby (docs/operate/postgres.md). ' +
      'Until then: `anvil admin metadata export`',
  },
  'mirror-incomplete': {
    severity: 'warning',
    summary: 'The metadata mirror is incomplete',
    atRisk: 'the metadata survives fewer losses than it should',
    next: 'bring back the hosts and drives that are away. After a change, it mends itself: `anvil cluster status --watch`',
  },
  'drives-unseen': {
    severity: 'warning',
    summary: 'A node of an earlier version does not see all drives',
    atRisk: 'it cannot read objects that need those drives, and answers 503 for them',
    next: 'upgrade that node, or send it no requests. `anvil cluster status` shows the versions',
  },
  'drive-full': {
    severity: 'warning',
    summary: 'A drive is full',
    atRisk: 'it takes no new data',
    next: 'delete data or add drives. If other drives have space: `anvil admin rebalance`',
    reason: 'a drive is not online',
  },
  'space-low': {
    severity: 'warning',
    summary: 'The drives fill up',
    atRisk: 'uploads fail when they are full, and a repair needs space, too',
    next: 'delete data, or add drives or hosts. `anvil cluster status` shows what takes the space',
  },
  'class-unmet': {
    severity: 'warning',
    summary: 'A storage class does not get its drives or its code',
    atRisk: 'its objects are slower or take more space. They move back when the drives allow it',
    next: 'bring back, free or add drives of its kind, or change it: `anvil admin class list`',
  },
  'no-room': {
    severity: 'warning',
    summary: 'There is too little space to rewrite objects',
    atRisk: 'they stay less protected or larger than they could be',
    next: 'delete data, or add drives or hosts. `anvil cluster status` shows what takes the space',
  },
  'drive-slow': {
    severity: 'warning',
    summary: 'A drive is much slower than the others',
    atRisk: 'requests are slower, and the disk may be failing',
    next: 'check the disk. To take it out of use: `anvil admin drain drive HOST:/PATH`',
  },
  'link-slow': {
    severity: 'warning',
    summary: 'A link between nodes is much slower than the others',
    atRisk: 'requests are slower',
    next: 'check the cables and ports of both hosts. `anvil cluster trace` shows where requests wait',
  },
  'removal-paused': {
    severity: 'warning',
    summary: 'Deleted data is not removed from the drives',
    atRisk: 'the drives fill up',
    next: 'after a restore or a failover, check the database, then `anvil admin removal confirm`',
  },
  'removal-held': {
    severity: 'warning',
    summary: 'Postgres holds back the removal of deleted data',
    atRisk: 'the drives fill up',
    next: 'bring the standby back, drop its slot, or end the transaction. `anvil admin background` shows the removal',
  },
  'background-failing': {
    severity: 'warning',
    summary: 'Background work fails again and again',
    atRisk: 'that work is not done',
    next: '`anvil admin background` on that host',
  },
  'events-waiting': {
    severity: 'warning',
    summary: 'Notifications or replication have a long queue',
    atRisk: 'the destination is out of date, and the database grows',
    next: 'bring the destination back. `anvil admin background` shows its error',
  },
  'encryption-key': {
    severity: 'warning',
    summary: 'A node does not write with its first encryption key',
    atRisk: 'the rotation of the key is not complete',
    next: 'give all nodes the same ANVIL_SECRET_ENCRYPTION_KEY, then `anvil admin secrets rewrap`',
  },
  'clock-skew': {
    severity: 'warning',
    summary: 'The clocks of the nodes differ',
    atRisk: 'signatures and times of objects may be wrong',
    next: 'run NTP on all hosts, then `anvil cluster status`',
  },
  'node-maintenance': {
    severity: 'notice',
    summary: 'A host is in maintenance',
    atRisk: 'while it is away, objects on its drives have fewer shards, and are not rebuilt',
    next: 'when the work is done: `anvil admin node maintenance HOST --end`',
  },
  'drive-errors': {
    severity: 'notice',
    summary: 'A drive had errors in the last 15 minutes',
    atRisk: 'the disk may be failing. Anvil repairs the damaged shards',
    next: '`anvil admin scrub` on that host reads everything. Replace the disk if the errors go on',
  },
  'metadata-asynchronous': {
    severity: 'notice',
    summary: 'The metadata is only copied after its commits',
    atRisk: 'the loss of its server loses the last writes, unless its storage is replicated',
    next: 'add a synchronous standby or the mirror (docs/operate/postgres.md), then `anvil cluster status`',
  },
  'single-host': {
    severity: 'notice',
    summary: 'All drives are on one host',
    atRisk: 'the loss of the host loses everything',
    next: 'add a second host with `anvil cluster invite`. Until then, keep a backup elsewhere',
  },
  'zone-needed': {
    severity: 'notice',
    summary: 'Objects depend on one zone',
    atRisk: 'the loss of that zone loses them',
    next: 'add hosts with `anvil cluster invite`, and give them another ANVIL_ZONE',
  },
  'drives-share-disk': {
    severity: 'notice',
    summary: 'Drives share a file system',
    atRisk: 'the loss of that disk loses all of them at once',
    next: 'give each drive a disk of its own. `anvil admin drain drive HOST:/PATH` empties one',
  },
  'removal-export': {
    severity: 'notice',
    summary: 'Deleted data is kept for an export of the metadata',
    atRisk: 'it takes space until then',
    next: 'nothing. `anvil admin metadata export --help` says how to keep it for a shorter time',
  },
  'versions-differ': {
    severity: 'notice',
    summary: 'The nodes run different versions',
    atRisk: 'nodes of earlier versions lack the newer features',
    next: 'upgrade one host after the other. Before each: `anvil cluster may-stop --wait`',
  },
  'peer-problem': {
    severity: 'notice',
    summary: 'An address that is no member was tried, or has tried to join',
    atRisk: 'nothing, unless it should be a member',
    next: 'compare it with `anvil admin node list` and BOOTSTRAP_ADDRS',
  },
} as const satisfies Record<string, CheckKind>

export type CheckName = keyof typeof CHECKS

export const CHECK_NAMES = Object.keys(CHECKS) as CheckName[]

export const kindOf = (name: CheckName): CheckKind => CHECKS[name]
