/** The answers to the health probes on the S3 port. Anybody can read them, so they name no host, path or error. Pure. */
import { kindOf } from './catalogue.ts'
import { refusesWrites, type Finding, type HealthFacts } from './facts.ts'

export interface ProbeAnswer {
  ok: boolean
  body: { status: 'ok' | 'degraded' | 'unavailable'; reason: string } & Partial<Details>
}

/** What the first release also told, as far as anybody may know it. */
interface Details {
  /** The parts of `reason`. */
  warnings: string[]
  metadata: { state: 'ok' | 'away'; reason: string }
  /** The erasure code of new objects, such as 4+2. */
  code: string | null
}

/** `write` and `read` say whether this node can do that now, whatever the other nodes can. */
export type Probes = Record<'live' | 'ready' | 'write' | 'read', ProbeAnswer>

type Abilities = Pick<
  HealthFacts,
  'databaseAway' | 'stalledMs' | 'code' | 'refusesUnprotected' | 'reachable' | 'figure'
>

export const hasDatabase = ({ databaseAway, stalledMs }: Pick<Abilities, 'databaseAway' | 'stalledMs'>): boolean =>
  databaseAway === '' && stalledMs === 0

const canWrite = (facts: Abilities): boolean =>
  hasDatabase(facts) && !refusesWrites(facts.code, facts.refusesUnprotected)

/** Damaged objects do not count, because no node can read them. */
const canRead = (facts: Abilities): boolean =>
  hasDatabase(facts) && facts.reachable.length > 0 && facts.figure.unreadable === 0

export const canServe = (facts: Abilities): boolean => canRead(facts) && canWrite(facts)

/** @param givesWay whether this node cannot serve, and another one serves better (rule `best-node-stays`) */
export function probesOf(facts: HealthFacts, findings: readonly Finding[], givesWay: boolean): Probes {
  const reasons = [...new Set(findings.flatMap(({ check }) => kindOf(check).reason ?? []))]
  const details: Details = {
    warnings: reasons,
    metadata: facts.databaseAway === '' ? { state: 'ok', reason: '' } : { state: 'away', reason: 'it does not answer' },
    code: facts.code === null ? null : `${facts.code.k}+${facts.code.m}`,
  }
  const live: ProbeAnswer = {
    ok: true,
    body: { status: reasons.length === 0 ? 'ok' : 'degraded', reason: reasons.join('; '), ...details },
  }
  const why = [
    ...(facts.isStopping ? ['the node is stopping'] : []),
    ...reasons,
    ...(facts.reachable.length > 0 ? [] : ['no drive can be read']),
  ]
  const refusal: ProbeAnswer = {
    ok: false,
    body: { status: 'unavailable', reason: why.join('; '), ...details, warnings: why },
  }
  const only = (isAble: boolean): ProbeAnswer => (isAble && !facts.isStopping ? live : refusal)
  // A balancer has no choice if there is only one node. Programs then use the probe to wait for that node.
  const isAlone = facts.nodes.every(({ nodeId }) => nodeId === facts.self)
  const isReady = isAlone ? facts.databaseAway === '' && facts.reachable.length > 0 : !givesWay
  const hasRoom = !findings.some(({ check }) => check === 'metadata-full')
  return { live, ready: only(isReady), write: only(canWrite(facts) && hasRoom), read: only(canRead(facts)) }
}
