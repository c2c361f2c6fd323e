/** The pages for operators: hosts and drives, background work, and events. */
import type { VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import { go, route } from '../../router.ts'
import { BackgroundPage } from './background.tsx'
import { CheckPage } from './check.tsx'
import { DataPage } from './data.tsx'
import { EventsPage } from './events.tsx'
import { HostsPage } from './hosts.tsx'
import { RegionsPage } from './regions.tsx'

const PAGES: Readonly<Record<string, () => VNode>> = {
  hosts: HostsPage,
  data: DataPage,
  check: CheckPage,
  events: EventsPage,
  background: BackgroundPage,
  regions: RegionsPage,
}

export function OperationsPage(): VNode | null {
  const Part = PAGES[route.value.path[1] ?? '']
  useEffect(() => {
    if (Part === undefined) go('/operations/hosts', { replace: true })
  }, [Part])
  return Part === undefined ? null : <Part />
}
