/** The repair and the scrubbing of the whole cluster, and the background tasks of the node that serves this page. */
import type { VNode } from 'preact'
import { api, type Background, clusterState, type Scrubbing } from '../../api/cluster.ts'
import { Note } from '../../ui/controls.tsx'
import { ago, number } from '../../ui/format.ts'
import { useLoad } from '../../ui/load.ts'
import { Page } from '../../ui/page.tsx'
import { Card } from '../buckets/settings/card.tsx'
import { Repair } from './data.tsx'
import { ScrubbingCard } from './scrubbing.tsx'
import { TABS } from './tabs.ts'

const LOOK_MS = 3000
/** Each look asks every node. */
const SCRUBBING_LOOK_MS = 10_000

export function BackgroundPage(): VNode {
  const status = useLoad('cluster', clusterState, { everyMs: LOOK_MS })
  const scrubbing = useLoad('scrubbing', (signal) => api<Scrubbing>('GET', '/cluster/scrubbing', { signal }), {
    everyMs: SCRUBBING_LOOK_MS,
  })
  const background = useLoad('background', (signal) => api<Background>('GET', '/node/background', { signal }), {
    everyMs: LOOK_MS,
  })
  const removalPaused = background.value?.removalPaused ?? ''
  return (
    <Page title={['Operations']} tabs={TABS}>
      <div class="stack narrow cards">
        {removalPaused !== '' && <Note kind="warn">Nothing is deleted from the drives now: {removalPaused}</Note>}
        {status.value === undefined ? (
          <Card title="Repair" of={status}>
            {() => null}
          </Card>
        ) : (
          <Repair state={status.value} />
        )}
        <ScrubbingCard of={scrubbing} state={status.value} />
        <Card title="Tasks" about="Of the node that serves this page." of={background}>
          {({ tasks }) => <Tasks tasks={tasks} />}
        </Card>
      </div>
    </Page>
  )
}

function Tasks({ tasks }: Pick<Background, 'tasks'>): VNode {
  return (
    <table class="table">
      <thead>
        <tr>
          <th scope="col">Task</th>
          <th scope="col">State</th>
          <th scope="col" class="wide-only">
            Last result
          </th>
          <th scope="col" class="end wide-only">
            Rounds
          </th>
        </tr>
      </thead>
      <tbody>
        {tasks.map(({ name, state, now, last, lastError, failures, rounds, lastRoundMs }) => (
          <tr key={name}>
            <td>
              <b>{name}</b>
            </td>
            <td>
              <span class={`badge ${state === 'running' ? 'good' : state === 'paused' ? 'warn' : ''}`}>{state}</span>
            </td>
            <td class="muted wide-only">
              {now || last}
              {failures > 0 && lastError !== '' && <p class="bad-text small">{lastError}</p>}
            </td>
            <td class="end muted wide-only" title={lastRoundMs === null ? '' : `the last one ${ago(lastRoundMs)}`}>
              {number(rounds)}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}
