/** Formats the verdict of the health checks, for both status commands. */
import type { Health__Output } from '../../grpc/generated/anvil/v1/Health.ts'
import type { HealthCheck__Output } from '../../grpc/generated/anvil/v1/HealthCheck.ts'

/** The width of the labels at the beginning of the lines of a status. */
export const LABEL_WIDTH = 12

export const labelled = (label: string, lines: readonly string[]): string[] =>
  lines.map((line, i) => (i === 0 ? label : '').padEnd(LABEL_WIDTH) + line)

export const healthLines = ({ status, checks }: Health__Output): string[] => [
  ...labelled('health', [status === 'ok' ? 'ok' : status.toUpperCase()]),
  ...checks.flatMap(checkLines),
]

/** A notice often stands for months, so it is shorter. */
const checkLines = ({ name, severity, summary, details, atRisk, next }: HealthCheck__Output): string[] =>
  severity === 'notice'
    ? labelled(severity, [`${name}: ${details[0]}`, ...details.slice(1).map((line) => `  ${line}`), `  next: ${next}`])
    : labelled(severity, [
        `${name}: ${summary}`,
        ...[...details, `risk: ${atRisk}`, `next: ${next}`].map((line) => `  ${line}`),
      ])
