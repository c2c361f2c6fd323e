/** The background tasks of the node that serves this page. */
import type { VNode } from 'preact'
import { api, type Background } from '../../api/cluster.ts'
import { Note } from '../../ui/controls.tsx'
import { ago, number } from '../../ui/format.ts'
import { useLoad } from '../../ui/load.ts'
import { Page, Shown } from '../../ui/page.tsx'
import { TABS } from './tabs.ts'

const LOOK_MS = 3000

export function BackgroundPage(): VNode {
  const background = useLoad('background', (signal) => api<Background>('GET', '/node/background', { signal }), {
    everyMs: LOOK_MS,
  })
  return (
    <Page title={['Operations']} tabs={TABS} flush>
      <Shown of={background}>
        {({ tasks, removalPaused }) => (
          <>
            {removalPaused !== '' && (
              <div class="toolbar">
                <Note kind="warn">Nothing is deleted from the drives now: {removalPaused}</Note>
              </div>
            )}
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
                      <span class={`badge ${state === 'running' ? 'good' : state === 'paused' ? 'warn' : ''}`}>
                        {state}
                      </span>
                    </td>
                    <td class="muted wide-only">
                      {now || last}
                      {failures > 0 && lastError !== '' && <p class="bad-text small">{lastError}</p>}
                    </td>
                    <td
                      class="end muted wide-only"
                      title={lastRoundMs === null ? '' : `the last one ${ago(lastRoundMs)}`}
                    >
                      {number(rounds)}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </>
        )}
      </Shown>
    </Page>
  )
}
