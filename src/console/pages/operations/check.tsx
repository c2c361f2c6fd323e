/** Starts a check of all data, and shows its results. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { api, type Check } from '../../api/cluster.ts'
import { session } from '../../api/session.ts'
import { Button, Check as CheckBox, Empty, Note, TextField } from '../../ui/controls.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { count, duration, number, percent } from '../../ui/format.ts'
import { useLoad } from '../../ui/load.ts'
import { Page, Shown } from '../../ui/page.tsx'
import { TABS } from './tabs.ts'

const LOOK_MS = 2000

export function CheckPage(): VNode {
  const last = useLoad('check', (signal) => api<Check | null>('GET', '/cluster/check', { signal }), {
    everyMs: LOOK_MS,
  })
  const [asking, setAsking] = useState(false)
  const runs = last.value != null && !last.value.ended
  const stop = async (): Promise<void> => {
    await api('DELETE', '/cluster/check')
    await last.reload()
  }
  const begin =
    session.value!.mayOperate &&
    (runs ? (
      <Button onClick={stop}>Stop</Button>
    ) : (
      <Button kind="primary" onClick={() => setAsking(true)}>
        Check now
      </Button>
    ))
  return (
    <Page title={['Operations']} tabs={TABS} actions={begin}>
      <Shown of={last}>
        {(check) =>
          check === null ? (
            <Empty icon="search" title="No check yet" actions={begin}>
              Every node reads its own drives again and again, and repairs what is damaged. A check also compares the
              drives with the database.
            </Empty>
          ) : (
            <Result check={check} />
          )
        }
      </Shown>
      {asking && (
        <BeginDialog
          onClose={() => setAsking(false)}
          onDone={async () => {
            setAsking(false)
            await last.reload()
          }}
        />
      )}
    </Page>
  )
}

function Result({
  check: { ended, cancelled, repairs, deep, elapsedMs, done, whole, found, leftovers, findings },
}: {
  check: Check
}): VNode {
  const part = done / Math.max(1, whole)
  const problems = found - leftovers
  const isDoubted = findings.some(({ kind }) => kind === 'doubted-database')
  return (
    <div class="stack narrow">
      <section class="card" aria-label="Last check">
        <div class="setting">
          <div class="about progress">
            <h2>
              {!ended
                ? 'The check is running'
                : cancelled
                  ? 'The check was stopped before its end'
                  : problems === 0
                    ? 'No problems found'
                    : `${count(problems, 'problem')} found`}
            </h2>
            <p>
              {number(done)} {deep ? 'shards and rows were read' : 'shards and rows were compared'} in{' '}
              {duration(elapsedMs / 1000)}
              {repairs && ', with repairs'}.
            </p>
            {leftovers > 0 && !isDoubted && (
              <p>
                Also found: {count(leftovers, 'leftover shard')}. No object needs leftovers, and the nodes remove them.
              </p>
            )}
            {!ended && (
              <div class="bar" role="progressbar" aria-label="Progress" aria-valuenow={Math.round(part * 100)}>
                <i style={{ width: percent(Math.min(1, part)) }} />
              </div>
            )}
          </div>
        </div>
      </section>
      {findings
        .filter(({ leftover }) => !leftover)
        .map(({ kind, bucket, key, versions, text }, i) => (
          <Note key={i} kind="warn">
            <b>{bucket === null ? kind : `${bucket}/${key ?? ''}`}</b> {text}
            {versions.some(({ versionId, current }, at) => versionId !== 'null' || !current || at > 0) &&
              versions.map((one) => (
                <p key={`${one.versionId} ${one.key}`} class="small">
                  {one.key}, version <code>{one.versionId}</code>
                  {one.current && ' (current)'}
                </p>
              ))}
          </Note>
        ))}
    </div>
  )
}

function BeginDialog({ onClose, onDone }: { onClose: () => void; onDone: () => Promise<void> }): VNode {
  const [repairs, setRepairs] = useState(true)
  const [deep, setDeep] = useState(false)
  const [bucket, setBucket] = useState('')
  return (
    <Dialog
      title="Check the region"
      onClose={onClose}
      submit={{
        text: 'Begin',
        run: async () => {
          await api('POST', '/cluster/check', { body: { repairs, deep, ...(bucket === '' ? {} : { bucket }) } })
          await onDone()
        },
      }}
    >
      <CheckBox label="Repair what is found" checked={repairs} onChange={setRepairs} />
      <CheckBox
        label="Read every byte"
        hint="The check then takes as long as reading all drives once."
        checked={deep}
        onChange={setDeep}
      />
      <TextField label="Bucket" value={bucket} onInput={setBucket} placeholder="all" />
    </Dialog>
  )
}
