/** `mc admin policy`. A policy of MinIO is a managed policy of IAM. */
import type { IamResult, IamStep } from '../../directory/contract.ts'
import { MAX_CHARS, MAX_VERSIONS } from '../../directory/iam/managed-policies.ts'
import { jsonAnswer } from '../../gateway/http/answer.ts'
import { S3Error } from '../../s3/errors.ts'
import type { AdminCall, AdminRoute, AdminRoutes } from './call.ts'
import { invalid } from './fields.ts'
import { attachedPolicies, type Holder, ifPresent, kindOf, listAll, requireHolder } from './identities.ts'
import { asSent, BUILT_IN, translatePolicy } from '../../access/minio-policies.ts'

interface ManagedPolicy {
  PolicyName: string
  Arn: string
  DefaultVersionId: string
  AttachmentCount: number
  CreateDate: Date
  UpdateDate: Date
}

export const policyRoutes: AdminRoutes = {
  'PUT add-canned-policy': {
    needs: ['iam:CreatePolicy', 'iam:CreatePolicyVersion'],
    async run(call) {
      const PolicyName = call.parameter('name')
      if (PolicyName.includes(',')) throw invalid('The name of a policy must not have a comma.')
      const PolicyDocument = translatePolicy((await call.plainBody()).all, MAX_CHARS)
      await call.change(async (iam) => {
        const present = (await policiesByName(iam, 'Local')).get(PolicyName)
        if (present === undefined) await iam('CreatePolicy', { PolicyName, PolicyDocument })
        else if ((await documentOf(iam, present)) !== PolicyDocument) {
          // Leave room for the present version and the new one.
          await deleteOldVersions(iam, present, MAX_VERSIONS - 2)
          await iam('CreatePolicyVersion', { PolicyArn: present.Arn, PolicyDocument, SetAsDefault: 'true' })
        }
      })
    },
  },
  'DELETE remove-canned-policy': {
    needs: ['iam:DeletePolicy'],
    async run(call) {
      const name = call.parameter('name')
      await call.change(async (iam) => {
        const present = (await policiesByName(iam)).get(name)
        if (present === undefined && BUILT_IN.has(name)) throw invalid(`The built-in policy ${name} cannot be removed.`)
        if (present === undefined) return
        if (present.AttachmentCount > 0)
          throw new S3Error('XMinioIAMPolicyInUse', 400, 'The policy cannot be removed, as it is in use.')
        await deleteOldVersions(iam, present, 0)
        await iam('DeletePolicy', { PolicyArn: present.Arn })
      })
    },
  },
  'GET info-canned-policy': {
    needs: ['iam:GetPolicyVersion'],
    async run(call) {
      const PolicyName = call.parameter('name')
      const present = (await policiesByName(call.read)).get(PolicyName)
      const Policy: unknown = JSON.parse(present ? asSent(await documentOf(call.read, present)) : builtIn(PolicyName))
      const described = { PolicyName, Policy, CreateDate: present?.CreateDate, UpdateDate: present?.UpdateDate }
      return jsonAnswer(call.request.query.get('v') === '2' ? described : Policy, 200)
    },
  },
  'GET list-canned-policies': {
    needs: ['iam:ListPolicies'],
    async run(call) {
      const documents = new Map(BUILT_IN)
      for (const [name, policy] of await policiesByName(call.read, 'Local')) {
        const document = await ifPresent(documentOf(call.read, policy))
        if (document !== null) documents.set(name, asSent(document))
      }
      // Join the texts, because parsing up to 1,500 documents would hold the thread.
      const members = [...documents].map(([name, document]) => `${JSON.stringify(name)}:${document}`)
      const text = `{${members.join(',')}}\n`
      return { ...jsonAnswer(null, 200), body: { kind: 'text', text, contentType: 'application/json' } }
    },
  },
  'POST idp/builtin/policy/attach': association('Attach', attach),
  'POST idp/builtin/policy/detach': association('Detach', detach),
  // `mc admin policy set` of older releases of mc. The list replaces the attached policies.
  'PUT set-user-or-group-policy': {
    needs: ['iam:AttachUserPolicy', 'iam:AttachGroupPolicy', 'iam:DetachUserPolicy', 'iam:DetachGroupPolicy'],
    async run(call) {
      const { query } = call.request
      const name = call.parameter('userOrGroup')
      const holder = query.get('isGroup') === 'true' ? { GroupName: name } : { UserName: name }
      const wanted = namesIn([query.get('policyName') ?? ''])
      await call.change(async (iam) => {
        await requireHolder(iam, holder)
        const present = (await attachedPolicies(iam, holder)).map(({ PolicyName }) => PolicyName)
        await detach(
          iam,
          holder,
          present.filter((one) => !wanted.includes(one)),
        )
        await attach(iam, holder, wanted)
      })
    },
  },
}

/** Makes the route that attaches or detaches. @param change returns the names of the policies that it has changed */
function association(verb: 'Attach' | 'Detach', change: typeof attach): AdminRoute {
  const run = async (call: AdminCall): ReturnType<AdminRoute['run']> => {
    const body = await call.encryptedBody()
    const [user, group, names] = [body.text('user'), body.text('group'), namesIn(body.texts('policies'))]
    if ((user === undefined) === (group === undefined)) throw invalid('Name either a user or a group.')
    if (names.length === 0) throw invalid('Name at least one policy.')
    const holder = user === undefined ? { GroupName: group! } : { UserName: user }
    const changed = await call.change(async (iam) => {
      await requireHolder(iam, holder)
      return change(iam, holder, names)
    })
    // mc takes this code for a success, so that a script can run twice.
    if (changed.length === 0)
      throw new S3Error(
        'XMinioAdminPolicyChangeAlreadyApplied',
        400,
        'The specified policy change is already in effect.',
      )
    return call.encryptedAnswer({ [`policies${verb}ed`]: changed, updatedAt: new Date() })
  }
  return { needs: [`iam:${verb}UserPolicy`, `iam:${verb}GroupPolicy`], run }
}

async function attach(iam: IamStep, holder: Holder, names: string[]): Promise<string[]> {
  const policies = await policiesByName(iam)
  const present = new Set((await attachedPolicies(iam, holder)).map(({ PolicyName }) => PolicyName))
  const attached: string[] = []
  for (const PolicyName of names) {
    // Compare names. A script that runs again must not attach a policy that somebody has since named like one of AWS.
    if (present.has(PolicyName)) continue
    const { Arn: PolicyArn } = policies.get(PolicyName) ?? (await createBuiltIn(iam, PolicyName))
    await iam(`Attach${kindOf(holder)}Policy`, { ...holder, PolicyArn })
    attached.push(PolicyName)
  }
  return attached
}

async function detach(iam: IamStep, holder: Holder, names: string[]): Promise<string[]> {
  const policies = await policiesByName(iam)
  const unknown = names.find((name) => !policies.has(name) && !BUILT_IN.has(name))
  if (unknown !== undefined) throw noSuchPolicy(unknown)
  const detached = (await attachedPolicies(iam, holder)).filter(({ PolicyName }) => names.includes(PolicyName))
  for (const { PolicyArn } of detached) await iam(`Detach${kindOf(holder)}Policy`, { ...holder, PolicyArn })
  return detached.map(({ PolicyName }) => PolicyName)
}

/** Splits lists such as `readonly,writeonly`, and drops repeated names. */
const namesIn = (lists: string[]): string[] =>
  [...new Set(lists.flatMap((list) => list.split(',')).map((name) => name.trim()))].filter((name) => name !== '')

/** The tenant's policies, and with the scope `All` also AWS's. The tenant's policy wins if both have a name. */
async function policiesByName(iam: IamStep, Scope: 'All' | 'Local' = 'All'): Promise<Map<string, ManagedPolicy>> {
  // IAM sorts by ARN, so AWS's policies come last.
  const policies = await listAll<ManagedPolicy>(iam, 'ListPolicies', 'Policies', { Scope })
  return new Map(policies.toReversed().map((policy) => [policy.PolicyName, policy]))
}

async function documentOf(iam: IamStep, { Arn, DefaultVersionId }: ManagedPolicy): Promise<string> {
  const { PolicyVersion: version } = await iam('GetPolicyVersion', { PolicyArn: Arn, VersionId: DefaultVersionId })
  return decodeURIComponent((version as IamResult)['Document'] as string)
}

/** Deletes the versions that are not in effect, except the newest `kept` of them. */
async function deleteOldVersions(iam: IamStep, policy: ManagedPolicy, kept: number): Promise<void> {
  const PolicyArn = policy.Arn
  const versions = await listAll<{ VersionId: string }>(iam, 'ListPolicyVersions', 'Versions', { PolicyArn })
  for (const { VersionId } of versions.filter((one) => one.VersionId !== policy.DefaultVersionId).slice(kept))
    await iam('DeletePolicyVersion', { PolicyArn, VersionId })
}

async function createBuiltIn(iam: IamStep, PolicyName: string): Promise<{ Arn: string }> {
  const { Policy: made } = await iam('CreatePolicy', { PolicyName, PolicyDocument: builtIn(PolicyName) })
  return made as { Arn: string }
}

function builtIn(name: string): string {
  const document = BUILT_IN.get(name)
  if (document === undefined) throw noSuchPolicy(name)
  return document
}

const noSuchPolicy = (name: string): S3Error =>
  new S3Error('XMinioAdminNoSuchPolicy', 404, `The canned policy does not exist: ${name}`)
