/** Reads a provisioning file, and finds all mistakes that need no database. docs/operate/provision.md has the format. */
import { AdminError } from '../../shared/admin-error.ts'
import { MIB } from '../../shared/limits.ts'
import { readCount, readSize, type Quota } from '../../shared/quota.ts'
import { isBucketName } from '../../shared/s3/bucket-name.ts'
import { STORAGE_CLASSES } from '../../shared/s3/storage-classes.ts'
import { readTextFile, TextFileError } from '../../shared/text-file.ts'
import { checkNewPolicy, parseBucketPolicy } from '../access/index.ts'
import { requireName } from '../admin/tenants.ts'
import type { Environment } from '../config/load.ts'
import { NAME } from '../../shared/s3/iam-names.ts'
import { keyForm } from './access-keys.ts'
import * as aws from './aws-documents.ts'
import { classesForm, type WantedClasses } from './classes.ts'
import { about, converted, fields, flag, list, mayBeEmpty, named, oneOf, placed, shortOrLong, text } from './forms.ts'
import type { Form, Placed, TypeOf } from './forms.ts'
import { mistake, ProvisionError, readEach } from './mistakes.ts'
import { parseTree } from './tree.ts'

export type WantedTenant = Placed<TypeOf<ReturnType<typeof tenantForm>>> & { name: string }
export type WantedBucket = Placed<TypeOf<typeof bucketForm>> & { name: string }

export interface ProvisionFile {
  path: string
  tenants: WantedTenant[]
  storageClasses: WantedClasses
}

const MAX_FILE_BYTES = 4 * MIB

/**
 * Reads the file, and the secrets that it names.
 * @throws ProvisionError with every mistake
 */
export async function readProvisionFile(path: string, env: Environment): Promise<ProvisionFile> {
  const tree = parseTree(path, textAt(path))
  if (tree.kind === 'empty') throw mistake(tree, 'the file is empty. It needs the key tenants')
  const read = await fileForm(env).read(tree)
  if ((read.tenants ?? read.storageClasses) === undefined) throw mistake(tree, 'lacks the key tenants')
  const { tenants = [], storageClasses = [] } = read
  const keys = tenants.flatMap(({ value }) => value.users ?? []).flatMap(({ value }) => value.keys ?? [])
  await requireUnique(
    'access key',
    keys.map(({ value, place }) => ({ name: value.accessKey, place })),
  )
  await requireUnique(
    'bucket',
    tenants.flatMap(({ value }) => value.buckets ?? []),
  )
  return { path, tenants, storageClasses }
}

/** The JSON schema of the file, for editors. */
export const provisionSchema = (): object => ({
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'A provisioning file of Anvil',
  ...fileForm({}).schema,
})

function textAt(path: string): string {
  try {
    return readTextFile(path, MAX_FILE_BYTES)
  } catch (error) {
    throw error instanceof TextFileError ? new ProvisionError([`${path}: ${error.message}`]) : error
  }
}

/** The names of buckets and the ids of keys are unique in the whole deployment, and not only in their tenant. */
async function requireUnique(kind: string, all: Pick<WantedBucket, 'name' | 'place'>[]): Promise<void> {
  await readEach(Map.groupBy(all, ({ name }) => name).values(), ([first, second]) => {
    if (second !== undefined) throw mistake(second.place, `this ${kind} is already in line ${first!.place.line}`)
  })
}

function requireBucketName(name: string): void {
  if (!isBucketName(name))
    throw new AdminError('S3 does not allow this name. Use 3 to 63 lower-case letters, digits, dots and dashes')
}

function requireIamName(name: string): void {
  if (!NAME.test(name)) throw new AdminError('IAM does not allow this name. Use letters, digits and _+=,.@-')
}

const quotaForm: Form<Placed<Quota>> = placed(
  converted(
    fields({
      size: about('The most bytes, such as 500GB or 2TiB.', converted(text, readSize)),
      objects: about('The most objects, old versions included.', converted(text, readCount)),
    }),
    ({ size, objects }) => ({ ...(size !== undefined && { bytes: size }), ...(objects !== undefined && { objects }) }),
  ),
)

const bucketForm = fields({
  versioning: about('Whether the bucket keeps old versions.', placed(oneOf('Enabled', 'Suspended'))),
  objectLock: about(
    'true, or the JSON of `aws s3api put-object-lock-configuration`. Object Lock can never be turned off.',
    placed(shortOrLong(flag, aws.objectLock)),
  ),
  lifecycle: about('The JSON of `aws s3api put-bucket-lifecycle-configuration`.', placed(aws.lifecycle)),
  cors: about('The JSON of `aws s3api put-bucket-cors`.', placed(aws.cors)),
  policy: about('The JSON of `aws s3api put-bucket-policy`.', aws.policy),
  public: about('Whether anybody may read and list the bucket without keys.', placed(flag)),
  storageClass: about('The class of new objects whose request names none.', placed(oneOf(...STORAGE_CLASSES))),
  quota: about('What the bucket may hold. {} means no limit.', quotaForm),
})

const bucketsForm = converted(named(requireBucketName, mayBeEmpty(bucketForm)), (buckets) =>
  readEach(buckets, async (bucket) => {
    const { policy, versioning, objectLock } = bucket.value
    if (objectLock?.value && versioning?.value === 'Suspended')
      throw mistake(versioning.place, 'must be Enabled in a bucket with objectLock')
    if (policy !== undefined) await aws.checkPolicy(policy, (document) => parseBucketPolicy(document, bucket.name))
    return bucket
  }),
)

const policyForm = converted(aws.policy, async (policy) => {
  await aws.checkPolicy(policy, (document) => checkNewPolicy(document, 'identity'))
  return policy
})

const attachedForm = about(
  'Policies to attach: those of the tenant, or built-in ones such as AmazonS3FullAccess and readwrite.',
  list(placed(text)),
)

const userForm = (env: Environment) =>
  fields({
    groups: about('Groups that the user is added to.', list(placed(text))),
    policies: attachedForm,
    keys: about('Access keys of the user.', list(placed(keyForm(env)))),
  })

const tenantForm = (env: Environment) =>
  fields({
    quota: about('What all buckets of the tenant may hold together. {} means no limit.', quotaForm),
    policies: about(
      'Policies by name, each as the JSON of `aws iam create-policy`.',
      named(requireIamName, policyForm),
    ),
    groups: about('Groups by name.', named(requireIamName, mayBeEmpty(fields({ policies: attachedForm })))),
    users: about('Users by name.', named(requireIamName, mayBeEmpty(userForm(env)))),
    buckets: about('Buckets by name.', bucketsForm),
  })

const fileForm = (env: Environment) =>
  fields({
    $schema: about('Where an editor finds this schema. Anvil ignores it.', text),
    storageClasses: about('Storage classes of the region by name, such as STANDARD_IA.', classesForm),
    tenants: about(
      'Tenants by name. A new deployment has the tenant `default`.',
      named(requireName, mayBeEmpty(tenantForm(env))),
    ),
  })
