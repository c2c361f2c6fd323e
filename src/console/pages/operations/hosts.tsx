import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { ApiError } from '../../api/http.ts'
import {
  api,
  type ClusterNode,
  clusterState,
  type Drive,
  driveHealth,
  nodeHealth,
  nodeName,
  nodeState,
} from '../../api/cluster.ts'
import { spaceOf } from '../../../shared/file-systems.ts'
import { session } from '../../api/session.ts'
import { confirm } from '../../ui/dialog.tsx'
import { Icon } from '../../ui/icons.tsx'
import { ago, bytes, count, duration, percent } from '../../ui/format.ts'
import { useLoad } from '../../ui/load.ts'
import { Menu } from '../../ui/menu.tsx'
import { Page, Shown } from '../../ui/page.tsx'
import { TABS } from './tabs.ts'

const LOOK_MS = 5000
/** With at most this many hosts, every host starts expanded and shows its drives. */
const FEW = 3

/** Ranks a host by its problems: 2 if the node is in a bad state, 1 if a drive is not healthy, otherwise 0. */
const urgency = (node: ClusterNode): number =>
  nodeHealth(node) === 'bad' ? 2 : node.drives.some((drive) => driveHealth(drive) !== 'good') ? 1 : 0
const byUrgency = (a: ClusterNode, b: ClusterNode): number => urgency(b) - urgency(a) || a.zone.localeCompare(b.zone)

export function HostsPage(): VNode {
  const status = useLoad('cluster', clusterState, { everyMs: LOOK_MS })
  return (
    <Page title={['Operations']} tabs={TABS}>
      <Shown of={status}>
        {({ nodes }) => (
          <div class="stack cards">
            {[...nodes].sort(byUrgency).map((node) => (
              <Host key={node.id} node={node} opens={nodes.length <= FEW || urgency(node) > 0} reload={status.reload} />
            ))}
          </div>
        )}
      </Shown>
    </Page>
  )
}

interface Question {
  title: string
  text: string
  action: string
  /** The title of a second confirmation. It appears if the node refuses the action, and asks whether to force it. */
  cost: string
  run(force: boolean): Promise<unknown>
}

function ask({ cost, run, ...question }: Question, reload: () => Promise<void>): void {
  confirm({
    ...question,
    run: async () => {
      try {
        await run(false).then(reload)
      } catch (error) {
        if (!(error instanceof ApiError) || error.code !== 'NeedsForce') throw error
        setTimeout(() =>
          confirm({
            title: cost,
            text: error.message,
            action: `${question.action} anyway`,
            run: () => run(true).then(reload),
          }),
        )
      }
    },
  })
}

const askToDrain = (what: string, path: string, reload: () => Promise<void>): void =>
  ask(
    {
      title: `Empty ${what}?`,
      text: 'It gets no new data, and its data moves to other drives. All data stays readable.',
      action: 'Empty it',
      cost: 'Data would be less protected',
      run: (force) => api('PUT', `${path}/drain`, { body: { force } }),
    },
    reload,
  )

function Host({ node, opens, reload }: { node: ClusterNode; opens: boolean; reload: () => Promise<void> }): VNode {
  const [isOpen, setIsOpen] = useState(opens)
  const space = spaceOf([node])
  const { id, zone, version, state, changedMs, drives, problem } = node
  const path = `/cluster/nodes/${id}`
  const drains = drives.length > 0 && drives.every(({ drain }) => drain != null)
  const remove = (): void =>
    ask(
      {
        title: `Remove ${nodeName(node)} for good?`,
        text: 'Its drives count as lost, and their data is rebuilt on other hosts. The node cannot join any more.',
        action: 'Remove',
        cost: 'This host is still needed',
        run: (force) => api('DELETE', `${path}?force=${force}`),
      },
      reload,
    )
  return (
    <section class="card" aria-label={nodeName(node)}>
      <div class="setting">
        <span class={`status ${nodeHealth(node)}`} />
        <div class="about">
          <h2>
            <button type="button" class="unfold" aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
              {nodeName(node)}
              <Icon name="down" size={12} class={isOpen ? 'up' : ''} />
            </button>
          </h2>
          <p class="cut" title={id}>
            {[
              zone !== '' && `zone ${zone}`,
              `version ${version}`,
              nodeState(node) === state
                ? changedMs > 0 && `${state} since ${ago(changedMs).replace(' ago', '')}`
                : nodeState(node),
              `…${id.slice(-8)}`,
            ]
              .filter(Boolean)
              .join(' · ')}
          </p>
          {problem !== '' && <p class="bad-text">{problem}</p>}
        </div>
        {!isOpen && (
          <span class="muted small wide-only">
            {count(drives.length, 'drive')}, {percent(space.used / Math.max(1, space.total))} of {bytes(space.total)} in
            use
          </span>
        )}
        {session.value!.mayOperate && (
          <Menu
            label={`Actions for ${nodeName(node)}`}
            items={[
              drains
                ? { text: 'Use it again', icon: 'restore', run: () => api('DELETE', `${path}/drain`).then(reload) }
                : { text: 'Empty all drives', icon: 'out', run: () => askToDrain(nodeName(node), path, reload) },
              state !== 'alive' && { text: 'Remove for good', icon: 'trash', danger: true, run: remove },
            ]}
          />
        )}
      </div>
      {isOpen && (
        <div class="scroll-x">
          <table class="table host-drives">
            <thead>
              <tr>
                <th scope="col">Drive</th>
                <th scope="col">State</th>
                <th scope="col">In use</th>
                <th>
                  <span class="hidden-text">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {drives.map((drive) => (
                <DriveRow key={drive.id} drive={drive} reload={reload} />
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  )
}

function DriveRow({ drive, reload }: { drive: Drive; reload: () => Promise<void> }): VNode {
  const { id, path, state, totalBytes, freeBytes, drain } = drive
  const used = freeBytes < 0 ? null : 1 - freeBytes / Math.max(1, totalBytes)
  const health = driveHealth(drive)
  const address = `/cluster/drives/${id}`
  const replace = (): void =>
    ask(
      {
        title: 'Is this drive gone for good?',
        text: `The data of ${path || id} is rebuilt on other drives. An empty folder in its place becomes a new drive.`,
        action: 'Give it up',
        cost: 'This drive is still needed',
        run: (force) => api('POST', `${address}/replace?force=${force}`),
      },
      reload,
    )
  return (
    <tr>
      <td>
        <span title={id}>{path || id}</span>
      </td>
      <td>
        <span class={`badge ${health === 'off' ? '' : health}`}>
          {drain == null ? state : drain.empty ? 'empty' : 'being emptied'}
        </span>
        {drain != null && !drain.empty && (
          <span class="small muted drain">
            {percent(1 - drain.leftBytes / Math.max(1, drain.totalBytes))}
            {drain.bytesPerSecond > 0 && `, ${duration(drain.leftBytes / drain.bytesPerSecond)} left`}
            {drain.waitsFor !== '' && `, waits: ${drain.waitsFor}`}
          </span>
        )}
      </td>
      <td>
        {used === null ? (
          '–'
        ) : (
          <div class="in-use">
            <div class={`bar ${used > 0.95 ? 'bad' : used > 0.85 ? 'warn' : ''}`}>
              <i style={{ width: `${used * 100}%` }} />
            </div>
            <span class="small muted">
              {percent(used)} of {bytes(totalBytes)}
            </span>
          </div>
        )}
      </td>
      <td class="actions">
        {session.value!.mayOperate && (
          <Menu
            label={`Actions for ${path || id}`}
            items={
              state === 'lost'
                ? [
                    {
                      text: 'Use it again',
                      icon: 'restore',
                      run: () => api('DELETE', `${address}/replace`).then(reload),
                    },
                  ]
                : [
                    drain == null
                      ? { text: 'Empty it', icon: 'out', run: () => askToDrain(path || id, address, reload) }
                      : {
                          text: 'Use it again',
                          icon: 'restore',
                          run: () => api('DELETE', `${address}/drain`).then(reload),
                        },
                    health === 'bad' && { text: 'It is gone for good', icon: 'trash', danger: true, run: replace },
                  ]
            }
          />
        )}
      </td>
    </tr>
  )
}
