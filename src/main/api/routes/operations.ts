/** The operations that change a region. They use the functions in admin/, as the command line does. */
import type { DriveId } from '../../../shared/ids.ts'
import type { OperatedRegion } from '../../admin/region.ts'
import { beginCheck } from '../../admin/checks.ts'
import { beginDrain, cancelDrain, driveToDrain, type DrainTarget, nodeToDrain } from '../../admin/drains.ts'
import { removeNode, repairNow, replaceDrive, takeDriveBack } from '../../admin/losses.ts'
import { removeRateWindow, setRate, setRateWindow } from '../../admin/rates.ts'
import { beginRebalancing, endRebalancing, planRebalancing } from '../../admin/rebalancing.ts'
import { versionText } from '../../gateway/request/version-id.ts'
import { Problem } from './problem.ts'
import { type ApiCall, type Route, route, type Routes } from './route.ts'
import { flag, integer, list, nullable, number, object, oneOf, optional, record, text } from './schema.ts'

const OPERATORS = { access: 'operators' } as const

/** Returns the region together with the caller's name, so that `anvil cluster events` can show who made a change. */
const regionOf = ({ cluster, signedIn }: ApiCall<unknown, unknown>): OperatedRegion => ({
  ...cluster.region,
  by: signedIn!.permissions.userName ?? signedIn!.permissions.arn,
})

function known<T>(what: string, name: string | undefined, found: T | undefined): T {
  if (found === undefined) throw new Problem(404, 'NotFound', `There is no ${what} ${name}.`)
  return found
}

const drainRoutes = (
  kind: 'drive' | 'node',
  find: (region: OperatedRegion, id: string) => Promise<DrainTarget | undefined>,
): { begin: Route; cancel: Route } => {
  const at = `/cluster/${kind}s/{${kind}}/drain`
  const target = async (call: ApiCall<unknown, unknown>): Promise<DrainTarget> =>
    known(kind, call.path[kind], await find(regionOf(call), call.path[kind]!))
  return {
    begin: route({
      at: `PUT ${at}`,
      summary: `Take a ${kind} out of use: it gets no new data, and what it holds moves to others`,
      ...OPERATORS,
      body: object({
        force: optional(
          flag(
            'Drain even if data is protected less afterwards. Without this flag, ' +
              'the answer is the error NeedsForce in that case.',
          ),
        ),
      }),
      run: async (call) => beginDrain(regionOf(call), await target(call), call.body.force === true),
    }),
    cancel: route({
      at: `DELETE ${at}`,
      summary: `Use a ${kind} again. What has moved stays where it is`,
      ...OPERATORS,
      run: async (call) => cancelDrain(regionOf(call), await target(call)),
    }),
  }
}
const ofDrive = drainRoutes('drive', driveToDrain)
const ofNode = drainRoutes('node', nodeToDrain)

const fillRange = object({
  least: number('The fraction of the emptiest drive that objects take.'),
  most: number('The same for the fullest drive.'),
})
export const plan = object({
  fill: fillRange,
  fillAfter: fillRange,
  apart: number('How far the fullest and the emptiest drive are apart, as a share of what a drive holds on average.'),
  apartAfter: number('The same after the moves. If more than 1,000 shards move, this is the goal.'),
  movedBytes: number('If more than 1,000 shards move, this is an estimate.'),
  leastBytes: number('How much must move at least until all drives are equally full.'),
})
const shownPlan = ({
  fill,
  fillAfter,
  apart,
  apartAfter,
  movedBytes,
  leastBytes,
}: Awaited<ReturnType<typeof planRebalancing>>) => ({
  fill,
  fillAfter,
  apart,
  apartAfter,
  movedBytes,
  leastBytes,
})

const rate = nullable(
  integer({
    min: 1,
    about: 'Bytes per second for each node. null means no limit: then the work gives way to clients.',
  }),
)
const minute = (about: string) => integer({ max: 1439, about: `${about}, in minutes since midnight.` })
const hours = {
  from: minute('From this time'),
  to: minute('Until this time'),
  timezone: text({ max: 100, about: 'Such as Europe/Berlin.' }),
}

export const rates = object({ general: rate, windows: list(object({ ...hours, rate })) })

const task = object({
  name: text(),
  state: oneOf(['idle', 'running', 'paused']),
  now: text({ max: 100_000, about: 'What the task does now.' }),
  last: text({ max: 100_000 }),
  rounds: integer(),
  failures: integer(),
  lastError: text({ max: 100_000 }),
  lastRoundMs: nullable(number()),
  counters: record(number()),
})

export const background = object({
  tasks: list(task),
  removalPaused: text({
    max: 100_000,
    about: 'Why unused data is not deleted from the drives. Empty if it is deleted.',
  }),
})

export const scrubbing = object({
  periodMs: number('How long one pass over a drive is meant to take.'),
  drives: list(
    object({
      host: text(),
      driveId: text(),
      path: text({ max: 4096 }),
      bytes: number('What the drive holds.'),
      scrubbedBytes: nullable(
        number('What the running pass has verified, up to a minute ago. null between two passes.'),
      ),
      lastPassEndedMs: nullable(number('When the last full pass ended. null if none is known.')),
    }),
  ),
  silentNodes: list(object({ nodeId: text(), host: text(), problem: text({ max: 100_000 }) })),
})

export const check = object({
  ended: flag(),
  cancelled: flag('It was stopped before everything was checked.'),
  repairs: flag(),
  deep: flag(),
  elapsedMs: number(),
  done: number('Shards and rows that were looked at.'),
  whole: number('About how many there are.'),
  found: number('Problems and leftovers.'),
  leftovers: number('Shards that no object needs, and that wait for their removal. They are no damage.'),
  findings: list(
    object({
      kind: text(),
      bucket: nullable(text()),
      leftover: flag(),
      key: nullable(text({ max: 1024 })),
      versions: list(object({ key: text({ max: 1024 }), versionId: text(), current: flag() })),
      text: text({ max: 100_000 }),
    }),
  ),
})
const SHOWN_FINDINGS = 1000

export const operationRoutes: Routes = {
  BeginDriveDrain: ofDrive.begin,
  CancelDriveDrain: ofDrive.cancel,
  BeginNodeDrain: ofNode.begin,
  CancelNodeDrain: ofNode.cancel,
  ReplaceDrive: route({
    at: 'POST /cluster/drives/{drive}/replace',
    summary:
      'Say that a drive is gone for good: its data is rebuilt, and an empty folder in its place becomes a new drive',
    ...OPERATORS,
    query: object({
      force: optional(oneOf(['true', 'false'], 'Also if the drive works, or if objects cannot be read without it.')),
    }),
    async run(call) {
      await replaceDrive(regionOf(call), await driveOf(regionOf(call), call.path['drive']), {
        force: call.query.force === 'true',
      })
    },
  }),
  UndoReplaceDrive: route({
    at: 'DELETE /cluster/drives/{drive}/replace',
    summary: 'Use a drive again that was given up, with the shards that it still has',
    ...OPERATORS,
    run: async (call) => takeDriveBack(regionOf(call), await driveOf(regionOf(call), call.path['drive'])),
  }),
  RemoveNode: route({
    at: 'DELETE /cluster/nodes/{node}',
    summary: 'Shut out a node that is gone for good or no longer trusted. Its drives count as lost',
    ...OPERATORS,
    query: object({
      force: optional(oneOf(['true', 'false'], 'Also while the node runs, or if objects cannot be read without it.')),
    }),
    async run(call) {
      await removeNode(regionOf(call), call.path['node']!, { force: call.query.force === 'true' })
    },
  }),
  RepairNow: route({
    at: 'POST /cluster/repair',
    summary: 'Rebuild what lies on nodes and drives that are away, without waiting for them',
    ...OPERATORS,
    result: object({ nodes: list(text()), drives: list(text()) }),
    run: (call) => repairNow(regionOf(call)),
  }),
  GetRebalancing: route({
    at: 'GET /cluster/rebalancing',
    summary: 'How uneven the drives are, and what would move',
    ...OPERATORS,
    result: plan,
    run: async (call) => shownPlan(await planRebalancing(regionOf(call))),
  }),
  BeginRebalancing: route({
    at: 'POST /cluster/rebalancing',
    summary: 'Move data until all drives are about equally full',
    ...OPERATORS,
    result: plan,
    run: async (call) => shownPlan(await beginRebalancing(regionOf(call))),
  }),
  EndRebalancing: route({
    at: 'DELETE /cluster/rebalancing',
    summary: 'End the rebalancing. What has moved stays where it is',
    ...OPERATORS,
    run: (call) => endRebalancing(regionOf(call)),
  }),
  GetRates: route({
    at: 'GET /cluster/rates',
    summary: 'How fast data may move for repair, drains and rebalancing',
    ...OPERATORS,
    result: rates,
    run: (call) => regionOf(call).metadata.dataMoves.rates(),
  }),
  SetRate: route({
    at: 'PUT /cluster/rates',
    summary: 'Change the general rate, or the rate for some hours of each day',
    ...OPERATORS,
    body: object({ rate, hours: optional(object(hours)) }),
    run: (call) =>
      call.body.hours === undefined
        ? setRate(regionOf(call), call.body.rate)
        : setRateWindow(regionOf(call), { ...call.body.hours, rate: call.body.rate }),
  }),
  RemoveRate: route({
    at: 'DELETE /cluster/rates',
    summary: 'Remove the rate for some hours of each day',
    ...OPERATORS,
    query: object(hours),
    run: (call) => removeRateWindow(regionOf(call), call.query),
  }),
  GetCheck: route({
    at: 'GET /cluster/check',
    summary: 'The running check of the region, or the last one',
    ...OPERATORS,
    result: nullable(check),
    async run(call) {
      const { checks } = regionOf(call).metadata
      const last = await checks.progress()
      if (last === null) return null
      const { ended, cancelled, repairs, deep, elapsedMs, done, whole, found, leftovers } = last
      const findings = await Promise.all(
        (await checks.findings(SHOWN_FINDINGS)).map(
          async ({ kind, bucketId, key, versions, isLeftover, text: said }) => ({
            kind,
            leftover: isLeftover,
            bucket: bucketId === null ? null : ((await call.directory.bucketWithId(bucketId))?.name ?? null),
            key,
            versions: versions.map((one) => ({
              key: one.key,
              versionId: versionText(one.versionId),
              current: one.isCurrent,
            })),
            text: said,
          }),
        ),
      )
      return { ended, cancelled, repairs, deep, elapsedMs, done, whole, found, leftovers, findings }
    },
  }),
  BeginCheck: route({
    at: 'POST /cluster/check',
    summary: 'Check the region: rows against shards, shards against rows, and the counters of buckets',
    ...OPERATORS,
    body: object({
      repairs: optional(flag('Repair what is found.')),
      deep: optional(flag('Read and verify every byte as well.')),
      bucket: optional(text({ max: 63, about: 'Only this bucket.' })),
    }),
    async run(call) {
      const { repairs = false, deep = false, bucket } = call.body
      await beginCheck(regionOf(call), {
        repairs,
        deep,
        bucket:
          bucket === undefined ? null : known('bucket', bucket, (await call.directory.bucket(bucket)) ?? undefined),
      })
    },
  }),
  CancelCheck: route({
    at: 'DELETE /cluster/check',
    summary: 'End the running check',
    ...OPERATORS,
    run: (call) => regionOf(call).metadata.checks.cancel(),
  }),
  GetScrubbing: route({
    at: 'GET /cluster/scrubbing',
    summary: 'How far scrubbing is on each drive that works, and when its last full pass ended',
    ...OPERATORS,
    result: scrubbing,
    run: ({ cluster }) => cluster.scrubbing(),
  }),
  GetBackground: route({
    at: 'GET /node/background',
    summary: 'The background work of the node that answers',
    ...OPERATORS,
    result: background,
    run({ cluster }) {
      const { tasks, removalPaused } = cluster.background()
      return { tasks: [...tasks], removalPaused }
    },
  }),
}

async function driveOf({ metadata }: OperatedRegion, id: string | undefined): Promise<DriveId> {
  return known(
    'drive',
    id,
    (await metadata.drives.list()).find(({ driveId }) => driveId === id),
  ).driveId
}
