/** What the drives of the region hold. */
import { Fragment, type VNode } from 'preact'
import { formatBytes } from '../../../shared/amounts.ts'
import { classText, kindSpace, kindText } from '../../../shared/text/class-space.ts'
import { missingNodesText, spaceParts, spaceSummary } from '../../../shared/text/space-parts.ts'
import { type ClusterStatus, shortened } from '../../api/cluster.ts'

export function SpaceCard({ state: { space, nodes } }: { state: ClusterStatus }): VNode | null {
  if (space === null || space === undefined) return null
  const parts = spaceParts(space, Date.now())
  const used = parts.reduce((sum, { bytes }) => sum + bytes, 0)
  const missing = space.missingNodes.map(shortened)
  const kinds = kindSpace(nodes)
  const details = [
    ...(kinds.length < 2 ? [] : kinds.map((one) => [one.kind.toUpperCase(), kindText(one)])),
    ...space.classes.map((one) => [one.name, classText(one)]),
  ]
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
        {details.length > 0 && (
          <dl class="facts">
            {details.map(([name, text]) => (
              <Fragment key={name}>
                <dt>{name}</dt>
                <dd>{text}</dd>
              </Fragment>
            ))}
          </dl>
        )}
        {missing.length > 0 && <p class="muted small">These figures are {missingNodesText(missing)}</p>}
      </div>
    </section>
  )
}
