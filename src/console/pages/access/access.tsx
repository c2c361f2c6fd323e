/** Users, groups, roles and policies of the tenant. */
import type { VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import { go, route } from '../../router.ts'
import { ChangesPage } from './changes.tsx'
import { CheckPage } from './check.tsx'
import { GroupPage, GroupsPage } from './groups.tsx'
import { PoliciesPage, PolicyPage } from './policies.tsx'
import { RolePage, RolesPage } from './roles.tsx'
import { UserPage, UsersPage } from './users.tsx'

const PAGES: Readonly<Record<string, { all: () => VNode; one?: (props: { name: string }) => VNode }>> = {
  users: { all: UsersPage, one: UserPage },
  groups: { all: GroupsPage, one: GroupPage },
  roles: { all: RolesPage, one: RolePage },
  policies: { all: PoliciesPage, one: PolicyPage },
  check: { all: CheckPage },
  changes: { all: ChangesPage },
}

export function AccessPage(): VNode | null {
  const {
    path: [, room = '', name],
  } = route.value
  const page = PAGES[room]
  useEffect(() => {
    if (page === undefined) go('/access/users', { replace: true })
  }, [page])
  if (page === undefined) return null
  const { all: All, one: One } = page
  return name !== undefined && One !== undefined ? <One key={`${room}/${name}`} name={name} /> : <All key={room} />
}
