/** The page that lists the region's events, newest first. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { type ClusterEvent, lastEvents, shortened } from '../../api/cluster.ts'
import { Button, Empty } from '../../ui/controls.tsx'
import { exactly } from '../../ui/format.ts'
import { Icon, type IconName } from '../../ui/icons.tsx'
import { useLoad } from '../../ui/load.ts'
import { Page, Shown } from '../../ui/page.tsx'
import { TABS } from './tabs.ts'

const PAGE = 100
const LOOK_MS = 5000

export function EventsPage(): VNode {
  const newest = useLoad('events', (signal) => lastEvents(PAGE, undefined, signal), { everyMs: LOOK_MS })
  const [older, setOlder] = useState<ClusterEvent[]>([])
  const [isAll, setIsAll] = useState(false)
  return (
    <Page title={['Operations']} tabs={TABS}>
      <Shown of={newest}>
        {(recent) => {
          const known = new Set(recent.map(({ id }) => id))
          const all = [...older.filter(({ id }) => !known.has(id)), ...recent].toReversed()
          const more = async (): Promise<void> => {
            const page = await lastEvents(PAGE, all.at(-1)!.id)
            setOlder([...page, ...older])
            setIsAll(page.length < PAGE)
          }
          if (all.length === 0) return <Empty icon="operations" title="Nothing has happened yet" />
          return (
            <>
              <ol class="events">
                {all.map((event, i) => {
                  const day = new Date(event.timeMs).toDateString()
                  return (
                    <li key={event.id}>
                      {day !== (all[i - 1] === undefined ? '' : new Date(all[i - 1]!.timeMs).toDateString()) && (
                        <h2 class="muted small">{day}</h2>
                      )}
                      <div class="event">
                        <time class="muted" title={exactly(event.timeMs)}>
                          {new Date(event.timeMs).toTimeString().slice(0, 8)}
                        </time>
                        <Icon name={iconOf(event.kind)} class={moodOf(event.kind)} />
                        <span title={event.text}>{shortened(event.namedText)}</span>
                      </div>
                    </li>
                  )
                })}
              </ol>
              {!isAll && all.length >= PAGE && <Button onClick={more}>Older events</Button>}
            </>
          )
        }}
      </Shown>
    </Page>
  )
}

const BAD = /dead|failed|hung|offline|full/
const iconOf = (kind: string): IconName =>
  BAD.test(kind)
    ? 'warning'
    : kind.startsWith('drive')
      ? 'drive'
      : /ended|back|online/.test(kind)
        ? 'check'
        : kind.startsWith('node')
          ? 'people'
          : 'operations'
const moodOf = (kind: string): string => (BAD.test(kind) ? 'bad-text' : 'muted')
