/**
 * Managed policies and their versions. https://docs.aws.amazon.com/IAM/latest/APIReference/API_CreatePolicy.html and
 * related operations
 */
import { AWS_POLICIES } from '../../access/index.ts'
import {
  deleteConflict,
  entityExists,
  limitExceeded,
  noSuchEntity,
  validationError,
} from '../../../shared/s3/iam-error.ts'
import type { IamResult } from '../contract.ts'
import { NAME } from '../../../shared/s3/iam-names.ts'
import { type IamCall, type IamOperation, PATH } from './call.ts'
import { firstTags, tagItems, tagOperations } from './tags.ts'

const MAX_POLICIES = 1500
export const MAX_VERSIONS = 5
export const MAX_CHARS = 6144

/** A managed policy. For AWS's predefined policies, such as AmazonS3FullAccess, `id` is the ARN. */
export interface PolicyRow {
  id: string
  arn: string
  path: string
  description: string
  default_version: number
  tags: Record<string, string>
  attachments: number
  /** How many users and roles have this policy as their permissions boundary. */
  boundaries: number
  created_at: Date
  changed_at: Date
}

interface VersionRow {
  version: number
  document: string
  created_at: Date
}

/** SQL for the managed policies of account $1, together with the policies that AWS defines, whose ARNs are $2. */
const POLICIES = `(
  SELECT id, 'arn:aws:iam::' || lpad(tenant_id::text, 12, '0') || ':policy' || path || name AS arn, path, description,
    default_version, tags, created_at, changed_at
  FROM managed_policies WHERE tenant_id = $1
  UNION ALL SELECT arn, arn, '/', '', 1, '{}', 'epoch', 'epoch' FROM unnest($2::text[]) AS arn
)`
/** SQL that counts the attachments of a policy, and its uses as a boundary, in the caller's account. */
const USES = `(
    SELECT count(*)::integer FROM attached_policies a JOIN identities i ON i.id = a.identity_id
    WHERE a.policy_id = p.id AND i.tenant_id = $1
  ) AS attachments,
  (SELECT count(*)::integer FROM identities i WHERE i.boundary_id = p.id AND i.tenant_id = $1) AS boundaries`

const ofAccount = (tenantId: number): [number, string[]] => [tenantId, [...AWS_POLICIES.keys()]]

/** Reads `PolicyUsageFilter`: whether to list policies that are attached, that are used as boundaries, or both. */
export function usesAskedFor(call: IamCall): { attached: boolean; boundary: boolean } {
  const usage = call.optional('PolicyUsageFilter', /^(PermissionsPolicy|PermissionsBoundary)$/)
  return { attached: usage !== 'PermissionsBoundary', boundary: usage !== 'PermissionsPolicy' }
}

export const POLICY_ARN = /^arn:aws:iam::(\d{12}|aws):policy\/[\x21-\x7e]{1,640}$/
const VERSION = /^v[1-9]\d{0,8}$/

export const managedPolicyOperations: Record<string, IamOperation> = {
  ...tagOperations('Policy', async (call, change) => {
    const { id, tags } = await (change ? ownPolicy(call) : policy(call))
    return {
      tags,
      save: (next) => call.client.query('UPDATE managed_policies SET tags = $2 WHERE id = $1', [id, next]),
    }
  }),
  async CreatePolicy(call) {
    const name = call.required('PolicyName', NAME)
    const path = call.optional('Path', PATH) ?? '/'
    const arn = call.arn(`policy${path}${name}`)
    call.demand(arn)
    const tags = firstTags(call, 'Policy', arn)
    const document = call.document('PolicyDocument', 'identity', MAX_CHARS)
    const {
      rows: [{ count } = { count: 0 }],
    } = await call.client.query<{ count: number }>(
      'SELECT count(*)::integer AS count FROM managed_policies WHERE tenant_id = $1',
      [call.tenantId],
    )
    if (count >= MAX_POLICIES) throw limitExceeded(`Cannot exceed quota for PoliciesPerAccount: ${MAX_POLICIES}`)
    const {
      rows: [made],
    } = await call.client.query<{ id: string }>(
      `INSERT INTO managed_policies (id, tenant_id, name, path, description, tags)
       VALUES (new_identity_id('ANPA'), $1, $2, $3, $4, $5) ON CONFLICT DO NOTHING RETURNING id`,
      [call.tenantId, name, path, call.optional('Description', /^.{0,1000}$/s) ?? '', tags],
    )
    if (made === undefined)
      throw entityExists(`A policy called ${name} already exists. Duplicate names are not allowed.`)
    await call.client.query('INSERT INTO managed_policy_versions (policy_id, version, document) VALUES ($1, 1, $2)', [
      made.id,
      document,
    ])
    return { Policy: describePolicy(await findPolicy(call, arn)) }
  },
  async GetPolicy(call) {
    return { Policy: describePolicy(await policy(call)) }
  },
  async ListPolicies(call) {
    call.demand(call.arn('policy/'))
    const scope = call.optional('Scope', /^(All|AWS|Local)$/) ?? 'All'
    const { attached, boundary } = usesAskedFor(call)
    const onlyUsed = call.optional('OnlyAttached', /^(true|false)$/) === 'true' || attached !== boundary
    return call.page(
      'Policies',
      async (after, limit) => {
        const { rows } = await call.client.query<PolicyRow>(
          `SELECT id, arn, path, description, default_version, '{}'::jsonb AS tags, attachments, boundaries,
           created_at, changed_at
         FROM (SELECT p.*, ${USES} FROM ${POLICIES} AS p) AS p
         WHERE arn COLLATE "C" > $3 AND starts_with(path, $4) AND ($5 = 'All' OR (id = arn) = ($5 = 'AWS'))
           AND (NOT $6 OR ($7 AND attachments > 0) OR ($8 AND boundaries > 0)) ORDER BY arn COLLATE "C" LIMIT $9`,
          [...ofAccount(call.tenantId), after, call.pathPrefix(), scope, onlyUsed, attached, boundary, limit],
        )
        return rows
      },
      ({ arn }) => arn,
      describePolicy,
    )
  },
  async DeletePolicy(call) {
    const { id, attachments, boundaries } = await ownPolicy(call)
    if (attachments > 0) throw deleteConflict('Cannot delete a policy attached to entities.')
    if (boundaries > 0) {
      throw deleteConflict('Cannot delete a policy that is the permissions boundary of a user or role.')
    }
    const { rowCount } = await call.client.query('SELECT FROM managed_policy_versions WHERE policy_id = $1', [id])
    if ((rowCount ?? 0) > 1)
      throw deleteConflict(
        "This policy has more than one version. Before you delete a policy, you must delete the policy's versions. " +
          'The default version is deleted with the policy.',
      )
    await call.client.query('DELETE FROM managed_policies WHERE id = $1', [id])
    return {}
  },
  async CreatePolicyVersion(call) {
    const { id } = await ownPolicy(call)
    const document = call.document('PolicyDocument', 'identity', MAX_CHARS)
    const { rowCount } = await call.client.query('SELECT FROM managed_policy_versions WHERE policy_id = $1', [id])
    if ((rowCount ?? 0) >= MAX_VERSIONS)
      throw limitExceeded(
        `A managed policy can have up to ${MAX_VERSIONS} versions. ` +
          'Before you create a new version, you must delete an existing version.',
      )
    const isDefault = call.optional('SetAsDefault', /^(true|false)$/) === 'true'
    const {
      rows: [made],
    } = await call.client.query<VersionRow>(
      `WITH p AS (
         UPDATE managed_policies
         SET last_version = last_version + 1,
           default_version = CASE WHEN $3 THEN last_version + 1 ELSE default_version END, changed_at = now()
         WHERE id = $1 RETURNING last_version
       )
       INSERT INTO managed_policy_versions (policy_id, version, document) SELECT $1, last_version, $2 FROM p
       RETURNING version, document, created_at`,
      [id, document, isDefault],
    )
    if (isDefault) await checkHolders(call, id)
    return { PolicyVersion: { ...describeVersion(made!, isDefault ? made!.version : 0), Document: undefined } }
  },
  async GetPolicyVersion(call) {
    const found = await policy(call)
    return { PolicyVersion: describeVersion(await versionOf(call, found), found.default_version) }
  },
  async ListPolicyVersions(call) {
    const found = await policy(call)
    const versions = await versionsOf(call, found)
    return call.page(
      'Versions',
      (after) => versions.filter(({ version }) => after === '' || version < Number(after)),
      ({ version }) => String(version),
      (row) => ({ ...describeVersion(row, found.default_version), Document: undefined }),
    )
  },
  async DeletePolicyVersion(call) {
    const found = await ownPolicy(call)
    const { version } = await versionOf(call, found)
    if (version === found.default_version) throw deleteConflict('Cannot delete the default version of a policy.')
    await call.client.query('DELETE FROM managed_policy_versions WHERE policy_id = $1 AND version = $2', [
      found.id,
      version,
    ])
    return {}
  },
  async SetDefaultPolicyVersion(call) {
    const found = await ownPolicy(call)
    const { version } = await versionOf(call, found)
    await call.client.query('UPDATE managed_policies SET default_version = $2, changed_at = now() WHERE id = $1', [
      found.id,
      version,
    ])
    await checkHolders(call, found.id)
    return {}
  },
}

async function checkHolders(call: IamCall, id: string): Promise<void> {
  const { rows } = await call.client.query<{ identity_id: string }>(
    `SELECT identity_id FROM attached_policies WHERE policy_id = $1
     UNION SELECT id FROM identities WHERE boundary_id = $1`,
    [id],
  )
  await call.checkSize(rows.map((row) => row.identity_id))
}

export const describePolicy = ({
  id,
  arn,
  path,
  description,
  default_version,
  tags,
  attachments,
  boundaries,
  created_at,
  changed_at,
}: PolicyRow): IamResult => ({
  PolicyName: nameOfPolicy(arn),
  PolicyId: id.replace(/^arn.*\//, 'ANPAAWS'),
  Arn: arn,
  Path: path,
  DefaultVersionId: `v${default_version}`,
  AttachmentCount: attachments,
  PermissionsBoundaryUsageCount: boundaries,
  IsAttachable: true,
  Description: description === '' ? undefined : description,
  CreateDate: created_at,
  UpdateDate: changed_at,
  Tags: Object.keys(tags).length === 0 ? undefined : tagItems(tags),
})

export const nameOfPolicy = (arn: string): string => arn.slice(arn.lastIndexOf('/') + 1)

const describeVersion = ({ version, document, created_at }: VersionRow, defaultVersion: number): IamResult => ({
  Document: encodeURIComponent(document),
  VersionId: `v${version}`,
  IsDefaultVersion: version === defaultVersion,
  CreateDate: created_at,
})

/** Finds a managed policy of the account, or one that AWS defines. @throws IamError NoSuchEntity */
export async function findPolicy(
  call: IamCall,
  arn = call.required('PolicyArn', POLICY_ARN),
  tenantId = call.tenantId,
): Promise<PolicyRow> {
  const {
    rows: [found],
  } = await call.client.query<PolicyRow>(`SELECT p.*, ${USES} FROM ${POLICIES} AS p WHERE arn = $3`, [
    ...ofAccount(tenantId),
    arn,
  ])
  if (found === undefined) throw noSuchEntity(`Policy ${arn} does not exist or is not attachable.`)
  return found
}

/**
 * Checks the caller's permission on the policy that the call names, and returns that policy.
 * @throws IamError NoSuchEntity, AccessDenied
 */
export function policy(call: IamCall): Promise<PolicyRow> {
  call.demand(call.required('PolicyArn', POLICY_ARN))
  return findPolicy(call)
}

/** Like `policy`, but for a call that changes it. Refuses the policies that AWS defines. @throws IamError */
async function ownPolicy(call: IamCall): Promise<PolicyRow> {
  const found = await policy(call)
  if (found.id === found.arn) throw validationError('Policies of AWS cannot be changed.')
  return found
}

async function versionsOf(call: IamCall, { id, arn, created_at }: PolicyRow): Promise<VersionRow[]> {
  if (id === arn) return [{ version: 1, document: AWS_POLICIES.get(arn)!, created_at }]
  return (
    await call.client.query<VersionRow>(
      'SELECT version, document, created_at FROM managed_policy_versions WHERE policy_id = $1 ORDER BY version DESC',
      [id],
    )
  ).rows
}

/** Returns the JSON text of a managed policy's default version, which is the version in effect. */
export const policyDocument = async (call: IamCall, of: PolicyRow): Promise<string> =>
  (await versionsOf(call, of)).find(({ version }) => version === of.default_version)!.document

async function versionOf(call: IamCall, of: PolicyRow): Promise<VersionRow> {
  const id = call.required('VersionId', VERSION)
  const found = (await versionsOf(call, of)).find(({ version }) => `v${version}` === id)
  if (found === undefined) throw noSuchEntity(`Policy ${of.arn} version ${id} does not exist or is not attachable.`)
  return found
}
