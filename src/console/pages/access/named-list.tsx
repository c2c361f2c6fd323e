/** A list of users, groups or roles, and a dialog that creates a new entry. */
import type { ComponentChildren, VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Named } from '../../api/iam.ts'
import { href } from '../../router.ts'
import { Button, Empty } from '../../ui/controls.tsx'
import { exactly, when } from '../../ui/format.ts'
import { Icon, type IconName } from '../../ui/icons.tsx'
import { type Loaded } from '../../ui/load.ts'
import { Page, Shown } from '../../ui/page.tsx'
import { TABS } from './tabs.ts'

interface NamedListProps {
  of: Loaded<Named[]>
  path: string
  icon: IconName
  create: string
  empty: string
  dialog: (close: () => void) => VNode
  more?: (item: Named) => ComponentChildren
}

export function NamedList({ of, path, icon, create, empty, dialog, more }: NamedListProps): VNode {
  const [creating, setCreating] = useState(false)
  const button = (
    <Button kind="primary" icon="plus" onClick={() => setCreating(true)}>
      {create}
    </Button>
  )
  return (
    <Page title={['Access']} tabs={TABS} flush actions={button}>
      <Shown of={of}>
        {(all) =>
          all.length === 0 ? (
            <Empty icon={icon} title={`${create.replace('New ', 'No ')}s yet`} actions={button}>
              {empty}
            </Empty>
          ) : (
            <table class="table">
              <thead>
                <tr>
                  <th scope="col">Name</th>
                  <th scope="col" class="wide-only">
                    Created
                  </th>
                </tr>
              </thead>
              <tbody>
                {all.map((item) => (
                  <tr key={item.arn}>
                    <td>
                      <a class="name" href={href(path, item.name)}>
                        <Icon name={icon} />
                        {item.name}
                        {more?.(item)}
                      </a>
                    </td>
                    <td class="muted wide-only" title={exactly(item.created)}>
                      {when(item.created)}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )
        }
      </Shown>
      {creating && dialog(() => setCreating(false))}
    </Page>
  )
}
