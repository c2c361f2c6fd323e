/** An area that takes dropped files and folders. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { messageOf } from '../../api/http.ts'
import { type Chosen, droppedFiles } from '../../transfer/dropped.ts'
import { Icon } from '../../ui/icons.tsx'
import { toast } from '../../ui/toast.tsx'

export function DropZone({
  onFiles,
  where,
  children,
}: {
  onFiles: (files: readonly Chosen[]) => void
  where: string
  children: preact.ComponentChildren
}): VNode {
  const [over, setOver] = useState(0)
  const hasFiles = (event: DragEvent): boolean => event.dataTransfer?.types.includes('Files') === true
  return (
    <div
      class="drop-zone"
      onDragEnter={(event) => hasFiles(event) && setOver((depth) => depth + 1)}
      onDragLeave={(event) => hasFiles(event) && setOver((depth) => depth - 1)}
      onDragOver={(event) => hasFiles(event) && event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault()
        setOver(0)
        droppedFiles(event.dataTransfer!).then(onFiles, (error: unknown) => toast(messageOf(error), 'bad'))
      }}
    >
      {children}
      {over > 0 && (
        <div class="drop-here">
          <Icon name="upload" size={28} />
          <b>Drop to upload to {where}</b>
        </div>
      )}
    </div>
  )
}
