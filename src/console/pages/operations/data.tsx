/** Repair and rebalancing, and the speed limit for both. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { api, type ClusterStatus, clusterState, type Rates, type RebalancingPlan } from '../../api/cluster.ts'
import { messageOf } from '../../api/http.ts'
import { session } from '../../api/session.ts'
import { Button, Field, TextField } from '../../ui/controls.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { bytes, count, duration, percent } from '../../ui/format.ts'
import { Icon } from '../../ui/icons.tsx'
import { useLoad } from '../../ui/load.ts'
import { Page, Shown } from '../../ui/page.tsx'
import { toast } from '../../ui/toast.tsx'
import { Card } from '../buckets/settings/card.tsx'
import { rateAt, stepOf, STEPS } from './rate-steps.ts'
import { TABS } from './tabs.ts'
import { fillText } from '../../../shared/text/fill-range.ts'

const LOOK_MS = 3000

export function DataPage(): VNode {
  const status = useLoad('cluster', clusterState, { everyMs: LOOK_MS })
  return (
    <Page title={['Operations']} tabs={TABS}>
      <Shown of={status}>
        {(state) => (
          <div class="stack narrow cards">
            <Repair state={state} />
            <Rebalancing state={state} reload={status.reload} />
            <RateCard now={state.moveRate} />
          </div>
        )}
      </Shown>
    </Page>
  )
}

interface Move {
  bytesPerSecond: number
  waitsFor: string
}

/** Shows the progress, the speed and the remaining time of a repair or rebalancing. */
function Progress({
  done,
  left,
  move: { bytesPerSecond, waitsFor },
}: {
  done: number
  left: number
  move: Move
}): VNode {
  const part = done / Math.max(1, done + left)
  return (
    <div class="setting">
      <div class="about progress">
        <div class="row">
          <b class="grow">{percent(part)}</b>
          <span class="muted small">
            {bytes(left)} left
            {bytesPerSecond > 0 && ` · ${bytes(bytesPerSecond)}/s · ${duration(left / bytesPerSecond)}`}
          </span>
        </div>
        <div class="bar" role="progressbar" aria-label="Progress" aria-valuenow={Math.round(part * 100)}>
          <i style={{ width: `${part * 100}%` }} />
        </div>
        {waitsFor !== '' && <p>Waiting: {waitsFor}</p>}
      </div>
    </div>
  )
}

function repairText({ objectsBelowFull, groupsUnreadable, repairWaitsFor }: ClusterStatus['redundancy']): string {
  if (objectsBelowFull === 0) return 'All objects are complete. Nothing waits for repair.'
  const reading = groupsUnreadable > 0 ? 'Some of them cannot be read.' : 'All can still be read.'
  const repair = repairWaitsFor === '' ? 'The repair runs by itself.' : `The repair waits for ${repairWaitsFor}.`
  return `${count(objectsBelowFull, 'object is', 'objects are')} below full redundancy. ${reading} ${repair}`
}

export function Repair({ state: { repair, redundancy, nodes } }: { state: ClusterStatus }): VNode {
  const gone = nodes.some(({ drives }) => drives.some(({ state }) => state === 'offline'))
  const repairNow = async (): Promise<void> => {
    const { nodes: hosts, drives } = await api<{ nodes: string[]; drives: string[] }>('POST', '/cluster/repair')
    const away = [hosts.length > 0 && count(hosts.length, 'host'), drives.length > 0 && count(drives.length, 'drive')]
      .filter(Boolean)
      .join(' and ')
    toast(away === '' ? 'Nothing has been away long enough.' : `The data of ${away} is being rebuilt.`)
  }
  return (
    <section class="card" aria-label="Repair">
      <div class="setting">
        <div class="about">
          <h2>Repair</h2>
          <p>{repairText(redundancy)}</p>
        </div>
        {gone && session.value!.mayOperate && <Button onClick={repairNow}>Do not wait for what is away</Button>}
      </div>
      {repair !== null && <Progress done={repair.doneBytes} left={repair.leftBytes} move={repair} />}
    </section>
  )
}

function Rebalancing({ state: { rebalancing }, reload }: { state: ClusterStatus; reload: () => Promise<void> }): VNode {
  const plan = useLoad('rebalancing', (signal) => api<RebalancingPlan>('GET', '/cluster/rebalancing', { signal }))
  const change = (method: 'POST' | 'DELETE') => async (): Promise<void> => {
    await api(method, '/cluster/rebalancing')
    await Promise.all([reload(), plan.reload()])
  }
  return (
    <Card
      title="Balance"
      of={plan}
      about={
        plan.value === undefined
          ? undefined
          : `Objects fill ${fillText(plan.value.fill)} of each drive.${plan.value.movedBytes === 0 ? ' Nothing needs to move.' : ''}`
      }
      actions={
        session.value!.mayOperate &&
        (rebalancing === null ? (
          <Button disabled={plan.value?.movedBytes === 0} onClick={change('POST')}>
            Rebalance
          </Button>
        ) : (
          <Button onClick={change('DELETE')}>Stop</Button>
        ))
      }
    >
      {({ movedBytes, fillAfter }) =>
        rebalancing !== null ? (
          <Progress done={rebalancing.movedBytes} left={Math.max(0, rebalancing.leastBytes)} move={rebalancing} />
        ) : (
          movedBytes > 0 && (
            <div class="setting muted">
              {bytes(movedBytes)} would move. After that, they fill {fillText(fillAfter)}.
            </div>
          )
        )
      }
    </Card>
  )
}

const clock = (minutes: number): string =>
  `${String(Math.floor(minutes / 60)).padStart(2, '0')}:${String(minutes % 60).padStart(2, '0')}`
const minutesOf = (text: string): number => Number(text.slice(0, 2)) * 60 + Number(text.slice(3))
const inWords = (rate: number | null): string => (rate === null ? 'as fast as possible' : `${bytes(rate)}/s`)

function RateSlider({
  rate,
  onInput,
  onChange,
}: {
  rate: number | null
  onInput: (rate: number | null) => void
  onChange?: (rate: number | null) => void
}): VNode {
  return (
    <Field label="Each host writes at most" hint={inWords(rate)}>
      {(names) => (
        <input
          type="range"
          class="slider"
          {...names}
          min={0}
          max={STEPS}
          step={1}
          value={stepOf(rate)}
          aria-valuetext={inWords(rate)}
          onInput={(event) => onInput(rateAt(Number(event.currentTarget.value)))}
          onChange={(event) => onChange?.(rateAt(Number(event.currentTarget.value)))}
        />
      )}
    </Field>
  )
}

function RateCard({ now }: { now: number }): VNode {
  const rates = useLoad('rates', (signal) => api<Rates>('GET', '/cluster/rates', { signal }))
  const [moved, setMoved] = useState<number | null | undefined>(undefined)
  const [adding, setAdding] = useState(false)
  const mayOperate = session.value!.mayOperate
  const save = async (body: object): Promise<void> => {
    await api('PUT', '/cluster/rates', { body })
    await rates.reload()
    setMoved(undefined)
  }
  const remove = async ({ from, to, timezone }: Rates['windows'][number]): Promise<void> => {
    await api(
      'DELETE',
      `/cluster/rates?${new URLSearchParams({ from: String(from), to: String(to), timezone }).toString()}`,
    )
    await rates.reload()
  }
  return (
    <Card
      title="Speed"
      of={rates}
      about={
        'The limit for repair, drains and rebalancing. Requests of clients always go first. ' +
        `Now: ${inWords(now === 0 ? null : now)}.`
      }
      actions={
        mayOperate && (
          <Button icon="plus" onClick={() => setAdding(true)}>
            Add hours
          </Button>
        )
      }
    >
      {({ general, windows }) => (
        <>
          <div class="setting">
            <fieldset class="grow" disabled={!mayOperate}>
              <RateSlider
                rate={moved === undefined ? general : moved}
                onInput={setMoved}
                onChange={(rate) => {
                  save({ rate }).then(
                    () => toast(`The new limit: ${inWords(rate)}.`),
                    (error: unknown) => toast(messageOf(error), 'bad'),
                  )
                }}
              />
            </fieldset>
          </div>
          {windows.map((window) => (
            <div key={`${window.from}-${window.to}`} class="setting">
              <Icon name="restore" />
              <div class="about">
                <b>
                  {clock(window.from)} to {clock(window.to)}
                </b>
                <p>
                  {inWords(window.rate)}, {window.timezone}
                </p>
              </div>
              {mayOperate && (
                <Button
                  kind="plain"
                  icon="close"
                  aria-label={`Remove ${clock(window.from)} to ${clock(window.to)}`}
                  onClick={() => remove(window)}
                />
              )}
            </div>
          ))}
          {adding && (
            <HoursDialog
              onClose={() => setAdding(false)}
              onSave={async (body) => {
                await save(body)
                setAdding(false)
              }}
            />
          )}
        </>
      )}
    </Card>
  )
}

const timeProblem = (time: string): string | null =>
  /^([01]\d|2[0-3]):[0-5]\d$/.test(time) ? null : 'Write a time from 00:00 to 23:59, such as 08:30.'

function HoursDialog({ onClose, onSave }: { onClose: () => void; onSave: (body: object) => Promise<void> }): VNode {
  const [from, setFrom] = useState('08:00')
  const [to, setTo] = useState('18:00')
  const [rate, setRate] = useState<number | null>(rateAt(8))
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions()
  return (
    <Dialog
      title="Another limit for some hours"
      onClose={onClose}
      submit={{
        text: 'Save',
        run: () => onSave({ rate, hours: { from: minutesOf(from), to: minutesOf(to), timezone: timeZone } }),
      }}
    >
      <div class="inputs">
        <TextField label="From" value={from} onInput={setFrom} required problem={timeProblem(from)} />
        <TextField label="Until" value={to} onInput={setTo} required problem={timeProblem(to)} />
      </div>
      <RateSlider rate={rate} onInput={setRate} />
      <p class="small muted">Every day, in the time zone {timeZone}.</p>
    </Dialog>
  )
}
