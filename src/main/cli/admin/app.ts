/** The `anvil admin app` commands. */
import type { Command } from 'commander'
import {
  type AppReference,
  createApp,
  deleteApp,
  dropOldSecret,
  findApp,
  listApps,
  otherActiveKeys,
  rotateSecret,
  setAppDisabled,
  setRateLimit,
} from '../../admin/apps.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import { requireName, tenantId } from '../../admin/tenants.ts'
import { withDirectory } from './databases.ts'
import { addAppOptions } from './app-options.ts'
import { printCredentials, printLine, printRows } from '../output.ts'
import { readCount, readSize } from '../../../shared/quota.ts'

export function addAppCommands(admin: Command): void {
  const app = admin.command('app').description('apps: the credentials that clients sign with')
  app
    .command('create')
    .description('create an app; it may do nothing until `anvil admin policy grant`')
    .requiredOption('--name <name>')
    .option('--tenant <name>', 'tenant that it belongs to', 'default')
    .option('--root', 'it may do everything in its tenant, and manage its users with the IAM API')
    .option('--json', 'print JSON')
    .action(async ({ name, tenant, root, json }: { name: string; tenant: string; root?: boolean; json?: boolean }) => {
      const made = await withDirectory(async (client, keyring) =>
        createApp(client, keyring, {
          tenantId: await tenantId(client, tenant),
          name: requireName(name),
          root: root === true,
        }),
      )
      printCredentials(made, { json })
    })
  app
    .command('list')
    .description('show all apps, and how many secrets and grants each has')
    .option('--tenant <name>', 'only of this tenant')
    .option('--json', 'print JSON')
    .action(async ({ tenant, json }: { tenant?: string; json?: boolean }) => {
      const rows = await withDirectory((client) => listApps(client, tenant ?? null))
      printRows(rows, ['clientId', 'tenant', 'name', 'disabled', 'secrets', 'grants', 'createdAt', 'state'], { json })
    })
  addAppOptions(app.command('rotate-secret'))
    .description('give the app a second secret; both work until `drop-old-secret`')
    .option('--json', 'print JSON')
    .action(async ({ json, ...which }: AppReference & { json?: boolean }) => {
      const made = await withDirectory(async (client, keyring) =>
        rotateSecret(client, keyring, await findApp(client, which)),
      )
      printCredentials(made, { json })
    })
  addAppOptions(app.command('set-rate-limit'))
    .description('limit how fast an access key may use each node; requests beyond the limit get the error 503 SlowDown')
    .option('--requests <number>', 'requests per second', readCount)
    .option('--bytes <size>', 'bytes per second, received and sent together, such as 50MB', readSize)
    .option('--none', 'remove the limit')
    .action(
      async ({
        requests,
        bytes,
        none = false,
        ...which
      }: AppReference & { requests?: number; bytes?: number; none?: boolean }) => {
        if (none === (requests !== undefined || bytes !== undefined) || requests === 0 || bytes === 0)
          throw new AdminError('give --requests, --bytes or both, each above 0, or give --none')
        const name = await changeApp(which, (client, id) => setRateLimit(client, id, { requests, bytes }))
        printLine(`the limit of app ${name} is set`)
      },
    )
  const change = (
    name: string,
    description: string,
    done: string,
    work: Parameters<typeof changeApp>[1],
    options?: Parameters<typeof findApp>[2],
  ): void => {
    addAppOptions(app.command(name))
      .description(description)
      .action(async (which: AppReference) => printLine(`app ${await changeApp(which, work, options)} ${done}`))
  }
  change('drop-old-secret', 'end a rotation: only the newest secret works from now on', 'has one secret', dropOldSecret)
  change('disable', 'refuse its requests and its password, until `enable`', 'disabled', async (client, id) => {
    await setAppDisabled(client, id, true)
    for (const other of await otherActiveKeys(client, id)) {
      printLine(`its user has another key, which still works: ${other}`)
    }
  })
  change('enable', 'accept its requests again', 'enabled', (client, id) => setAppDisabled(client, id, false))
  change(
    'delete',
    'delete the app with its grants, policies and keys; buckets belong to the tenant and stay',
    'deleted',
    deleteApp,
    { anyKey: true },
  )
}

const changeApp = (
  which: AppReference,
  work: (client: Parameters<typeof findApp>[0], clientId: string) => Promise<void>,
  options?: Parameters<typeof findApp>[2],
): Promise<string> =>
  withDirectory(async (client) => {
    const clientId = await findApp(client, which, options)
    await work(client, clientId)
    return clientId
  })
