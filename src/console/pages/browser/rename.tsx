import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { ApiError } from '../../api/http.ts'
import { renameObject } from '../../api/s3.ts'
import { TextField } from '../../ui/controls.tsx'
import { Dialog } from '../../ui/dialog.tsx'

export function Rename({
  bucket,
  objectKey: key,
  onClose,
  onDone,
}: {
  bucket: string
  objectKey: string
  onClose: () => void
  onDone: (key: string) => void
}): VNode {
  const folder = key.slice(0, key.lastIndexOf('/') + 1)
  const [name, setName] = useState(key.slice(folder.length))
  return (
    <Dialog
      title="Rename"
      onClose={onClose}
      submit={{
        text: 'Rename',
        disabled: folder + name === key,
        run: async () => {
          try {
            await renameObject(bucket, key, folder + name)
          } catch (error) {
            throw error instanceof ApiError && error.code === 'PreconditionFailed'
              ? new Error('An object with this name exists.')
              : error
          }
          onClose()
          onDone(folder + name)
        },
      }}
    >
      <TextField
        label="New name"
        required
        value={name}
        onInput={setName}
        pattern=".*[^\/]"
        hint="With a slash, such as 2026/beach.jpg, the object moves into a folder."
      />
    </Dialog>
  )
}
