/**
 * Presents all databases of a region as one, for code that reads or changes nodes, drives and placement groups. Each
 * database has its own rows for all nodes and drives, because it decides without the others which of its data may be
 * removed. Queries about nodes go to the first database.
 */
import { AnvilError } from '../../../shared/errors.ts'
import { databaseOf, type DriveId } from '../../../shared/ids.ts'
import type {
  DriveRecord,
  LossCost,
  MetadataPart,
  ObjectMetadata,
  Rebalancing,
  RegionCheck,
  RepairProgress,
  ShardSpace,
} from '../contract.ts'

export type RegionMetadata = MetadataPart<{
  nodes: 'list' | 'names' | 'setMaintenance' | 'databaseHost' | 'remove' | 'readmit' | 'repairWithoutDelay'
  drives: 'list' | 'setState' | 'setKind' | 'drain' | 'cancelDrain' | 'repairWithoutDelay'
  dataMoves: 'rate' | 'rates' | 'setRate' | 'setWindow' | 'removeWindow' | 'rebalancing' | 'endRebalancing' | 'repair'
  groups: 'ofPartition' | 'onDrives' | 'bytesOnDrives' | 'belowFull' | 'withoutDrives' | 'fullCopyBytes'
  classes: 'list' | 'set' | 'remove' | 'earlierNodes' | 'space'
  invitations: 'list' | 'revoke'
  partitionReports: 'exchange'
  healthTable: 'report' | 'reports' | 'queuedBlobs' | 'removalHolds'
  blobs: 'hasReferenced'
  repairs: 'backlog'
  buckets: 'usage'
  journal: 'add'
  space: 'shards'
  checks: 'begin' | 'current' | 'progress' | 'cancel' | 'findings'
}> &
  Pick<ObjectMetadata, 'health' | 'counts'>

export interface WholeRegionOptions {
  /**
   * If true, calls do not fail when a database is unreachable. They use that database's last answer instead, and report
   * no drive as empty. @default false
   */
  tolerant?: boolean
}

/** Combines the databases. The map has them by number, beginning with database 0. More may be added to it later. */
export function wholeRegion(
  databases: ReadonlyMap<number, { metadata: ObjectMetadata }>,
  { tolerant = false }: WholeRegionOptions = {},
): RegionMetadata {
  const region = allDatabases(databases, tolerant)
  const { first, each, known, change } = region

  return {
    nodes: {
      databaseHost: () => first.nodes.databaseHost(),
      list: () => first.nodes.list(),
      names: () => first.nodes.names(),
      setMaintenance: (...request) => change((metadata) => metadata.nodes.setMaintenance(...request)),
      remove: (...request) => change((metadata) => metadata.nodes.remove(...request)),
      readmit: (nodeId) => change((metadata) => metadata.nodes.readmit(nodeId)),
      repairWithoutDelay: () => change((metadata) => metadata.nodes.repairWithoutDelay()),
    },
    drives: {
      async list() {
        const [own, ...others] = await each('drives', (metadata) => metadata.drives.list())
        return own!.answer!.map((drive) =>
          others.reduce((all, { number, isAway, answer }) => withDrainIn(all, isAway ? null : answer, number), drive),
        )
      },
      setState: (...request) => change((metadata) => metadata.drives.setState(...request)),
      setKind: (...request) => change((metadata) => metadata.drives.setKind(...request)),
      repairWithoutDelay: (only) => change((metadata) => metadata.drives.repairWithoutDelay(only)),
      drain: (...request) => change((metadata) => metadata.drives.drain(...request)),
      cancelDrain: (...request) => change((metadata) => metadata.drives.cancelDrain(...request)),
    },
    dataMoves: dataMovesOf(region),
    groups: groupsOf(region),
    classes: classesOf(region),
    invitations: first.invitations,
    partitionReports: first.partitionReports,
    healthTable: healthOf(region),
    blobs: {
      async hasReferenced(pgId) {
        const { metadata } = databases.get(databaseOf(pgId))!
        // Fail at once if the group's database is unreachable, instead of waiting for a timeout. Callers may still ask
        // about such a group, because with `tolerant`, lists of groups include cached answers.
        if (tolerant && metadata !== first && metadata.health().state === 'away')
          throw new AnvilError('MetadataUnavailable', `database ${databaseOf(pgId)} is away`)
        return metadata.blobs.hasReferenced(pgId)
      },
    },
    repairs: {
      backlog: async () =>
        (await known('backlog', (metadata) => metadata.repairs.backlog())).reduce((all, one) => ({
          shards: all.shards + one.shards,
        })),
    },
    buckets: {
      usage: async () =>
        new Map((await known('usage', (metadata) => metadata.buckets.usage())).flatMap((usage) => [...usage])),
    },
    journal: { add: (...request) => first.journal.add(...request) },
    checks: checksOf(region),
    space: { shards: async () => (await known('space', (metadata) => metadata.space.shards())).reduce(sumOfSpace) },
    counts: async () =>
      (await known('counts', (metadata) => metadata.counts())).reduce((all, one) => ({
        objects: all.objects + one.objects,
        blobs: all.blobs + one.blobs,
        garbage: all.garbage + one.garbage,
        repairs: all.repairs + one.repairs,
        uploads: all.uploads + one.uploads,
        condemned: all.condemned + one.condemned,
      })),
    health: () => first.health(),
  }
}

type AllDatabases = ReturnType<typeof allDatabases>

/** Returns functions that query or change all databases. */
function allDatabases(databases: ReadonlyMap<number, { metadata: ObjectMetadata }>, tolerant: boolean) {
  const first = databases.get(0)!.metadata
  const answers = new Map<string, unknown>()

  /** Queries each database. `answer` is null if a database is unreachable and has never answered. */
  const each = <T>(
    name: string,
    ask: (metadata: ObjectMetadata) => Promise<T>,
  ): Promise<{ number: number; isAway: boolean; answer: T | null }[]> =>
    Promise.all(
      [...databases].map(async ([number, { metadata }]) => {
        const key = `${name} ${number}`
        const away = { number, isAway: true, answer: (answers.get(key) as T | undefined) ?? null }
        const mayBeAway = tolerant && metadata !== first
        if (mayBeAway && metadata.health().state === 'away') return away
        try {
          const answer = await ask(metadata)
          if (mayBeAway) answers.set(key, answer)
          return { number, isAway: false, answer }
        } catch (error) {
          if (mayBeAway && AnvilError.is(error, 'MetadataUnavailable')) return away
          throw error
        }
      }),
    )
  const known = async <T>(name: string, ask: (metadata: ObjectMetadata) => Promise<T>): Promise<NonNullable<T>[]> =>
    (await each(name, ask)).map(({ answer }) => answer).filter((answer) => answer !== null && answer !== undefined)
  /**
   * Makes a change in all databases, and in the first one last. Callers read the current state from the first database.
   * So a change that failed half way still looks undone, and they can retry it.
   */
  const change = async <T>(make: (metadata: ObjectMetadata) => Promise<T>): Promise<T> => {
    for (const { metadata } of databases.values()) if (metadata !== first) await make(metadata)
    return make(first)
  }
  return { databases, first, each, known, change }
}

function dataMovesOf({ first, known, change }: AllDatabases): RegionMetadata['dataMoves'] {
  return {
    rate: () => first.dataMoves.rate(),
    rates: () => first.dataMoves.rates(),
    setRate: (rate) => change((metadata) => metadata.dataMoves.setRate(rate)),
    setWindow: (window) => change((metadata) => metadata.dataMoves.setWindow(window)),
    removeWindow: (window) => change((metadata) => metadata.dataMoves.removeWindow(window)),
    endRebalancing: () => change((metadata) => metadata.dataMoves.endRebalancing()),
    rebalancing: async () =>
      (await known('rebalancing', (metadata) => metadata.dataMoves.rebalancing())).reduce<Rebalancing | null>(
        (all, one) =>
          all === null
            ? one
            : {
                elapsedMs: Math.max(all.elapsedMs, one.elapsedMs),
                leastBytes: all.leastBytes + one.leastBytes,
                movedBytes: all.movedBytes + one.movedBytes,
                waitsFor: all.waitsFor || one.waitsFor,
              },
        null,
      ),
    repair: async () =>
      (await known('repair', (metadata) => metadata.dataMoves.repair())).reduce<RepairProgress | null>(
        (all, one) =>
          all === null
            ? one
            : {
                sinceMs: Math.min(all.sinceMs, one.sinceMs),
                elapsedMs: Math.max(all.elapsedMs, one.elapsedMs),
                doneBytes: all.doneBytes + one.doneBytes,
                leftBytes: all.leftBytes + one.leftBytes,
                waitsFor: all.waitsFor || one.waitsFor,
              },
        null,
      ),
  }
}

function groupsOf({ databases, known }: AllDatabases): RegionMetadata['groups'] {
  return {
    ofPartition: async (partition, filter) =>
      (
        await known(`groups ${JSON.stringify(filter)}`, (metadata) => metadata.groups.ofPartition(partition, filter))
      ).flat(),
    // Unlike `ofPartition`, this call fails if a database is unreachable. It does not use that database's last answer,
    // which could be about other drives.
    onDrives: async (driveIds, page) =>
      (await Promise.all([...databases.values()].map(({ metadata }) => metadata.groups.onDrives(driveIds, page))))
        .flat()
        .sort((a, b) => a.id - b.id)
        .slice(0, page?.limit),
    async bytesOnDrives() {
      const sums = new Map<DriveId, number>()
      for (const one of await known('bytes', (metadata) => metadata.groups.bytesOnDrives()))
        for (const [driveId, bytes] of one) sums.set(driveId, (sums.get(driveId) ?? 0) + bytes)
      return sums
    },
    belowFull: async (...request) =>
      (await known('weak groups', (metadata) => metadata.groups.belowFull(...request))).reduce((all, one) => ({
        ...sumOfCosts(all, one),
        blobs: all.blobs + one.blobs,
        incomplete: all.incomplete + one.incomplete,
        withoutSpare: all.withoutSpare + one.withoutSpare,
        unreadable: all.unreadable + one.unreadable,
        lostDrives: [...all.lostDrives, ...one.lostDrives],
      })),
    fullCopyBytes: async () =>
      (await known('full copies', (metadata) => metadata.groups.fullCopyBytes())).reduce((all, one) => ({
        bytes: all.bytes + one.bytes,
        storedBytes: all.storedBytes + one.storedBytes,
      })),
    withoutDrives: async (...request) =>
      (
        await Promise.all([...databases.values()].map(({ metadata }) => metadata.groups.withoutDrives(...request)))
      ).reduce(sumOfCosts),
  }
}

function classesOf({ first, known }: AllDatabases): RegionMetadata['classes'] {
  return {
    list: () => first.classes.list(),
    set: (...request) => first.classes.set(...request),
    remove: (name) => first.classes.remove(name),
    earlierNodes: () => first.classes.earlierNodes(),
    async space(classes) {
      const all = (await known('classes', (metadata) => metadata.classes.space(classes))).flat()
      return [...Map.groupBy(all, ({ name }) => name).values()].map((parts) =>
        parts.reduce((a, b) => ({
          name: a.name,
          objectBytes: a.objectBytes + b.objectBytes,
          storedBytes: a.storedBytes + b.storedBytes,
          oldBytes: a.oldBytes + b.oldBytes,
          movingBytes: a.movingBytes + b.movingBytes,
        })),
      )
    },
  }
}

function healthOf({ first, known }: AllDatabases): RegionMetadata['healthTable'] {
  return {
    report: (...request) => first.healthTable.report(...request),
    reports: () => first.healthTable.reports(),
    queuedBlobs: async () => (await known('queued', (metadata) => metadata.healthTable.queuedBlobs())).flat(),
    removalHolds: async () =>
      (await known('holds', (metadata) => metadata.healthTable.removalHolds())).reduce((all, one) => ({
        slots: [...all.slots, ...one.slots],
        standbys: [...all.standbys, ...one.standbys],
        oldTransaction: all.oldTransaction ?? one.oldTransaction,
        exportLeftMs: Math.max(all.exportLeftMs, one.exportLeftMs),
      })),
  }
}

function checksOf({ first, known, change }: AllDatabases): RegionMetadata['checks'] {
  return {
    begin: (options) => change((metadata) => metadata.checks.begin(options)),
    current: () => first.checks.current(),
    cancel: () => change((metadata) => metadata.checks.cancel()),
    progress: async () =>
      (await known('check', (metadata) => metadata.checks.progress())).reduce<RegionCheck | null>(
        (all, one) =>
          all === null
            ? one
            : {
                ...all,
                ended: all.ended && one.ended,
                cancelled: all.cancelled || one.cancelled,
                elapsedMs: Math.max(all.elapsedMs, one.elapsedMs),
                done: all.done + one.done,
                whole: all.whole + one.whole,
                found: all.found + one.found,
                leftovers: all.leftovers + one.leftovers,
              },
        null,
      ),
    findings: async (limit) =>
      (await known('findings', (metadata) => metadata.checks.findings(limit)))
        .flat()
        .toSorted((a, b) => Number(a.isLeftover) - Number(b.isLeftover))
        .slice(0, limit),
  }
}

/**
 * Merges the drain state of another database into `drive`. A drive is empty only if it is empty in all databases.
 * @param drives the drives in the other database, or null if that database is unreachable
 */
function withDrainIn(drive: DriveRecord, drives: readonly DriveRecord[] | null, number: number): DriveRecord {
  if (drive.drain === null) return drive
  const there = drives?.find(({ driveId }) => driveId === drive.driveId)?.drain ?? {
    state: 'emptying' as const,
    elapsedMs: 0,
    bytes: 0,
    leftBytes: 0,
    waitsFor: `database ${number}`,
  }
  return {
    ...drive,
    drain: {
      ...drive.drain,
      state: drive.drain.state === 'empty' ? there.state : 'emptying',
      elapsedMs: Math.max(drive.drain.elapsedMs, there.elapsedMs),
      bytes: drive.drain.bytes + there.bytes,
      leftBytes: drive.drain.leftBytes + there.leftBytes,
      waitsFor: drive.drain.waitsFor || there.waitsFor,
    },
  }
}

const sumOfSpace = (a: ShardSpace, b: ShardSpace): ShardSpace => ({
  objectBytes: a.objectBytes + b.objectBytes,
  parityBytes: a.parityBytes + b.parityBytes,
  fullCopyBytes: a.fullCopyBytes + b.fullCopyBytes,
  deletedBytes: a.deletedBytes + b.deletedBytes,
  backupBytes: a.backupBytes + b.backupBytes,
  lastDeletedMs: Math.max(a.lastDeletedMs, b.lastDeletedMs),
  heldUntilMs: Math.max(a.heldUntilMs, b.heldUntilMs),
})

function sumOfCosts(a: LossCost, b: LossCost): LossCost {
  const spares = [a.leastSpare, b.leastSpare].filter((spare) => spare !== null)
  return {
    groups: a.groups + b.groups,
    bytes: a.bytes + b.bytes,
    leastSpare: spares.length === 0 ? null : Math.min(...spares),
  }
}
