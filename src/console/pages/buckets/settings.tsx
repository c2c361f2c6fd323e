/** The settings of a bucket. Each card loads and saves its own part. */
import type { VNode } from 'preact'
import { deleteBucket } from '../../api/buckets.ts'
import { session } from '../../api/session.ts'
import { go, href, route } from '../../router.ts'
import { Button } from '../../ui/controls.tsx'
import { confirm } from '../../ui/dialog.tsx'
import { Page } from '../../ui/page.tsx'
import { toast } from '../../ui/toast.tsx'
import { AccessCard } from './settings/access.tsx'
import { CorsCard } from './settings/cors.tsx'
import { LifecycleCard } from './settings/lifecycle.tsx'
import { NotificationsCard } from './settings/notifications.tsx'
import { ProtectionCard } from './settings/protection.tsx'
import { QuotaCard } from './settings/quota.tsx'
import { TagsCard } from './settings/tags.tsx'

export function SettingsPage(): VNode {
  const bucket = route.value.path[1]!
  const remove = (): void =>
    confirm({
      title: `Delete ${bucket}?`,
      text: 'Only an empty bucket can be deleted. Its settings and its policy are deleted too.',
      action: 'Delete bucket',
      run: async () => {
        await deleteBucket(bucket)
        toast(`${bucket} is deleted.`)
        go('/buckets')
      },
    })
  return (
    <Page title={[['Buckets', '/buckets'], [bucket, href('/buckets', bucket)], 'Settings']}>
      <div class="stack narrow cards">
        <AccessCard bucket={bucket} />
        <ProtectionCard bucket={bucket} />
        <LifecycleCard bucket={bucket} />
        <NotificationsCard bucket={bucket} />
        <CorsCard bucket={bucket} />
        {session.value!.operator && <QuotaCard bucket={bucket} />}
        <TagsCard bucket={bucket} />
        <section class="card setting">
          <div class="about">
            <h2>Delete the bucket</h2>
            <p>The bucket must be empty.</p>
          </div>
          <Button kind="danger" icon="trash" onClick={remove}>
            Delete
          </Button>
        </section>
      </div>
    </Page>
  )
}
