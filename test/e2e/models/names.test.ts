/** The hub ignores the case of names, and policies do not. A stranger neither takes a model's name nor blocks it. */
// @set safety
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { tarOf } from '../../support/archives.ts'
import { anvilSays, writeFolder } from '../../support/hub-client.ts'
import { iamClient } from '../../support/iam-client.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { type RawAnswer, type SignedRequest, signedRequest } from '../../support/raw-http.ts'
import type { Credentials } from '../../support/sigv4.ts'

const ARN = 'arn:aws:s3:::hub'
const ALL = { Effect: 'Allow', Action: 's3:*', Resource: '*' }
const WITHHELD = [`${ARN}/models/Acme/*`, `${ARN}/datasets/Acme/*`, `${ARN}/models/-/GPT2/*`]
const STRANGERS = {
  denied: [ALL, { Effect: 'Deny', Action: 's3:PutObject', Resource: WITHHELD }],
  excepted: [{ Effect: 'Allow', Action: 's3:*', NotResource: WITHHELD }],
  neighbour: [{ ...ALL, Resource: [`${ARN}/*/acme/*`, `${ARN}/models/-/gpt2/*`] }],
  creator: [{ ...ALL, Condition: { Null: { 's3:if-none-match': 'false' } } }],
}
const MANIFEST = `${'a'.repeat(40)}.jsonl`

let node: NodeProcess
let token: string
const users: Record<string, Credentials> = {}
const send = (user: string, key: string, more: Partial<SignedRequest> = {}): Promise<RawAnswer> =>
  signedRequest(node.port, users[user]!, { method: 'PUT', path: `/hub/${key}`, ...more })
const write = async (user: string, key: string): Promise<number> =>
  (await send(user, key, { body: Buffer.from('{}'), headers: { 'if-none-match': '*' } })).status
const push = (name: string, ...more: string[]): Promise<{ name: string }> =>
  anvilSays(node, ['models', 'push', 'files', 'anvil://hub', '--name', name, '--json', ...more]).then(JSON.parse)
const served = async (name: string): Promise<string> =>
  (
    await fetch(`${node.endpoint}/-/hf/hub/${name}/resolve/main/file`, {
      headers: { authorization: `Bearer ${token}` },
    })
  ).text()

before(async () => {
  node = await NodeProcess.started({ env: { ANVIL_BOOTSTRAP_BUCKETS: 'hub' } })
  const iam = iamClient(node.endpoint, (users['root'] = node.credentials))
  const owner = [{ ...ALL, Resource: WITHHELD }]
  for (const [UserName, Statement] of Object.entries({ ...STRANGERS, owner })) {
    await iam('CreateUser', { UserName })
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement })
    await iam('PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument })
    const { text } = await iam('CreateAccessKey', { UserName })
    users[UserName] = { accessKeyId: text('AccessKeyId'), secretAccessKey: text('SecretAccessKey') }
  }
  writeFolder(node, 'files', { file: 'genuine' })
  await Promise.all([push('Acme/Model'), push('GPT2'), push('Acme/Data', '--repo-type', 'dataset')])
  token = await anvilSays(node, ['token'])
})
after(() => node?.dispose())

test('no stranger stores another spelling of a name', async () => {
  for (const user of Object.keys(STRANGERS))
    for (const folder of ['models/acme/model', 'models/acme/Model', 'models/-/gpt2', 'datasets/acme/data'])
      for (const key of [`${folder}/refs.json`, `${folder}/${MANIFEST}`])
        assert.equal(await write(user, key), 403, `${user} ${key}`)
  for (const name of ['Acme/Model', 'acme/model', 'ACME/MODEL', 'gpt2', 'datasets/acme/data'])
    assert.equal(await served(name), 'genuine', name)
})

test('neither by a copy, a rename, parts or an archive', async () => {
  const key = 'models/ACME/MODEL/refs.json'
  assert.equal(await write('denied', 'own'), 200)
  const uploadId = /<UploadId>(\w+)</.exec(
    (await send('denied', key, { method: 'POST', query: { uploads: '' } })).text,
  )![1]!
  const { etag } = (await send('denied', key, { query: { uploadId, partNumber: '1' }, body: Buffer.from('{}') }))
    .headers
  const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`
  const answers = [
    await send('denied', key, { headers: { 'x-amz-copy-source': '/hub/own' } }),
    await send('denied', key, { query: { renameObject: '' }, headers: { 'x-amz-rename-source': '/hub/own' } }),
    await send('denied', key, { method: 'POST', query: { uploadId }, body: Buffer.from(parts) }),
    await send('denied', 'a.tar', {
      headers: { 'x-amz-meta-snowball-auto-extract': 'true' },
      body: tarOf([{ name: key, text: '{}' }]),
    }),
  ]
  for (const { text } of answers) assert.match(text, /AccessDenied.*in another case/s)
})

test('a name that is withheld cannot be taken in advance', async () => {
  for (const user of ['denied', 'excepted']) assert.equal(await write(user, 'models/acme/future/refs.json'), 403, user)
  assert.equal(await write('owner', 'models/Acme/Future/refs.json'), 200)
})

test('other keys and free names are written as the policies say', async () => {
  for (const key of ['models/acme/model/notes.json', 'models/acme/refs.json', 'models/other/model/refs.json'])
    assert.equal(await write('denied', key), 200, key)
  assert.equal(await write('neighbour', 'models/acme/own/refs.json'), 200)
})

test("a stranger's files do not attract a push", async () => {
  for (const folder of ['ACME/Model', 'acme/model', 'ACME/New'])
    assert.equal(await write('denied', `models/${folder}/x`), 200)
  for (const name of ['acme/model', 'aCME/model']) assert.equal((await push(name)).name, 'Acme/Model')
  assert.equal((await push('Acme/New')).name, 'Acme/New')
})

test('many spellings hide no model from the check, and neither block its name nor its owner', async () => {
  for (let bits = 0; bits < 32; bits++) {
    const name = 'model'.replace(/./g, (letter, at: number) => ((bits >> at) & 1 ? letter.toUpperCase() : letter))
    assert.equal(await write('denied', `models/ACME/${name}/y`), 200)
  }
  assert.equal(await write('neighbour', 'models/acme/MODEL/refs.json'), 403)
  assert.equal(await served('Acme/Model'), 'genuine')
  assert.equal(await write('owner', `models/Acme/Model/${MANIFEST}`), 200)
})
