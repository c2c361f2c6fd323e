/** What the drives of the region hold. */
import type { VNode } from 'preact'
import { formatBytes } from '../../../shared/amounts.ts'
import { missingNodesText, spaceParts, spaceSummary } from '../../../shared/text/space-parts.ts'
import { type ClusterStatus, shortened } from '../../api/cluster.ts'

export function SpaceCard({ state: { space } }: { state: ClusterStatus }): VNode | null {
  if (space === null || space === undefined) return null
  const parts = spaceParts(space, Date.now())
  const used = parts.reduce((sum, { bytes }) => sum + bytes, 0)
  const missing = space.missingNodes.map(shortened)
  return (
    <section class="card" aria-label="Space">
      <div class="card-head">
        <h2>Space</h2>
      </div>
      <div class="card-body stack">
        <p class="space-summary">{spaceSummary(space)}.</p>
        <dl class="space-parts">
          {parts.map(({ name, bytes }) => (
            <div key={name}>
              <dt class="muted">{name}</dt>
              <dd>
                <b>{formatBytes(bytes)}</b>
                <div class="bar" aria-hidden="true">
                  <i style={{ width: `${(bytes / used) * 100}%` }} />
                </div>
              </dd>
            </div>
          ))}
        </dl>
        {missing.length > 0 && <p class="muted small">These figures are {missingNodesText(missing)}</p>}
      </div>
    </section>
  )
}
