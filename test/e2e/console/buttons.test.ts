/**
 * Presses the buttons that walkthrough.test.ts leaves out, in a browser of 400 px; menus are used with the keyboard. S3,
 * IAM and the node's API show the effects. axe checks each dialog, wide and narrow, light and dark.
 */
// @set safety
import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { after, before, test } from 'node:test'
import {
  CreateBucketCommand,
  PutBucketEncryptionCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3'
import { parquetWriteBuffer } from 'hyparquet-writer'
import type { Browser, Page } from 'playwright-core'
import { bytes as sizeText } from '../../../src/console/ui/format.ts'
import type { clusterStatus } from '../../../src/main/api/routes/cluster.ts'
import type { TypeOf } from '../../../src/main/api/routes/schema.ts'
import { accessibilityFaults, drop, getAs, launch, recordVideo, signIn, withoutBrowser } from '../../support/browser.ts'
import { ConsoleClient } from '../../support/console/console-client.ts'
import { iamClient, type IamClient } from '../../support/iam-client.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { until } from '../../support/until.ts'
import { consoleActions, preparedConsole, readS3, WIDE } from './user-actions.ts'
import { runNow, status, whileAwake } from '../../support/status.ts'
import { bytesOf } from '../../../src/shared/file-systems.ts'

const options = { skip: withoutBrowser }
const MIB = 1024 * 1024

let node: NodeProcess
let browser: Browser
let page: Page
let iam: IamClient
/** Asks the node's API without the browser. */
let root: ConsoleClient

before(async () => {
  if (withoutBrowser !== false) return
  // With this code, a drive that was emptied stays empty until the data is balanced.
  ;[node, browser] = await Promise.all([
    NodeProcess.started({
      drives: 4,
      env: { ANVIL_HOST_NAME: 'vm1', ANVIL_ERASURE_CODE: '1+2', ANVIL_NOTIFY_TARGETS: 'orders=http://127.0.0.1:9' },
    }),
    launch(),
  ])
  iam = iamClient(node.endpoint, node.credentials)
  root = new ConsoleClient(node)
  await root.signIn()
  page = await preparedConsole(node, browser, iam)
})
after(async () => {
  await browser?.close()
  await node?.dispose()
})

const { click, card, choose, look, complete } = consoleActions(() => page)

const read = (at: string, part?: string): Promise<string> => readS3(node, at, part)

test('drives are emptied and used again', options, async () => {
  const [first, second] = node.drives as [string, string]
  const cluster = async (): Promise<TypeOf<typeof clusterStatus>> => {
    await runNow(node)
    return root.get('/cluster')
  }
  const leaving = async (): Promise<string[]> =>
    (await cluster()).nodes[0]!.drives.filter(({ drain }) => drain != null)
      .map((drive) => drive.path)
      .sort()
  await page.goto('/operations/hosts')
  await choose(`Actions for ${first}`, 'Empty it')
  await complete(`Empty ${first}?`, {}, 'Empty it')
  await until('the first drive is emptied', async () => (await leaving()).join() === first)
  await choose(`Actions for ${second}`, 'Empty it')
  await complete(`Empty ${second}?`, {}, 'Empty it')
  await complete('Data would be less protected', {}, 'Empty it anyway')
  await until('the second drive is emptied', async () => (await leaving()).join() === [first, second].join())

  await page.reload() // shows the new state at once
  // No other drives can take the data of the whole host, so there is nothing to force.
  await choose('Actions for vm1', 'Empty all drives')
  const dialog = await look('Empty vm1?')
  await click('Empty it', dialog)
  await dialog.getByRole('alert').getByText('at least two other drives must take new data').waitFor()
  await click('Cancel', dialog)

  await choose(`Actions for ${second}`, 'Use it again')
  await until('the second drive is used again', async () => (await cluster()).redundancy.code === '1+2')
  await Promise.all(
    Array.from({ length: 30 }, (_, i) =>
      node.s3().send(new PutObjectCommand({ Bucket: 'files', Key: `data/${i}`, Body: Buffer.alloc(300_000, i) })),
    ),
  )
  await choose(`Actions for ${first}`, 'Use it again')
  await until('the first drive is used again', async () => (await leaving()).length === 0)
})

test('operators limit the speed, and even out the drives', options, async () => {
  await page.goto('/operations/data')
  await page.getByRole('slider', { name: 'Each host writes at most' }).press('Home')
  await page.getByText('The new limit: 1.0 MiB/s.').waitFor()
  await click('Add hours')
  await complete('Another limit for some hours', { From: '22:00', Until: '06:00' }, 'Save')
  assert.partialDeepStrictEqual(await root.get('/cluster/rates'), {
    general: MIB,
    windows: [{ from: 1320, to: 360, rate: 100 * MIB }],
  })
  await click('Remove 22:00 to 06:00')
  await until(
    'the hours are removed',
    async () => (await root.get<{ windows: object[] }>('/cluster/rates')).windows.length === 0,
  )

  await until(
    'the node knows that the drives are not equally full',
    async () => (await root.get<{ movedBytes: number }>('/cluster/rebalancing')).movedBytes > 0,
  )
  await page.reload()
  await click('Rebalance')
  await click('Stop')
  await page.getByRole('button', { name: 'Rebalance' }).waitFor()
  const events = await root.get<{ kind: string }[]>('/cluster/events?limit=1000')
  assert.deepEqual(
    events.map(({ kind }) => kind).filter((kind) => kind.startsWith('rebalancing')),
    ['rebalancing-begun', 'rebalancing-cancelled'],
  )
})

test('the whole region is checked', options, async () => {
  await page.goto('/operations/check')
  await click('Check now')
  await complete('Check the region', { 'Read every byte': true }, 'Begin')
  await whileAwake([node], page.getByText('No problems found').waitFor())
  assert.partialDeepStrictEqual(await root.get('/cluster/check'), { ended: true, repairs: true, deep: true, found: 0 })
})

test('each setting of a bucket is changed, and the bucket is deleted', options, async () => {
  await node.s3().send(
    new PutBucketEncryptionCommand({
      Bucket: 'box',
      ServerSideEncryptionConfiguration: {
        Rules: [
          {
            ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' },
            BlockedEncryptionTypes: { EncryptionType: ['SSE-C'] },
          },
        ],
      },
    }),
  )
  await page.goto('/buckets/box/settings')
  await card('Protection')
    .getByRole('switch', { name: /^Keep versions/ })
    .check()
  await click('Change', card('Protection'))
  await complete('Encryption', { 'New objects': 'are encrypted with keys of Anvil' }, 'Save')
  assert.match(await read('/box', 'encryption'), /<SSEAlgorithm>AES256<.*<EncryptionType>SSE-C</)
  await click('Turn on')
  await complete(
    'Object Lock',
    { 'New objects': 'are locked; some people may bypass it', Days: '3' },
    'Turn on for good',
  )
  assert.match(await read('/box', 'object-lock'), /<Mode>GOVERNANCE<\/Mode><Days>3</)
  assert.match(await read('/box', 'versioning'), /<Status>Enabled</)

  await click('Add a rule')
  await complete('New lifecycle rule', { 'Names that begin with': 'logs/', Objects: '30' }, 'Add')
  const rule = await read('/box', 'lifecycle')
  assert.match(rule, /<Prefix>logs\/<.*<Expiration><Days>30</)
  await choose(`Actions for the rule ${/<ID>(.*?)</.exec(rule)![1]!}`, 'Remove')
  await until('the rule is removed', async () => /NoSuchLifecycleConfiguration/.test(await read('/box', 'lifecycle')))

  await click('Add', card('Notifications'))
  await complete(
    'New notification',
    { Target: 'orders', 'When objects are': 'created', 'Names end with': '.jpg' },
    'Add',
  )
  assert.match(await read('/box', 'notification'), /:orders<.*<Event>s3:ObjectCreated:\*<.*<Value>\.jpg</)
  await choose('Actions for orders', 'Remove')
  await until('the notification is removed', async () => !/orders/.test(await read('/box', 'notification')))

  await click('Add', card('CORS'))
  await complete(
    'New CORS rule',
    { Origins: 'https://a.example https://b.example', 'These origins may also write': true },
    'Add',
  )
  assert.match(await read('/box', 'cors'), /<AllowedMethod>PUT<.*<AllowedOrigin>https:\/\/b\.example</)

  await click('Set a limit')
  await complete('Quota of the bucket', { 'Size in GiB': '1.5' }, 'Save')
  assert.deepEqual(await root.get('/buckets/box/quota'), { bytes: 1.5 * 2 ** 30, objects: null })

  await click('Edit', card('Tags'))
  await page.getByLabel('Name 1').fill('team')
  await page.getByLabel('Value 1').fill('blue')
  await click('Save', card('Tags'))
  await card('Tags').getByText('team: blue').waitFor()
  assert.match(await read('/box', 'tagging'), /<Key>team<\/Key><Value>blue</)

  await click('Policy', card('Access'))
  await page.getByLabel('Policy', { exact: true }).fill('{"Version": ')
  await page.getByText('This is not valid JSON').waitFor()
  assert.ok(await page.getByRole('button', { name: 'Save' }).isDisabled())
  await click('Cancel')
  await click('Policy', card('Access'))
  await complete('Policy of box', {}, 'Save')
  assert.match(await read('/box', 'policy'), /000000000001/)
  await choose('Actions for account 000000000001', 'Edit as JSON')
  await complete('Policy of box', { Policy: '' }, 'Remove the policy')
  assert.match(await read('/box', 'policy'), /NoSuchBucketPolicy/)
  const isBlocked = async (): Promise<boolean> =>
    /<BlockPublicPolicy>true</.test(await read('/box', 'publicAccessBlock'))
  const was = await isBlocked()
  await card('Access')
    .getByRole('switch', { name: /^Never public/ })
    .click()
  await until('the switch has changed the bucket', async () => (await isBlocked()) !== was)

  await click('Delete')
  await complete('Delete box?', {}, 'Delete bucket')
  await page.getByRole('heading', { name: 'Buckets' }).waitFor()
  assert.match(await read('/box'), /NoSuchBucket/)
})

test('the console asks before a lifecycle rule deletes what is there, and says how much', options, async () => {
  const Bucket = 'aging'
  await node.s3().send(new CreateBucketCommand({ Bucket }))
  await node.s3().send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }))
  for (const Key of ['logs/old', 'logs/a', 'logs/a', 'logs/b', 'other']) {
    await node.s3().send(new PutObjectCommand({ Bucket, Key, Body: 'x' }))
  }
  await node.sql(`UPDATE objects SET modified_ms = modified_ms - 40 * 86400000::int8 WHERE key = 'logs/old'`)
  await page.goto('/buckets/aging/settings')
  await click('Add a rule')
  const form = page.getByRole('dialog', { name: 'New lifecycle rule' })
  await form.getByLabel('Objects', { exact: true }).fill('30')
  await click('Add', form)
  const question = await look('Delete what is in the bucket?')
  assert.match(await question.innerText(), /deletes 4 objects: 1 at once, and 3 when/)
  await click('Cancel', question)
  assert.match(await read('/aging', 'lifecycle'), /NoSuchLifecycleConfiguration/)

  // The form still has what was typed.
  await form.getByLabel('Names that begin with').fill('logs/')
  await form.getByLabel('Old versions').fill('7')
  await click('Add', form)
  await question.getByText('deletes 3 objects and 1 old version: 1 at once, and 3 when').waitFor()
  await click('Add the rule', question)
  await form.waitFor({ state: 'detached' })
  assert.match(await read('/aging', 'lifecycle'), /<Prefix>logs\/<.*<Expiration><Days>30</)
})

test('groups, policies, roles and keys are made, changed and deleted', options, async () => {
  const policy = (Action: string, more: object = {}): string =>
    JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, ...more }] })
  const missing = (action: string, parameters: Record<string, string>): Promise<void> =>
    assert.rejects(iam(action, parameters), { name: 'NoSuchEntity' })

  await page.goto('/access/groups')
  await click('New group')
  await complete('New group', { Name: 'editors' }, 'Create')
  await choose('Add a user', 'anna')
  await card('Users').getByRole('link', { name: 'anna' }).waitFor()
  assert.deepEqual((await iam('GetGroup', { GroupName: 'editors' })).all('UserName'), ['anna'])
  await click('Add a policy')
  await complete('Add a policy to editors', { Policy: 'AmazonS3ReadOnlyAccess' }, 'Add')
  assert.deepEqual((await iam('ListAttachedGroupPolicies', { GroupName: 'editors' })).all('PolicyName'), [
    'AmazonS3ReadOnlyAccess',
  ])
  await click('Add a policy')
  await click('New policy')
  await complete('Add a policy to editors', { Name: 'own' }, 'Add')
  await choose('Actions for own', 'Edit')
  await complete('own', { Policy: policy('s3:PutObject', { Resource: '*' }) }, 'Save')
  assert.match(
    decodeURIComponent(
      (await iam('GetGroupPolicy', { GroupName: 'editors', PolicyName: 'own' })).text('PolicyDocument'),
    ),
    /s3:PutObject/,
  )
  await choose('Actions for own', 'Remove')
  await complete('Remove own?', {}, 'Remove')
  await missing('GetGroupPolicy', { GroupName: 'editors', PolicyName: 'own' })
  await click('Delete')
  await complete('Delete editors?', {}, 'Delete group')
  await missing('GetGroup', { GroupName: 'editors' })

  await page.goto('/access/policies')
  await click('New policy')
  await complete('New policy', { Name: 'writers' }, 'Create')
  await page.getByLabel('Policy', { exact: true }).fill(policy('s3:PutObject', { Resource: '*' }))
  await click('Save')
  await page.getByText('The policy is saved.').waitFor()
  const PolicyArn = 'arn:aws:iam::000000000001:policy/writers'
  assert.equal((await iam('GetPolicy', { PolicyArn })).text('DefaultVersionId'), 'v2')
  await click('Delete')
  await complete('Delete writers?', {}, 'Delete policy')
  await missing('GetPolicy', { PolicyArn })

  await page.goto('/access/roles')
  await click('New role')
  await complete('New role', { Name: 'nightly' }, 'Create')
  await click('Edit')
  await complete(
    'Who may take on nightly',
    { Policy: policy('sts:AssumeRole', { Principal: { AWS: 'arn:aws:iam::000000000001:user/anna' } }) },
    'Save',
  )
  assert.match(
    decodeURIComponent((await iam('GetRole', { RoleName: 'nightly' })).text('AssumeRolePolicyDocument')),
    /user\/anna/,
  )
  await click('Delete')
  await complete('Delete nightly?', {}, 'Delete role')
  await missing('GetRole', { RoleName: 'nightly' })

  await page.goto('/access/users/anna')
  await click('New key')
  await complete('Key of anna', {}, 'Done')
  const keys = (): ReturnType<IamClient> => iam('ListAccessKeys', { UserName: 'anna' })
  const id = (await keys()).text('AccessKeyId')
  await choose(`Actions for ${id}`, 'Turn off')
  await until('the key is off', async () => (await keys()).text('Status') === 'Inactive')
  await choose(`Actions for ${id}`, 'Delete')
  await complete('Delete this key?', {}, 'Delete key')
  assert.deepEqual((await keys()).all('AccessKeyId'), [])
  await click('Delete')
  await complete('Delete anna?', {}, 'Delete user')
  await missing('GetUser', { UserName: 'anna' })
})

test('an upload is paused, goes on, and is cancelled with its parts', options, async () => {
  const file = path.join(node.dir, 'film.bin')
  fs.writeFileSync(file, '')
  fs.truncateSync(file, 33 * MIB)
  await page.goto('/buckets/files')
  await page.getByRole('row', { name: /data/ }).waitFor()
  // The second part gets no answer.
  const part = /partNumber=2/
  await page.route(part, () => {})
  const [request] = await Promise.all([page.waitForRequest(part), drop(page.locator('.drop-zone'), [file])])
  await Promise.all([page.waitForEvent('requestfailed', (failed) => failed === request), click('Pause film.bin')])
  await page.getByText('Uploads paused').waitFor()
  await Promise.all([page.waitForRequest(part), click('Continue film.bin')])
  assert.match(await read('/files', 'uploads'), /<Key>film\.bin</)
  await click('Cancel film.bin')
  await until('the node has deleted the parts', async () => !/film/.test(await read('/files', 'uploads')))
  await page.unroute(part)
})

test('an upload replaces an object only if the user agrees', options, async () => {
  const file = path.join(node.dir, 'list.txt')
  for (const [content, answer, stored] of [
    ['one', '', 'one'],
    ['two', 'Skip', 'one'],
    ['three', 'Replace', 'three'],
  ] as const) {
    fs.writeFileSync(file, content)
    await drop(page.locator('.drop-zone'), [file])
    if (answer !== '') await click(answer)
    await until(`the object is ${stored}`, async () => (await read('/files/list.txt')) === stored)
  }
})

test('an old version is restored, and another one is deleted', options, async () => {
  for (const Body of ['the first text', 'another text !'])
    await node.s3().send(new PutObjectCommand({ Bucket: 'files', Key: 'notes.txt', Body }))
  await page.goto('/buckets/files?object=notes.txt')
  const preview = page.getByLabel('Beginning of the text')
  await preview.filter({ hasText: 'another text !' }).waitFor()
  const older = page.locator('.versions li').nth(1).getByRole('button')
  await choose(older, 'Restore')
  await preview.filter({ hasText: 'the first text' }).waitFor()
  assert.equal(await read('/files/notes.txt'), 'the first text')
  await until('there are three versions', async () => (await page.locator('.versions li').count()) === 3)
  await choose(older, 'Delete')
  await complete('Delete this version?', {}, 'Delete version')
  await until('there are two versions', async () => (await page.locator('.versions li').count()) === 2)
  assert.equal((await read('/files', 'versions')).match(/<Key>notes\.txt</g)?.length, 2)
})

test('videos and data files have a preview', options, async () => {
  const header = Buffer.from(JSON.stringify({ weight: { dtype: 'BF16', shape: [2, 3], data_offsets: [0, 12] } }))
  const length = Buffer.alloc(8)
  length.writeBigUInt64LE(BigInt(header.length))
  const files = {
    'film.webm': await recordVideo(page.context()),
    'cities.parquet': Buffer.from(
      parquetWriteBuffer({ columnData: [{ name: 'city', data: ['Berlin', 'Oslo'], type: 'STRING' }] }),
    ),
    'model.safetensors': Buffer.concat([length, header, Buffer.alloc(12)]),
  }
  for (const [Key, Body] of Object.entries(files))
    await node.s3().send(new PutObjectCommand({ Bucket: 'files', Key, Body }))
  // The browser asks for ranges of a video, and not for the whole file.
  await Promise.all([
    page.waitForResponse((answer) => answer.url().includes('film.webm?') && answer.status() === 206),
    page.goto('/buckets/files?object=film.webm'),
  ])
  await until('the video is shown', () =>
    page.locator('video').evaluate((video) => (video as unknown as { videoWidth: number }).videoWidth > 0),
  )
  await page.goto('/buckets/files?object=cities.parquet')
  await page.getByRole('rowheader', { name: 'city' }).waitFor()
  await page.goto('/buckets/files?object=model.safetensors')
  await page.getByText('1 tensor, 6 parameters').waitFor()
})

test('axe finds no fault in the dialogs that other tests use', options, async () => {
  const dialogs: readonly (readonly [address: string, button: string, title: string])[] = [
    ['/buckets', 'New bucket', 'New bucket'],
    ['/buckets/files', 'New folder', 'New folder'],
    ['/buckets/files', 'Find by tag', 'Find objects by a tag'],
    ['/buckets/files?object=notes.txt', 'Share', 'Share notes.txt'],
    ['/buckets/files?object=notes.txt', 'Delete notes.txt', 'Delete notes.txt?'],
    ['/buckets/files/settings', 'Give access', 'Give access'],
    ['/access/users', 'New user', 'New user'],
    ['/access/users/first', 'Set a password', 'Password of first'],
  ]
  for (const [address, button, title] of dialogs) {
    await page.setViewportSize(WIDE)
    await page.goto(address)
    await click(button)
    await look(title)
  }
  await page.keyboard.press('Escape')
  await page.keyboard.press('Control+k')
  await look('Find')
  await page.keyboard.press('Escape')
})

test('people change their own password, choose the colors and sign out', options, async () => {
  await iam('CreateLoginProfile', { UserName: 'first', Password: 'a first password' })
  const account = page.getByRole('button', { name: /default$/ })
  await choose(account, 'Change your password')
  await complete(
    'Change your password',
    { 'Old password': 'a first password', 'New password': 'a better password' },
    'Change',
  )
  const elsewhere = new ConsoleClient(node)
  assert.equal(
    (await elsewhere.api('POST', '/session', { account: 'default', userName: 'first', password: 'a better password' }))
      .status,
    204,
  )

  const colors = (): Promise<string> => page.evaluate(`getComputedStyle(document.documentElement).colorScheme`)
  await choose(account, 'Dark')
  await page.reload()
  await account.waitFor()
  assert.equal(await colors(), 'dark')
  await choose(account, 'Same as the system')
  assert.equal(await colors(), 'light dark')

  await choose(account, 'Sign out')
  await page.getByLabel('Secret key').waitFor()
  assert.deepEqual(await accessibilityFaults(page), [])
  assert.equal((await getAs(page, '/api/v1/session')).status(), 401)
})

test(
  'drives that are away show in the redundancy; one that is needed is given up only after a warning, and used again',
  options,
  async () => {
    const away = node.drives.slice(1)
    await signIn(page, node.credentials)
    await page.goto('/overview')
    await card('Health checks').getByText('are on one file system').waitFor()
    const total = `of ${sizeText(bytesOf(fs.statfsSync(node.dir)).totalBytes)}`
    await card('State').getByText(total).waitFor()
    for (const drive of away) fs.renameSync(drive, `${drive}.out`)
    await card('State').getByRole('heading', { name: 'Objects cannot be read now' }).waitFor()
    await card('Redundancy')
      .getByText(/\d+ objects below full/)
      .waitFor()
    await page.goto('/operations/data')
    await card('Repair').getByText('Some of them cannot be read. The repair waits for ').waitFor()

    await page.goto('/operations/hosts')
    await choose(`Actions for ${away[0]}`, 'It is gone for good')
    await complete('Is this drive gone for good?', {}, 'Give it up')
    await complete('This drive is still needed', {}, 'Give it up anyway')
    // The node makes a new drive at the mount point. The old disk is then mounted over it.
    await until('the path has a new drive', async () => (await status(node)).drives[1]!.state === 'online')
    const lost = page.getByRole('row', { name: /\blost\b/ })
    await choose(lost.getByRole('button', { name: /^Actions for / }), 'Use it again')
    fs.renameSync(away[0]!, `${away[0]}.new`)
    for (const drive of away) fs.renameSync(`${drive}.out`, drive)
    await page.goto('/overview')
    await card('Redundancy').getByText('full', { exact: true }).waitFor()
  },
)
