/** A whole run: a cluster, a load, faults from the seed, and at the end the account of all that was acknowledged. */
import { CreateBucketCommand } from '@aws-sdk/client-s3'
import { setTimeout as sleep } from 'node:timers/promises'
import { HistoryLoad, SHORT_DAYS } from '../histories/load.ts'
import { TransitionCounts } from '../histories/movers.ts'
import { TestCluster } from '../support/cluster.ts'
import { HOST_A } from '../hosts/network.ts'
import { startPostgres } from '../support/postgres.ts'
import { BUCKET, CheckedStore } from './checked.ts'
import { Deck } from './deck.ts'
import { checkEnding } from './ending.ts'
import { failedTransitions } from './failed-transitions.ts'
import { claimedLoss } from './faults/claims.ts'
import { driveFaults, mountSmallDrive, unmountSmallDrive } from './faults/drives.ts'
import type { Fault, Planned } from './faults/fault.ts'
import { fullDiskFaults } from './faults/full-disks.ts'
import { networkFaults } from './faults/network.ts'
import { postgresFaults } from './faults/postgres.ts'
import { operatorFaults } from './faults/operators.ts'
import { processFaults } from './faults/processes.ts'
import { snapshotFaults } from './faults/snapshots.ts'
import { moverKilled } from './faults/transitions.ts'
import { Findings } from './findings.ts'
import { MemoryWatch, readLogs } from './health.ts'
import type { ChaosNetwork } from './network.ts'
import { Random } from './random.ts'
import { Stage } from './stage.ts'
import { hostName } from './verdicts.ts'
import { isFailure, type Outcome, Weather } from './weather.ts'
import { Workload } from './workload.ts'

export interface CampaignOptions {
  seed: number
  minutes: number
  nodes: number
  perSecond: number
  /** One fault of so many comes alone, and lasts until the verdict names it. 0: none does. */
  judged: number
  /** The share of the time before storage classes are defined. 1: they never are. */
  plain: number
  /** Names of the faults that may come. Empty: all. */
  faults: readonly string[]
  network: ChaosNetwork | null
}

const MIB = 1024 * 1024
const SMALL_DRIVE_BYTES = 1536 * MIB
/** ANVIL_MEMORY_LIMIT of the test's nodes, and what docs/reference/settings.md says the process needs beside it. */
const MEMORY_BOUND_BYTES = (64 + 384) * MIB
/** Faults at one time. */
const MAX_FAULTS = 2
/** Background work that waits for hours in production, at once. */
const PACES = { ANVIL_ORPHAN_AGE_SECS: '5', ANVIL_REPAIR_DELAY_SECS: '2', ANVIL_SCRUB_PERIOD_SECS: '300' }
const HURRY_MS = 7000
const CHECK_MS = 60_000
/** Others keep the machine busy. */
const START_MS = 180_000
const RECOVERY_MS = 2000
const SLOW_MS = 2000

/** Answers how many findings there were. */
export async function runCampaign(options: CampaignOptions): Promise<number> {
  const { seed, network } = options
  const beganMs = performance.now()
  const findings = new Findings(beganMs)
  const weather = new Weather()
  const { cluster, globalDatabase, smallDrive } = await startCluster(options)
  const store = new CheckedStore(cluster.nodes, findings, weather)
  const stage = new Stage({ cluster, globalDatabase, store, findings, weather, network, smallDrive })
  const memory = new MemoryWatch(cluster.nodes, MEMORY_BOUND_BYTES, findings)
  const transitions = new TransitionCounts(cluster)
  const timers: NodeJS.Timeout[] = []
  try {
    await cluster.first.s3().send(new CreateBucketCommand({ Bucket: BUCKET }))
    await stage.classes.setKinds(stage.all)
    const histories = historyLoad(stage, seed)
    await histories.start()
    const load = new Workload({
      store,
      random: new Random(seed * 7919 + 1),
      perSecond: options.perSecond,
      targets: () => stage.targets,
      storageClass: (random) => stage.classes.draw(random),
    })
    timers.push(
      setInterval(() => void stage.hurry(), HURRY_MS),
      setInterval(() => store.checkHistories(beganMs), CHECK_MS),
    )
    stage.verdicts.watch()
    const losers = await playFaults(options, stage, histories, beganMs)
    console.log(`${at(beganMs)} the faults are over; the load goes on for a while`)
    await sleep(30_000)
    await Promise.all([load.stop(), histories.stop()])
    stage.verdicts.stop()
    const { named, clean, samples, slowestNamedMs, slowestCleanMs } = stage.verdicts.counts
    await checkEnding(stage, store, histories)
    if (stage.classes.isDefined && transitions.of('objects') === 0) findings.add('no transition', transitions.text)
    store.checkHistories(beganMs)
    const errors = readLogs(cluster.nodes, findings)
    const causes = failedTransitions(cluster.nodes, weather, findings)
    const failed = weather.outcomes.filter(isFailure).length
    console.log(
      [
        '',
        `seed ${seed}, ${options.minutes} minutes, ${options.nodes} nodes${network === null ? ' on loopback' : ''}`,
        `${weather.outcomes.length} requests, ${failed} of them refused or unanswered; ${load.skipped} not begun; ${store.values.count} values of ${store.histories.size} keys`,
        `verdicts: ${named} awaited (${slowestNamedMs} ms at most), ${clean} times clean after the repair (${slowestCleanMs} ms at most), ${samples} samples`,
        `${histories.rounds.length} histories of every operation were right`,
        transitions.text,
        ...causes.map((line) => `  ${line}`),
        'requests:',
        ...Object.entries(store.counts)
          .toSorted(([a], [b]) => (a < b ? -1 : 1))
          .map(([what, count]) => `  ${count} × ${what}`),
        `resident at most, MiB: ${memory.stop()}`,
        ...(errors.length > 0 ? ['errors in the logs:', ...errors.map((line) => `  ${line}`)] : []),
        ...(losers.length > 0 ? ['slow to recover:', ...losers.map((line) => `  ${line}`)] : []),
        findings.total === 0 ? 'no findings' : `${findings.total} findings:`,
        ...findings.lines.map((line) => `  ✖ ${line}`),
      ].join('\n'),
    )
    return findings.total
  } finally {
    timers.forEach((timer) => clearInterval(timer))
    memory.stop()
    transitions.stop()
    stage.close()
    if (smallDrive !== null) await unmount(cluster, smallDrive)
    await cluster.dispose()
    await globalDatabase.stop()
  }
}

/** Every operation that changes an object, beside the steady load. The model judges its answers. */
function historyLoad(stage: Stage, seed: number): HistoryLoad {
  const random = new Random(seed * 7919 + 2)
  return new HistoryLoad({
    seed,
    lanes: 2,
    pauseMs: 2000,
    found: (violation) => stage.findings.add('a history that the model does not allow', violation),
    async send(what, call) {
      while (stage.targets.length === 0) await sleep(200)
      return stage.store.ask(random.pick(stage.targets), `model ${what}`, call, 'any refusal')
    },
  })
}

async function startCluster({
  nodes,
  network,
}: CampaignOptions): Promise<Pick<Stage, 'cluster' | 'globalDatabase' | 'smallDrive'>> {
  // of its own: what happens to the one server is nothing to the other
  const globalDatabase = await startPostgres()
  let cluster: TestCluster | null = null
  let smallDrive: number | null = null
  try {
    await globalDatabase.database('anvil_global')
    cluster = await TestCluster.created({
      nodes,
      nextHost: network?.places(),
      env: { ...PACES, ...SHORT_DAYS },
      envOf: (index) => ({ ANVIL_HOST_NAME: hostName(index), ANVIL_GATEWAY_THREADS: index === 1 ? '1' : '0' }),
      globalDatabaseUrl: globalDatabase.url.replace('/postgres?', '/anvil_global?'),
      failoverHost: network === null ? '127.0.0.1' : HOST_A,
    })
    await cluster.prepare(['--init-cluster'])
    while (cluster.nodes.length < nodes) await cluster.prepare()
    if (process.getuid?.() === 0 && (await mountSmallDrive(cluster.nodes.at(-1)!, SMALL_DRIVE_BYTES)))
      smallDrive = nodes - 1
    for (const node of cluster.nodes) {
      node.launch()
      await node.untilReady(START_MS)
    }
    await cluster.untilWhole(cluster.nodes, START_MS)
    return { cluster, globalDatabase, smallDrive }
  } catch (error) {
    if (cluster !== null && smallDrive !== null) await unmount(cluster, smallDrive)
    await cluster?.dispose()
    await globalDatabase.stop()
    throw error
  }
}

async function unmount(cluster: TestCluster, smallDrive: number): Promise<void> {
  const node = cluster.node(smallDrive)
  if (node.running) {
    node.signal('SIGCONT')
    await node.kill()
  }
  await unmountSmallDrive(node)
}

/** One after the other, sometimes two at once. Answers those after which requests were slow to go on. */
async function playFaults(
  { seed, minutes, faults, judged, plain }: CampaignOptions,
  stage: Stage,
  histories: HistoryLoad,
  beganMs: number,
): Promise<string[]> {
  const endMs = performance.now() + minutes * 60_000
  let classesMs = plain < 1 ? performance.now() + plain * minutes * 60_000 : Infinity
  const losers: string[] = []
  const running = new Set<Promise<void>>()
  const known = [
    ...processFaults,
    ...postgresFaults,
    ...networkFaults,
    ...driveFaults,
    ...fullDiskFaults,
    ...operatorFaults,
    ...snapshotFaults,
    claimedLoss,
    ...(plain < 1 ? [moverKilled] : []),
  ].filter(
    (fault) =>
      (fault.possible?.(stage) ?? true) && (faults.length === 0 || faults.some((name) => fault.name.includes(name))),
  )
  const defineClassesIfDue = async (): Promise<void> => {
    if (performance.now() < classesMs) return
    classesMs = Infinity
    await untilAlone(stage, running)
    console.log(`${at(beganMs)} ${await stage.classes.define()}`)
    await histories.useClasses()
  }
  console.log(`faults: ${known.map(({ name }) => name).join(', ')}`)
  await sleep(3000)
  const deck = new Deck(known, seed)
  for (let turn = 0; performance.now() < endMs; turn++) {
    await defineClassesIfDue()
    // of its own seed: what was drawn before, and how long it took, changes nothing
    const random = new Random(seed * 100_003 + turn)
    const fault = deck.next(turn, random)
    const pauseMs = random.between(500, 8000)
    const together = random.chance(0.35)
    const isJudged = turn % judged === 0
    if ((isJudged || fault.alone === true) && !(await untilAlone(stage, running))) continue
    const planned = fault.draw(stage, random)
    if (planned === null) continue
    deck.played(fault)
    if (isJudged) {
      stage.verdicts.insists = true
      await play(stage, fault, planned, beganMs, losers)
      stage.verdicts.insists = false
      if (await untilAlone(stage, running)) await stage.verdicts.untilClean(fault.name)
      continue
    }
    const one: Promise<void> = play(stage, fault, planned, beganMs, losers).finally(() => running.delete(one))
    running.add(one)
    if (fault.alone === true || !together || running.size >= MAX_FAULTS) await Promise.all(running)
    await sleep(pauseMs)
  }
  await defineClassesIfDue()
  // the campaign was too short for them
  for (const [i, fault] of [...deck.owed].entries()) {
    await Promise.all(running)
    const planned =
      fault.alone !== true || (await untilAlone(stage, running))
        ? fault.draw(stage, new Random(seed * 100_003 - 2 - i))
        : null
    if (planned !== null) await play(stage, fault, planned, beganMs, losers)
  }
  await Promise.all(running)
  return losers
}

/** No other fault is at work, and everything is at full redundancy. */
async function untilAlone(stage: Stage, running: ReadonlySet<Promise<void>>): Promise<boolean> {
  await Promise.all(running)
  try {
    await stage.untilWhole()
    return true
  } catch (error) {
    stage.findings.add('full redundancy does not come back', (error as Error).message.slice(0, 3000))
    return false
  }
}

async function play(stage: Stage, fault: Fault, planned: Planned, beganMs: number, losers: string[]): Promise<void> {
  const { weather, findings, taken, verdicts } = stage
  const began = at(beganMs)
  const fromMs = performance.now()
  weather.begins(planned.text)
  const ends = verdicts.begins(fault, planned)
  planned.nodes.forEach((i) => taken.add(i))
  const { begun } = weather
  const alone = weather.running === 1
  let said: string | void = undefined
  try {
    if (fault.changesCluster === true) await stage.leaveGarbage()
    said = await planned.play()
  } catch (error) {
    findings.add(`a fault that did not go as planned: ${fault.name}`, (error as Error).message.slice(0, 3000))
  }
  weather.ends(planned.text)
  ends()
  planned.nodes.forEach((i) => taken.delete(i))
  const measured = planned.survivable && alone && weather.begun === begun
  const trouble = measured
    ? weather.trouble(fromMs, performance.now(), (node) => !planned.nodes.includes(node), SLOW_MS)
    : { failed: [], slow: [] }
  const lastMs = Math.max(0, ...trouble.failed.map((one) => one.beganMs - fromMs))
  const line = `${began}–${at(beganMs)} ${fault.name}: ${planned.text}${said === undefined ? '' : `; ${said}`}${measured ? `; through others ${toldOf(trouble.failed, fromMs, 'failed')}, ${toldOf(trouble.slow, fromMs, 'slow')}` : ''}`
  if (lastMs > RECOVERY_MS) losers.push(line)
  console.log(line)
}

/** How many, and when the last of them began. */
function toldOf(outcomes: readonly Outcome[], fromMs: number, what: string): string {
  const last = outcomes.at(-1)
  return last === undefined
    ? `0 ${what}`
    : `${outcomes.length} ${what} (the last, ${last.what} ${last.status} ${last.code}, began ${Math.round(last.beganMs - fromMs)} ms after and took ${Math.round(last.tookMs)} ms)`
}

const at = (beganMs: number): string => `${((performance.now() - beganMs) / 1000).toFixed(1)} s`
