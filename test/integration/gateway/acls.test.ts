/** Ownership of buckets, and the ACLs that it allows. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteBucketOwnershipControlsCommand,
  DeletePublicAccessBlockCommand,
  GetBucketAclCommand,
  GetBucketOwnershipControlsCommand,
  GetObjectAclCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutBucketAclCommand,
  PutBucketOwnershipControlsCommand,
  PutObjectAclCommand,
  PutObjectCommand,
  PutPublicAccessBlockCommand,
  type BucketCannedACL,
  type Grant,
  type ObjectCannedACL,
  type ObjectOwnership,
  type S3Client,
} from '@aws-sdk/client-s3'
import { ALL_USERS, canonicalIdOf, type Grant as AppGrant } from '../../../src/main/access/index.ts'
import { startHarness, type Harness } from './harness.ts'

const OWNER = canonicalIdOf(1)
const PARTNER = canonicalIdOf(2)
const denied = { name: 'AccessDenied' }
let harness: Harness
let owner: S3Client
let partner: S3Client

before(async () => {
  harness = await startHarness()
  owner = harness.client()
  partner = as('partner', [{ action: '*', resource: '*' }], 2)
})
after(() => harness.stop())

function as(name: string, grants: AppGrant[], tenant = 1): S3Client {
  harness.directory.addApp(name, ['s'], grants, tenant)
  return harness.client({ credentials: { accessKeyId: name, secretAccessKey: 's' } })
}
const make = async (Bucket: string, ObjectOwnership?: ObjectOwnership, ACL?: BucketCannedACL): Promise<string> => {
  await owner.send(new CreateBucketCommand({ Bucket, ObjectOwnership, ACL }))
  return Bucket
}
const put = (client: S3Client, Bucket: string, Key: string, ACL?: ObjectCannedACL) =>
  client.send(new PutObjectCommand({ Bucket, Key, Body: Key, ACL }))
const can = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    (error: Error) => (assert.match(error.name, /AccessDenied/), false),
  )
const read = (client: S3Client, Bucket: string, Key: string) => can(client.send(new GetObjectCommand({ Bucket, Key })))
const anonymous = async (path: string): Promise<number> => (await fetch(`${harness.endpoint}/${path}`)).status
const listed = (grants: Grant[] | undefined): (string | undefined)[][] =>
  (grants ?? []).map(({ Grantee, Permission }) => [Grantee?.Type, Grantee?.ID ?? Grantee?.URI, Permission])

test('a bucket has no ACLs unless its ownership allows them', async () => {
  const Bucket = await make('enforced')
  const ownership = async () =>
    (await owner.send(new GetBucketOwnershipControlsCommand({ Bucket }))).OwnershipControls?.Rules?.[0]?.ObjectOwnership
  assert.equal(await ownership(), 'BucketOwnerEnforced')
  const refused = { name: 'AccessControlListNotSupported' }
  await assert.rejects(put(owner, Bucket, 'a', 'public-read'), refused)
  await assert.rejects(owner.send(new PutBucketAclCommand({ Bucket, ACL: 'public-read' })), refused)
  await put(owner, Bucket, 'a', 'bucket-owner-full-control')
  await assert.rejects(owner.send(new PutObjectAclCommand({ Bucket, Key: 'a', ACL: 'public-read' })), refused)
  await owner.send(new PutBucketAclCommand({ Bucket, ACL: 'private' }))
  await assert.rejects(make('never', undefined, 'public-read'), { name: 'InvalidBucketAclWithObjectOwnership' })

  const set = (ObjectOwnership: ObjectOwnership) =>
    owner.send(new PutBucketOwnershipControlsCommand({ Bucket, OwnershipControls: { Rules: [{ ObjectOwnership }] } }))
  await set('ObjectWriter')
  assert.equal(await ownership(), 'ObjectWriter')
  await put(owner, Bucket, 'a', 'public-read')
  assert.equal(await anonymous(`${Bucket}/a`), 200)
  await owner.send(new PutBucketAclCommand({ Bucket, ACL: 'public-read' }))
  await assert.rejects(set('BucketOwnerEnforced'), { name: 'InvalidBucketAclWithObjectOwnership' })
  await owner.send(new PutBucketAclCommand({ Bucket, ACL: 'private' }))
  await set('BucketOwnerEnforced')
  assert.equal(await anonymous(`${Bucket}/a`), 403, 'the ACL of the object does not count any more')
  await owner.send(new DeleteBucketOwnershipControlsCommand({ Bucket }))
  assert.equal(await ownership(), 'BucketOwnerEnforced')
})

test('the ACL of a bucket opens it to everybody or to a tenant', async () => {
  const Bucket = await make('opened', 'ObjectWriter', 'public-read')
  await put(owner, Bucket, 'private')
  assert.deepEqual([await anonymous(`${Bucket}?list-type=2`), await anonymous(`${Bucket}/private`)], [200, 403])
  const acl = await owner.send(new GetBucketAclCommand({ Bucket }))
  assert.equal(acl.Owner?.ID, OWNER)
  assert.deepEqual(listed(acl.Grants), [
    ['CanonicalUser', OWNER, 'FULL_CONTROL'],
    ['Group', ALL_USERS, 'READ'],
  ])
  await owner.send(
    new PutBucketAclCommand({
      Bucket,
      GrantWrite: `id="${PARTNER}"`,
      GrantReadACP: `id=${PARTNER}, uri="${ALL_USERS}"`,
    }),
  )
  assert.deepEqual(
    [
      await anonymous(`${Bucket}?list-type=2`),
      await anonymous(`${Bucket}?acl`),
      await can(partner.send(new ListObjectsV2Command({ Bucket }))),
    ],
    [403, 200, false],
  )
  await put(partner, Bucket, 'from-partner')
  assert.equal(await read(partner, Bucket, 'from-partner'), true, 'who writes an object owns it')
  assert.equal(
    await read(as('powerless', [], 2), Bucket, 'from-partner'),
    false,
    'an ACL names the tenant, and the app needs its own grant',
  )
  assert.equal(await read(owner, Bucket, 'from-partner'), true)
  assert.equal((await partner.send(new GetObjectAclCommand({ Bucket, Key: 'from-partner' }))).Owner?.ID, PARTNER)
  await assert.rejects(owner.send(new PutBucketAclCommand({ Bucket, GrantRead: `id=${'0'.repeat(64)}` })), {
    name: 'InvalidArgument',
  })
  await assert.rejects(owner.send(new PutBucketAclCommand({ Bucket, GrantRead: 'emailAddress="a@b.test"' })), {
    name: 'UnresolvableGrantByEmailAddress',
  })
})

test('the ACL of an object is set with it or later, and not copied', async () => {
  const Bucket = await make('objects', 'BucketOwnerPreferred', 'public-read-write')
  await put(owner, Bucket, 'a', 'public-read')
  await owner.send(new CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${Bucket}/a` }))
  assert.deepEqual([await anonymous(`${Bucket}/a`), await anonymous(`${Bucket}/copy`)], [200, 403])
  await owner.send(new PutObjectAclCommand({ Bucket, Key: 'a', ACL: 'private' }))
  assert.deepEqual([await anonymous(`${Bucket}/a`), await read(partner, Bucket, 'a')], [403, false])
  const AccessControlPolicy = {
    Owner: { ID: OWNER },
    Grants: [{ Grantee: { Type: 'CanonicalUser' as const, ID: PARTNER }, Permission: 'READ' as const }],
  }
  await owner.send(new PutObjectAclCommand({ Bucket, Key: 'a', AccessControlPolicy }))
  assert.deepEqual(
    [
      await read(partner, Bucket, 'a'),
      await can(partner.send(new PutObjectAclCommand({ Bucket, Key: 'a', ACL: 'public-read' }))),
    ],
    [true, false],
  )
  assert.deepEqual(listed((await owner.send(new GetObjectAclCommand({ Bucket, Key: 'a' }))).Grants), [
    ['CanonicalUser', PARTNER, 'READ'],
  ])
  await assert.rejects(
    owner.send(
      new PutObjectAclCommand({
        Bucket,
        Key: 'a',
        AccessControlPolicy: { ...AccessControlPolicy, Owner: { ID: PARTNER } },
      }),
    ),
    denied,
  )

  await put(partner, Bucket, 'given', 'bucket-owner-full-control')
  assert.equal((await owner.send(new GetObjectAclCommand({ Bucket, Key: 'given' }))).Owner?.ID, OWNER)
  assert.equal(await read(partner, Bucket, 'given'), false, 'it belongs to the owner of the bucket')
})

test('a public access block refuses public ACLs, and ignores those that are there', async () => {
  const Bucket = await make('blocked', 'ObjectWriter', 'public-read')
  await put(owner, Bucket, 'a', 'public-read')
  const block = (flags: object) =>
    owner.send(new PutPublicAccessBlockCommand({ Bucket, PublicAccessBlockConfiguration: flags }))
  await block({ BlockPublicAcls: true })
  for (const call of [
    () => put(owner, Bucket, 'b', 'public-read'),
    () => owner.send(new PutObjectAclCommand({ Bucket, Key: 'a', ACL: 'authenticated-read' })),
    () => owner.send(new PutBucketAclCommand({ Bucket, ACL: 'public-read' })),
  ]) {
    await assert.rejects(call, denied)
  }
  await put(owner, Bucket, 'b', 'private')
  assert.equal(await anonymous(`${Bucket}/a`), 200)
  await block({ IgnorePublicAcls: true })
  assert.deepEqual([await anonymous(`${Bucket}/a`), await anonymous(`${Bucket}?list-type=2`)], [403, 403])
  await owner.send(new DeletePublicAccessBlockCommand({ Bucket }))
  assert.equal(await anonymous(`${Bucket}/a`), 200)
})

test('new buckets have the ownership that the operator set', async () => {
  const other = await startHarness({ defaultObjectOwnership: 'ObjectWriter' })
  try {
    const s3 = other.client()
    await s3.send(new CreateBucketCommand({ Bucket: 'clients-send-acls', ACL: 'public-read' }))
    assert.equal(
      (await s3.send(new GetBucketOwnershipControlsCommand({ Bucket: 'clients-send-acls' }))).OwnershipControls
        ?.Rules?.[0]?.ObjectOwnership,
      'ObjectWriter',
    )
    await s3.send(new PutObjectCommand({ Bucket: 'clients-send-acls', Key: 'a', Body: 'a', ACL: 'public-read' }))
    assert.equal((await fetch(`${other.endpoint}/clients-send-acls/a`)).status, 200)
  } finally {
    await other.stop()
  }
})
