/** How far scrubbing is in the whole cluster, and when its last full pass ended. */
import type { VNode } from 'preact'
import { type ClusterStatus, type Scrubbing, shortened } from '../../api/cluster.ts'
import { ago, bytes, count, duration, exactly, percent } from '../../ui/format.ts'
import type { Loaded } from '../../ui/load.ts'
import { Card } from '../buckets/settings/card.tsx'
import { lastFullPassMs, scrubbedShare } from './scrub-summary.ts'

export function ScrubbingCard({ of, state }: { of: Loaded<Scrubbing>; state: ClusterStatus | undefined }): VNode {
  const period = of.value === undefined ? '' : `, once in ${duration(of.value.periodMs / 1000)}`
  return (
    <Card title="Scrubbing" about={`Each drive reads and verifies all its bytes${period}.`} of={of}>
      {(scrubbing) => (
        <>
          {scrubbing.drives.length > 0 && <Summary drives={scrubbing.drives} />}
          <Uncounted scrubbing={scrubbing} state={state} />
          {scrubbing.drives.length > 0 && <Drives drives={scrubbing.drives} />}
        </>
      )}
    </Card>
  )
}

function Summary({ drives }: Pick<Scrubbing, 'drives'>): VNode {
  const share = scrubbedShare(drives)
  const endedMs = lastFullPassMs(drives)
  const without = drives.filter(({ lastPassEndedMs }) => lastPassEndedMs === null).length
  return (
    <div class="setting">
      <div class="about progress">
        <div class="row">
          <b class="grow">{share === 1 ? 'Done until the next pass' : `${percent(share)} of this pass`}</b>
          <span class="muted small">
            {bytes(drives.reduce((sum, drive) => sum + drive.bytes, 0))} on {count(drives.length, 'drive')}
          </span>
        </div>
        <div class="bar" role="progressbar" aria-label="Scrubbed" aria-valuenow={Math.round(share * 100)}>
          <i style={{ width: `${share * 100}%` }} />
        </div>
        <p>
          {endedMs === null
            ? `No full pass is known yet for ${count(without, 'drive')}.`
            : `The last full pass ended ${ago(endedMs)} (${exactly(endedMs)}).`}
        </p>
      </div>
    </div>
  )
}

/** Says which drives the figures leave out. */
function Uncounted({ scrubbing, state }: { scrubbing: Scrubbing; state: ClusterStatus | undefined }): VNode | null {
  const counted = new Set(scrubbing.drives.map(({ driveId }) => driveId))
  const others = (state?.nodes ?? [])
    .flatMap(({ drives }) => drives)
    .filter((drive) => drive.state !== 'lost' && drive.drain?.empty !== true && !counted.has(drive.id))
  if (others.length === 0 && scrubbing.silentNodes.length === 0) return null
  return (
    <div class="setting">
      <div class="about">
        {others.length > 0 && <b class="bad-text">{count(others.length, 'drive is', 'drives are')} not counted</b>}
        {scrubbing.silentNodes.map(({ nodeId, host, problem }) => (
          <p key={nodeId}>
            {host} does not answer: {shortened(problem)}.
          </p>
        ))}
      </div>
    </div>
  )
}

function Drives({ drives }: Pick<Scrubbing, 'drives'>): VNode {
  return (
    <details class="scrubbed-drives">
      <summary>Each drive</summary>
      <table class="table">
        <thead>
          <tr>
            <th scope="col">Drive</th>
            <th scope="col">This pass</th>
            <th scope="col">Last full pass</th>
          </tr>
        </thead>
        <tbody>
          {drives.map((drive) => (
            <tr key={drive.driveId}>
              <td>{`${drive.host}:${drive.path}`}</td>
              <td>{drive.scrubbedBytes === null ? 'done' : percent(scrubbedShare([drive]))}</td>
              <td>{drive.lastPassEndedMs === null ? 'none known' : ago(drive.lastPassEndedMs)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </details>
  )
}
