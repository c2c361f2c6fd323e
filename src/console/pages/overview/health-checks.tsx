/** The health checks that fail, each with what is at risk and what to do. */
import type { VNode } from 'preact'
import { type HealthCheck, shortened } from '../../api/cluster.ts'
import { Icon } from '../../ui/icons.tsx'
import { InviteButton } from './invitation.tsx'
import { splitCommands } from '../../../shared/text/command.ts'

const BADGES: Readonly<Record<string, string>> = { critical: 'bad', warning: 'warn' }

export function HealthChecks({ checks }: { checks: readonly HealthCheck[] }): VNode | null {
  if (checks.length === 0) return null
  return (
    <section class="card" aria-label="Health checks">
      {checks.map(({ name, severity, summary, details, atRisk, next }) => (
        <div key={name} class={`setting health-check is-${severity}`}>
          <Icon name={severity === 'notice' ? 'info' : 'warning'} />
          <div class="about">
            <div>
              <b>{summary}</b> <span class={`badge ${BADGES[severity] ?? ''}`}>{name}</span>
            </div>
            {details.map((line) => (
              <p key={line} class="found">
                {withCode(shortened(line))}
              </p>
            ))}
            <p>
              At risk: {atRisk}. Next: {withCode(next)}.
            </p>
          </div>
          {name === 'single-host' && <InviteButton />}
        </div>
      ))}
    </section>
  )
}

/** Shows what stands between backticks as code. */
const withCode = (text: string): (VNode | string)[] =>
  splitCommands(text).map((part, i) => (i % 2 === 0 ? part : <code key={i}>{part.slice(1, -1)}</code>))
