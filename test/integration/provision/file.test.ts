/** Reading a provisioning file: its forms, its schema, and the mistakes that need no database. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { readProvisionFile } from '../../../src/main/provision/file.ts'
import type { ProvisionError } from '../../../src/main/provision/mistakes.ts'
import { assertMistake, folder, meaningOf, read, saved, yamlOf } from './files.ts'

const example = yamlOf('docs/operate/provision.md')
const inTenant = (text: string): string => `tenants:\n  default:\n${text.replaceAll(/^/gm, '    ')}`
const inBucket = (text: string): string => inTenant(`buckets:\n  photos:\n${text.replaceAll(/^/gm, '    ')}`)
const withKey = (key: string): string => inTenant(`users:\n  ada:\n    keys:\n      - ${key} # here`)
const GOOD_RULE = '{ Status: Enabled, Filter: {}, Expiration: { Days: 1 } }'
const withRule = (rule: string): string => inBucket(`lifecycle:\n  Rules:\n    - ${GOOD_RULE}\n    - ${rule} # here`)
saved('\n', 'empty.secret')
saved('secret-of-'.repeat(13), 'long.secret')
saved('secret-of-one\nsecret-of-two\n', 'two.secret')

test('YAML and JSON mean the same, also as Windows saves them', async () => {
  const meaning = meaningOf(await read(example))
  const json = JSON.stringify({ $schema: 'provision.schema.json', ...(parse(example) as object) }, null, '\t')
  for (const text of [example, json]) {
    const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`
    for (const content of [text, windows, Buffer.from(windows, 'utf16le')])
      assert.deepEqual(meaningOf(await read(content)), meaning)
  }
})

test('a key may come from variables, and from files that Windows has saved', async () => {
  saved(Buffer.from('\ufeffsecret-of-windows\r\n', 'utf16le'), 'windows.secret')
  const { tenants } = await read(withKey('{ id: { env: SHORT }, secret: { file: windows.secret } }'))
  assert.deepEqual(tenants[0]!.value.users![0]!.value.keys![0]!.value, {
    accessKey: 'secret',
    secretKey: 'secret-of-windows',
  })
})

test('names and prefixes that look like numbers keep their digits, and aliases work', async () => {
  const rules = '{ Rules: [{ Status: Enabled, Prefix: 1.10, Expiration: { Days: 1 } }] }'
  const { tenants } = await read(inTenant(`buckets:\n  007: &same { lifecycle: ${rules} }\n  1e3: *same`))
  assert.deepEqual(
    tenants[0]!.value.buckets!.map(({ name, value }) => [name, value.lifecycle!.value[0]!.filter.prefix]),
    [
      ['007', '1.10'],
      ['1e3', '1.10'],
    ],
  )
})

const MISTAKES: [text: string, reason: RegExp][] = [
  ['# here', /the file is empty/],
  ['secret-of-a-wrong-file # here', /must be a map/],
  ['tenants:\n\tdefault: # here', /wrong YAML or JSON: Tabs/],
  ['tenants: {}\n--- # here\ntenants: {}', /second document/],
  ['tenants: !Ref other # here', /Unresolved tag/],
  ['tenants: &all { a: *all } # here', /nested too deeply/],
  [`tenants: ${'['.repeat(20_000)} # here`, /wrong YAML or JSON/],
  ['tenants: {}\nbuckets: {} # here', /buckets: unknown key/],
  ['tenants: {}\nconstructor: {} # here', /unknown key/],
  ['tenants:\n  a/b: # here', /not a name/],
  ['tenants:\n  "a\\0": # here', /control character/],
  ['{\n"tenants": {},\n"tenants": {} # here\n}', /already in line 2/],
  [inTenant('buckets:\n  123:\n  "123": # here'), /already in line 4/],
  [inTenant('buckets: [photos] # here'), /must be a map/],
  [inTenant('buckets:\n  Photos: # here'), /S3 does not allow this name/],
  [inTenant('users:\n  ada lovelace: # here'), /IAM does not allow this name/],
  [inTenant('users:\n  ada:\n    groups: readers # here'), /must be a list/],
  [inTenant('policies:\n  mine: { Statement: { Effect: Maybe } } # here'), /Effect must be Allow or Deny/],
  [inTenant('policies:\n  mine:\n    Version: 17.10.2012 # here\n    Statement: [{}]'), /valid version/],
  ['tenants:\n  a: { buckets: { same: } }\n  b: { buckets: { same: } } # here', /bucket is already in line 2/],
  [inBucket('versions: Enabled # here'), /photos\.versions: unknown key\. Known here: versioning/],
  [inBucket('versioning: true # here'), /must be Enabled or Suspended/],
  [inBucket('public: no # here'), /must be true or false/],
  [inBucket('quota: 10GB # here'), /must be a map\. Known keys: size, objects/],
  [inBucket('cors: [{ AllowedOrigins: [a] }] # here'), /must be a map\. Known keys: CORSRules/],
  [inBucket('policy: { Statement: { Resource: [home/${aws:username}/*] } } # here'), /between flow .* in quotes/],
  [inBucket('quota: { size: lots } # here'), /500GB/],
  [inBucket('objectLock: true\nversioning: Suspended # here'), /must be Enabled/],
  [
    inBucket(
      'objectLock:\n  ObjectLockEnabled: Enabled\n  Rule: { DefaultRetention: { Mode: COMPLIANCE, Days: 0 } } # here',
    ),
    /positive/,
  ],
  [inBucket('cors:\n  CORSRules:\n    - { AllowedOrigins: [a], AllowedMethods: [PATCH] } # here'), /PATCH/],
  [inBucket('cors: { CORSRules: [] } # here'), /1 to 100 rules/],
  [inBucket('policy:\n  Statement:\n    - Principal: * # here'), /in quotes/],
  [
    inBucket(
      'policy:\n  Statement:\n' +
        '    - { Effect: Allow, Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::photos/*" }\n' +
        '    - { Effect: Allow, Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::other/*" } # here',
    ),
    /not in this bucket/,
  ],
  [withRule('{ Status: Enabled, Filter: {}, Expiration: { Days: 0 } }'), /positive integer/],
  [
    withRule('{ Status: Enabled, Filter: {}, Transitions: [{ Days: 1 }] }'),
    /Transition\/StorageClass must be one of STANDARD_IA/,
  ],
  // Each of these three would otherwise be a rule that deletes every object.
  [withRule('{ Status: Enabled, Filter: logs/, Expiration: { Days: 1 } }'), /must be a map/],
  [withRule('{ Status: Enabled, Filter: { Prefix: }, Expiration: { Days: 1 } }'), /has no value/],
  [withRule('{ Status: Enabled, Filter: { prefix: logs/ }, Expiration: { Days: 1 } }'), /unknown key/],
  [withKey('{ id: ada }'), /lacks the key secret/],
  [withKey('{ id: ada, secret: secret-of-ada }'), /holds no secret/],
  [withKey('{ id: ada, secret: { env: WEBSITE_SECRET, file: backup.secret } }'), /env: VARIABLE/],
  [withKey('{ id: ada, secret: { env: MISSING } }'), /MISSING is not set/],
  [withKey('{ id: ada, secret: { env: toString } }'), /is not set/],
  [withKey('{ id: ada, secret: { env: SHORT } }'), /8 to 128 characters/],
  [withKey('{ id: ada, secret: { file: long.secret } }'), /8 to 128 characters/],
  // Compose and envsubst replace `${NAME}` with the secret itself.
  [withKey('{ id: ada, secret: { env: secret-of-ada } }'), /name of a variable/],
  [withKey('{ id: ada, secret: { env: $WEBSITE_SECRET } }'), /without \$/],
  [withKey('{ id: ada, secret: { env: f3a9c2d17b } }'), /secret: the variable is not set/],
  [withKey('{ id: ada, secret: { file: missing.secret } }'), /missing\.secret: .*no such file/],
  [withKey('{ id: ada, secret: { file: empty.secret } }'), /is empty/],
  [withKey('{ id: ada, secret: { file: two.secret } }'), /one line/],
  [withKey('{ id: a/b, secret: { env: WEBSITE_SECRET } }'), /3 to 128 letters/],
  [
    withKey('{ id: ada, secret: { env: OTHER_SECRET } }\n      - { id: ada, secret: { env: WEBSITE_SECRET } }'),
    /access key is already in line 6/,
  ],
]

test('each mistake names its line', async () => {
  for (const [text, reason] of MISTAKES) await assertMistake(text, reason, read(text))
})

test('all mistakes of a file are reported together', async () => {
  await assert.rejects(
    read(inBucket('public: 1\nquota: 2\nother: 3')),
    ({ lines }: ProvisionError) => lines.length === 3,
  )
})

test('aliases that multiply each other are refused, and so is a missing file', async () => {
  const levels = Array.from({ length: 12 }, (_, i) => `a${i + 1}: &a${i + 1} [${`*a${i},`.repeat(9)}]`)
  await assert.rejects(read(['a0: &a0 x', ...levels].join('\n')), /too many values/)
  await assert.rejects(readProvisionFile(join(folder, 'missing.yaml'), {}), /missing\.yaml: the file cannot be read/)
})
