import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { api } from '../../api/cluster.ts'
import { messageOf } from '../../api/http.ts'
import { Copyable, Note, Segments } from '../../ui/controls.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { exactly } from '../../ui/format.ts'

const DURATIONS = [
  ['3600', '1 hour'],
  ['86400', '1 day'],
  ['604800', '7 days'],
] as const

interface Link {
  url: string
  endsMs: number
}

export function ShareDialog({
  bucket,
  objectKey,
  onClose,
}: {
  bucket: string
  objectKey: string
  onClose: () => void
}): VNode {
  const [seconds, setSeconds] = useState<(typeof DURATIONS)[number][0]>('86400')
  const [link, setLink] = useState<Link | null>(null)
  const [error, setError] = useState('')
  useEffect(() => {
    const abort = new AbortController()
    setError('')
    api<Link>('POST', '/share', {
      body: { bucket, key: objectKey, seconds: Number(seconds) },
      signal: abort.signal,
    }).then(setLink, (problem: unknown) => {
      if (!abort.signal.aborted) setError(messageOf(problem))
    })
    return () => abort.abort()
  }, [bucket, objectKey, seconds])
  return (
    <Dialog title={`Share ${objectKey.split('/').at(-1)!}`} onClose={onClose}>
      <p class="muted">Anybody with this link can download the object until the link expires.</p>
      <Segments label="The link works for" value={seconds} options={DURATIONS} onChange={setSeconds} />
      {error !== '' ? (
        <Note kind="bad">{error}</Note>
      ) : (
        link !== null && (
          <>
            <Copyable long text={link.url} label="Link" />
            <p class="small muted">The link expires on {exactly(link.endsMs)}.</p>
          </>
        )
      )}
    </Dialog>
  )
}
