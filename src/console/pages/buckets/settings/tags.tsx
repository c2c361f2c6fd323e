import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { configuration, deleteConfiguration, putConfiguration } from '../../../api/buckets.ts'
import { tagsOf, taggingXml } from '../../../api/s3.ts'
import { Button } from '../../../ui/controls.tsx'
import { useLoad } from '../../../ui/load.ts'
import { Pairs } from '../../../ui/pairs.tsx'
import { Card } from './card.tsx'

export function TagsCard({ bucket }: { bucket: string }): VNode {
  const tags = useLoad(`tagging ${bucket}`, async (signal) => {
    const found = await configuration(bucket, 'tagging', signal)
    return found === null ? [] : tagsOf(found)
  })
  const [editing, setEditing] = useState(false)
  const save = async (pairs: [string, string][]): Promise<void> => {
    if (pairs.length === 0) await deleteConfiguration(bucket, 'tagging')
    else await putConfiguration(bucket, 'tagging', taggingXml(pairs))
    tags.put(pairs)
    setEditing(false)
  }
  return (
    <Card
      title="Tags"
      of={tags}
      about="Names and values that describe the bucket for you or for other programs."
      actions={!editing && <Button onClick={() => setEditing(true)}>Edit</Button>}
    >
      {(pairs) =>
        editing ? (
          <div class="setting">
            <div class="grow">
              <Pairs pairs={pairs} onSave={save} onCancel={() => setEditing(false)} />
            </div>
          </div>
        ) : (
          pairs.length > 0 && (
            <div class="setting wrap">
              {pairs.map(([name, value]) => (
                <span key={name} class="badge">
                  {name}
                  {value !== '' && `: ${value}`}
                </span>
              ))}
            </div>
          )
        )
      }
    </Card>
  )
}
