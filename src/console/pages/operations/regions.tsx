import type { VNode } from 'preact'
import { api, type Region } from '../../api/cluster.ts'
import { number, when } from '../../ui/format.ts'
import { useLoad } from '../../ui/load.ts'
import { Page, Shown } from '../../ui/page.tsx'
import { TABS } from './tabs.ts'

export function RegionsPage(): VNode {
  const regions = useLoad('regions', (signal) => api<Region[]>('GET', '/regions', { signal }))
  return (
    <Page title={['Operations']} tabs={TABS} flush>
      <Shown of={regions}>
        {(all) => (
          <table class="table">
            <thead>
              <tr>
                <th scope="col">Region</th>
                <th scope="col">Address for clients</th>
                <th scope="col" class="end">
                  Buckets
                </th>
                <th scope="col" class="wide-only created">
                  Since
                </th>
              </tr>
            </thead>
            <tbody>
              {all.map(({ name, endpoint, buckets, createdMs }) => (
                <tr key={name}>
                  <td>
                    <b>{name}</b>
                  </td>
                  <td class="muted">{endpoint || '–'}</td>
                  <td class="end muted">{number(buckets)}</td>
                  <td class="muted wide-only created">{when(createdMs)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Shown>
    </Page>
  )
}
