/** Runs all checks, and turns what they find into the list that operators see. Pure. */
import type { Names } from '../../shared/text/names.ts'
import { rewrite, shellWord } from '../../shared/text/command.ts'
import { sumOfRisks } from '../placement/loss-risk.ts'
import { CHECK_NAMES, CHECKS, kindOf, type CheckName, type Severity } from './catalogue.ts'
import { classFindings } from './checks/classes.ts'
import { dataFindings } from './checks/data.ts'
import { driveFindings } from './checks/drives.ts'
import { metadataFindings } from './checks/metadata.ts'
import { nodeFindings } from './checks/nodes.ts'
import { refusesWrites, type Finding, type HealthFacts } from './facts.ts'
import { hasDatabase } from './probes.ts'

/** A check that fails. proto/anvil/v1/cluster.proto explains the fields. */
export interface FailedCheck {
  name: CheckName
  severity: Severity
  summary: string
  details: string[]
  subjects: string[]
  atRisk: string
  next: string
}

export interface Verdict {
  status: 'ok' | 'warning' | 'critical'
  checks: FailedCheck[]
}

/** A check shows so many lines and subjects at most. */
const MAX_DETAILS = 10
const MAX_SUBJECTS = 100
/** A line that several nodes report names so many of them. */
const NAMED_NODES = 3

/** Returns the findings of all checks, the most urgent first. */
export function findingsOf(facts: HealthFacts): Finding[] {
  const reported = [[facts.self, { findings: facts.own }] as const, ...facts.reports].flatMap(([from, { findings }]) =>
    // A newer version may report checks that this one does not know.
    findings.filter(({ check }) => Object.hasOwn(CHECKS, check)).map((finding) => ({ ...finding, from })),
  )
  const all = [
    ...metadataFindings(facts),
    ...reported,
    ...nodeFindings(facts),
    ...driveFindings(facts),
    ...dataFindings(facts),
    ...classFindings(facts),
  ]
  return all.toSorted((a, b) => CHECK_NAMES.indexOf(a.check) - CHECK_NAMES.indexOf(b.check))
}

/** @param isAwayForAll whether this node has no database, and the nodes that answer it have none either */
export function verdictOf(findings: readonly Finding[], names: Names, isAwayForAll: boolean): Verdict {
  const checks = [...Map.groupBy(findings, ({ check }) => check)].map(([name, found]): FailedCheck => {
    const { severity, summary, atRisk, next } = kindOf(name)
    const subjects = [...new Set(found.flatMap((finding) => subjectOf(finding, names)))].slice(0, MAX_SUBJECTS)
    const only = subjects.length === 1 ? subjects[0]! : null
    return {
      name,
      severity,
      summary,
      details: detailsOf(found, names),
      subjects,
      atRisk: name === 'database-away' && isAwayForAll ? 'all of S3 is down: requests get 503' : atRisk,
      next:
        only === null ? next : next.replace(only.includes(':/') ? 'HOST:/PATH' : /HOST(?!:)/, () => shellWord(only)),
    }
  })
  const has = (severity: Severity): boolean => checks.some((check) => check.severity === severity)
  return { status: has('critical') ? 'critical' : has('warning') ? 'warning' : 'ok', checks }
}

/** The findings as plain lines with ids, for the field `warnings`. */
export const warningsOf = (findings: readonly Finding[], self: string): string[] =>
  [...Map.groupBy(findings, ({ check }) => check).values()].flatMap((found) =>
    [...Map.groupBy(found, ({ text, path, from }) => (path === undefined ? text : `${from} ${text}`)).values()]
      .slice(0, MAX_DETAILS)
      .map(
        ([first]) => (first!.from === undefined || first!.from === self ? '' : `node ${first!.from}: `) + first!.text,
      ),
  )

/** Whether all objects and their metadata survive the loss of any one drive, node or zone. In doubt, they do not. */
export function survivesLossOf(facts: HealthFacts): { drive: boolean; node: boolean; zone: boolean } {
  const { code, figure, isCurrent, protection, placeable, reachable } = facts
  const risk = sumOfRisks([facts.risk, figure.damage.risk])
  const isKnown = hasDatabase(facts) && isCurrent.figure
  if (!isKnown || refusesWrites(code, true) || risk.unreadable + risk.nextDrive + risk.unprotected > 0)
    return { drive: false, node: false, zone: false }
  // The risks of nodes and zones take some seconds to follow a change of the drives.
  const leastSpare = isCurrent.risk ? Infinity : (figure.leastSpare ?? Infinity)
  const fullestNode = Math.max(
    ...[...Map.groupBy(reachable, ({ nodeId }) => nodeId).values()].map(({ length }) => length),
  )
  const node =
    code!.keeps !== 'drive' &&
    leastSpare >= fullestNode &&
    Object.keys(risk.nodes).length === 0 &&
    Object.values(protection ?? {}).every(({ hostsMayFail }) => hostsMayFail !== 0)
  const hasZones = placeable.some(({ zone }) => zone !== '')
  const keepsZones = code!.keeps === 'zone' && leastSpare === Infinity
  return { drive: true, node, zone: node && Object.keys(risk.zones).length === 0 && (!hasZones || keepsZones) }
}

function subjectOf({ subject, path, from }: Finding, names: Names): string[] {
  if (path !== undefined && from !== undefined) return [`${names.node(from)}:${path}`]
  const id = subject ?? from
  return id === undefined ? [] : [names.node(names.drive(id))]
}

function detailsOf(found: readonly Finding[], names: Names): string[] {
  const named = found.map(({ text, path, from }) =>
    path === undefined || from === undefined
      ? { text: names.inText(text), from }
      : { text: withHost(text, path, names.node(from)), from: undefined },
  )
  const lines = [...Map.groupBy(named, ({ text }) => text)].map(([text, same]) => {
    const hosts = same.flatMap(({ from }) => (from === undefined ? [] : [names.node(from)])).toSorted()
    if (hosts.length === 0) return text
    const more = hosts.length > NAMED_NODES ? ` and ${hosts.length - NAMED_NODES} more` : ''
    return `${hosts.slice(0, NAMED_NODES).join(', ')}${more}: ${text}`
  })
  if (lines.length <= MAX_DETAILS) return lines
  return [...lines.slice(0, MAX_DETAILS - 1), `and ${lines.length - MAX_DETAILS + 1} more`]
}

/** Also in the commands that the text suggests, because they may be run on another host that has the same path. */
const withHost = (text: string, path: string, host: string): string =>
  rewrite(text, {
    sentence: (piece) => piece.replace(`drive ${path}`, () => `drive ${host}:${path}`),
    command: (piece) => piece.replace(` ${shellWord(path)}\``, () => ` ${shellWord(`${host}:${path}`)}\``),
  })
