/**
 * Decides whether a failover has lost nothing (rule `lesser-database`; test/model/src/failovers.rs is its model).
 *
 * The promoted server has the last view of the standbys that reached it, and so every commit before that view. If all
 * later commits waited for this server, it has them too. Postgres does not say which standby a server was. But it is
 * none of those that follow it now, so it is enough if every commit waited for all the others.
 */
import type { FailoverEvidence, Standby } from '../../metadata/contract.ts'

export type Judgement =
  | { kind: 'lossless' | 'doubted'; why: string }
  /** No verdict yet. It may come when these nodes have compared their drives, or these standbys follow. */
  | { kind: 'open'; why: string; waitsFor: 'nodes' | 'standbys' }

export function judgeFailover(evidence: FailoverEvidence): Judgement {
  const { before, wasStandby, awaited } = evidence
  if (before === null) return doubted('it does not directly follow a primary that the nodes have seen')
  if (before.standbys.length === 0) return doubted('the nodes had seen no standby')
  if (!wasStandby) return doubted('its server has not been a standby since it started')
  if (!before.commitsWait) return doubted('synchronous_commit was neither on nor remote_apply')
  const required = requiredNames(before.synchronousNames)
  const isRequired = ({ name, isSynchronous }: Standby): boolean =>
    isSynchronous && name !== null && required.has(name.toLowerCase())
  const setting = `synchronous_standby_names was '${before.synchronousNames}'`
  if (!before.standbys.some(isRequired)) return doubted(`no standby had every commit for certain: ${setting}`)
  const candidates = before.standbys.filter((standby) => !followsNow(standby, before.standbys, evidence))
  if (!candidates.some(isRequired))
    return doubted(`the promoted server is not a standby that every commit had waited for: ${setting}`)
  const others = candidates.filter((standby) => !isRequired(standby))
  if (others.length > 0) {
    const why = `${namesOf(others)} may have lacked commits, and must follow the new primary to show that another was promoted`
    return { kind: 'open', why, waitsFor: 'standbys' }
  }
  if (awaited.length > 0) {
    const more = awaited.length > 1 ? ` and ${awaited.length - 1} more` : ''
    return { kind: 'open', why: `node ${awaited[0]}${more} must compare the drives with it`, waitsFor: 'nodes' }
  }
  return { kind: 'lossless', why: `every commit had waited for the promoted standby (${namesOf(candidates, ' or ')})` }
}

/**
 * Returns the standbys that every commit waits for, in lower case. If the setting lists more names than a commit needs,
 * there is none: with FIRST as with ANY, one standby takes the place of another at once.
 * @param setting `synchronous_standby_names`: `[FIRST | ANY] n (name, …)`, or only names, of which one is needed
 */
export function requiredNames(setting: string): Set<string> {
  const [, needed = '1', list = setting] = /^\s*(?:(?:FIRST|ANY)\s+)?(\d+)\s*\((.*)\)\s*$/is.exec(setting) ?? []
  const names = [...list.matchAll(/"((?:[^"]|"")*)"|[^\s,]+/g)].map(([plain, quoted]) =>
    (quoted?.replaceAll('""', '"') ?? plain).toLowerCase(),
  )
  return new Set(names.includes('*') || names.length > Number(needed) ? [] : names)
}

/** A name shows which server follows only if no other standby had it, and if it is not a default that any may have. */
function followsNow(standby: Standby, all: readonly Standby[], { standbys, defaultNames }: FailoverEvidence): boolean {
  const { name, slot } = standby
  const followers = standbys.filter(({ follows }) => follows)
  if (name === null) return followers.some((follower) => follower.slot === slot)
  if (name === '' || defaultNames.includes(name) || all.some((other) => other !== standby && other.name === name))
    return false
  return followers.some((follower) => follower.name === name)
}

const doubted = (why: string): Judgement => ({ kind: 'doubted', why })

const namesOf = (standbys: readonly Standby[], separator = ', '): string =>
  standbys.map(({ name, slot }) => name ?? `the standby with the slot ${slot}`).join(separator)
