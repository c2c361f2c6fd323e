/** The quota of a bucket. Only operators can set it. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { api, type BucketQuota } from '../../../api/cluster.ts'
import { Button, TextField } from '../../../ui/controls.tsx'
import { Dialog } from '../../../ui/dialog.tsx'
import { bytes as inBytes, count } from '../../../ui/format.ts'
import { useLoad } from '../../../ui/load.ts'
import { Card } from './card.tsx'

const GIB = 2 ** 30

export function QuotaCard({ bucket }: { bucket: string }): VNode {
  const path = `/buckets/${encodeURIComponent(bucket)}/quota`
  const quota = useLoad(`quota ${bucket}`, (signal) => api<BucketQuota>('GET', path, { signal }))
  const [editing, setEditing] = useState(false)
  const { bytes, objects } = quota.value ?? { bytes: null, objects: null }
  const limits = [bytes !== null && inBytes(bytes), objects !== null && count(objects, 'object')].filter(
    (limit) => limit !== false,
  )
  return (
    <Card
      title="Quota"
      of={quota}
      about={limits.length === 0 ? 'This bucket has no limit.' : `At most ${limits.join(' and ')}.`}
      actions={<Button onClick={() => setEditing(true)}>{limits.length === 0 ? 'Set a limit' : 'Change'}</Button>}
    >
      {(now) =>
        editing && (
          <QuotaDialog
            now={now}
            onClose={() => setEditing(false)}
            onSave={async (body) => {
              await api('PUT', path, { body })
              quota.put(body)
              setEditing(false)
            }}
          />
        )
      }
    </Card>
  )
}

const bytesOf = (gibibytes: string): number => Math.round(Number(gibibytes) * GIB)

function limitProblem(limit: number): string | null {
  if (limit <= 0) return 'A limit must be more than 0. For no limit, leave the field empty.'
  if (limit > Number.MAX_SAFE_INTEGER) return 'This is too large. For no limit, leave the field empty.'
  return Number.isInteger(limit) ? null : 'This must be a whole number.'
}

function QuotaDialog({
  now,
  onClose,
  onSave,
}: {
  now: BucketQuota
  onClose: () => void
  onSave: (quota: BucketQuota) => Promise<void>
}): VNode {
  const [gibibytes, setGibibytes] = useState(now.bytes === null ? '' : String(now.bytes / GIB))
  const [objects, setObjects] = useState(now.objects === null ? '' : String(now.objects))
  return (
    <Dialog
      title="Quota of the bucket"
      onClose={onClose}
      submit={{
        text: 'Save',
        run: () =>
          onSave({
            bytes: gibibytes === '' ? null : bytesOf(gibibytes),
            objects: objects === '' ? null : Number(objects),
          }),
      }}
    >
      <div class="inputs">
        <TextField
          label="Size in GiB"
          type="number"
          problem={limitProblem(bytesOf(gibibytes))}
          step="any"
          value={gibibytes}
          onInput={setGibibytes}
          placeholder="no limit"
        />
        <TextField
          label="Objects"
          type="number"
          step="any"
          problem={limitProblem(Number(objects))}
          value={objects}
          onInput={setObjects}
          placeholder="no limit"
        />
      </div>
      <p class="small muted">Old versions and unfinished uploads count too. Reads and deletes always work.</p>
    </Dialog>
  )
}
