/** The frame around all pages: the navigation and the menu of the account. */
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { session, signOut } from '../api/session.ts'
import { route } from '../router.ts'
import { chooseTheme, theme } from '../theme.ts'
import { Icon, type IconName, Mark } from '../ui/icons.tsx'
import { Menu } from '../ui/menu.tsx'
import { Finder } from './finder.tsx'
import { PasswordDialog } from './password-dialog.tsx'
import { UploadPanel } from './browser/upload-panel.tsx'

const ROOMS: readonly { path: string; name: string; icon: IconName; forOperators?: true }[] = [
  { path: 'overview', name: 'Overview', icon: 'overview', forOperators: true },
  { path: 'buckets', name: 'Buckets', icon: 'bucket' },
  { path: 'access', name: 'Access', icon: 'people' },
  { path: 'operations', name: 'Operations', icon: 'operations', forOperators: true },
]

export function Shell({ children }: { children: ComponentChildren }): VNode {
  const { operator, userName, arn, tenant } = session.value!
  const [finding, setFinding] = useState(false)
  const [changing, setChanging] = useState(false)
  useEffect(() => {
    const open = (event: KeyboardEvent): void => {
      if (event.key !== 'k' || !(event.metaKey || event.ctrlKey)) return
      event.preventDefault()
      setFinding(true)
    }
    addEventListener('keydown', open)
    return () => removeEventListener('keydown', open)
  }, [])
  const name = userName ?? arn.split('/').at(-1)!
  return (
    <div class="shell">
      <aside class="side" aria-label="Anvil">
        <a class="brand" href="/">
          <Mark /> Anvil
        </a>
        <button type="button" class="find" onClick={() => setFinding(true)}>
          <Icon name="search" />
          <span class="grow">Find</span>
          <kbd>{navigator.platform.startsWith('Mac') ? '⌘' : 'Ctrl'} K</kbd>
        </button>
        <nav class="nav" aria-label="Main">
          {ROOMS.filter(({ forOperators }) => operator || forOperators === undefined).map(
            ({ path, name: title, icon }) => (
              <a key={path} href={`/${path}`} aria-current={route.value.path[0] === path ? 'page' : undefined}>
                <Icon name={icon} />
                {title}
              </a>
            ),
          )}
        </nav>
        <span class="grow spacer" />
        <Menu
          label="Your account"
          class="who"
          items={[
            {
              text: 'Same as the system',
              icon: theme.value === 'system' ? 'check' : 'sun',
              run: () => chooseTheme('system'),
            },
            { text: 'Light', icon: theme.value === 'light' ? 'check' : 'sun', run: () => chooseTheme('light') },
            { text: 'Dark', icon: theme.value === 'dark' ? 'check' : 'sun', run: () => chooseTheme('dark') },
            'line',
            userName !== null && { text: 'Change your password', icon: 'key', run: () => setChanging(true) },
            { text: 'Sign out', icon: 'out', run: signOut },
          ]}
        >
          <Icon name="key" />
          <span class="names grow">
            <b class="cut">{name}</b>
            <span class="small cut">{tenant}</span>
          </span>
          <Icon name="more" class="more" />
        </Menu>
      </aside>
      <main class="main">{children}</main>
      <UploadPanel />
      {changing && <PasswordDialog onClose={() => setChanging(false)} />}
      {finding && <Finder onClose={() => setFinding(false)} />}
    </div>
  )
}
