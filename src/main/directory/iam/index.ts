/**
 * IAM: the users, groups, roles and policies of an account, under the names of AWS's API. Each operation checks
 * permission, validates its input, and changes the database. The gateway only handles the protocol (gateway/iam).
 *
 * Rules:
 * - An operation sees only the account of its caller: every query filters by tenant.
 * - An operation checks the permission on everything that it touches (`IamCall.demand`), by ARN. Without permission,
 *   the answer does not tell whether the thing exists.
 * - Changes of one account run one at a time, so limits hold when many arrive at once.
 * - No parameter is silently ignored (parameters.ts). A parameter that does the work of another action needs that
 *   action's permission.
 * - Only the root user can change the root user, or get a key for it.
 *
 * To add an operation, put its function into one of the tables below. If its name begins with Get, List, Simulate or
 * Assume, it must change nothing. test/integration/iam/every-operation.test.ts finds it automatically.
 */
import type { ClientBase } from 'pg'
import { IamError } from '../../../shared/s3/iam-error.ts'
import { inTransaction } from '../../postgres/connection.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import { auditDetails, insertAudit } from '../audit-log.ts'
import type { IamCaller, IamResult, IamStep } from '../contract.ts'
import type { GlobalPool } from '../global-pool.ts'
import type { Guesses } from '../guesses.ts'
import { accessKeyOperations } from './access-keys.ts'
import { boundaryOperations } from './boundaries.ts'
import { IamCall, type IamOperation } from './call.ts'
import { createChosenKey, limitKey } from './chosen-keys.ts'
import { groupOperations } from './groups.ts'
import { inlinePolicyOperations } from './inline-policies.ts'
import { attachmentOperations } from './attachments.ts'
import { loginProfileOperations, newPasswordOf } from './login-profiles.ts'
import { mfaDeviceOperations } from './mfa-devices.ts'
import { managedPolicyOperations } from './managed-policies.ts'
import { IamParameters } from './parameters.ts'
import { roleOperations } from './roles.ts'
import { providerOperations } from './oidc-providers.ts'
import { secondFactorOf } from './second-factor.ts'
import { simulationOperations } from './simulate.ts'
import { stsOperations } from './sts.ts'
import type { Turns } from './turns.ts'
import type { VerifyWebIdentity } from './web-identity.ts'
import { setUserStatus, userOperations } from './users.ts'

/** All operations, by their names in AWS's API. docs/reference/iam.md lists them. */
export const operations: ReadonlyMap<string, IamOperation> = new Map(
  Object.entries({
    ...userOperations,
    ...accessKeyOperations,
    ...groupOperations,
    ...inlinePolicyOperations,
    ...managedPolicyOperations,
    ...attachmentOperations,
    ...roleOperations,
    ...stsOperations,
    ...providerOperations,
    ...simulationOperations,
    ...loginProfileOperations,
    ...mfaDeviceOperations,
    ...boundaryOperations,
  }),
)

/** The operations that only `runIamSteps` has. `needs` is the action whose permission each of them checks. */
const OWN_STEPS: ReadonlyMap<string, { operation: IamOperation; needs: string }> = new Map([
  ['CreateAccessKey', { operation: createChosenKey, needs: 'CreateAccessKey' }],
  // Without its limits, a key is as good as a new one.
  ['LimitAccessKey', { operation: limitKey, needs: 'CreateAccessKey' }],
  ['SetUserStatus', { operation: setUserStatus, needs: 'UpdateAccessKey' }],
])

const isRead = (action: string): boolean => /^(Get|List|Simulate|Assume)/.test(action)

/**
 * Whether a call must wait in its account's queue, which runs one call at a time (turns.ts). Calls that change or list
 * something must wait, because they can take long.
 */
const takesTurns = (action: string): boolean => !isRead(action) || action.startsWith('List')

interface IamComponents {
  pool: GlobalPool
  keyring: Keyring
  /** Limits how often a caller may guess a password. */
  guesses: Guesses
  turns: Turns
  /** The OpenID Connect providers that the operator allows (ANVIL_OIDC_ISSUERS). */
  issuers: readonly string[]
  verify: VerifyWebIdentity
  /** Called after a change is committed. */
  changed: () => Promise<void>
}

/** Runs one operation of IAM or STS. @throws IamError, AnvilError MetadataUnavailable */
export async function runIam(
  components: IamComponents,
  action: string,
  given: ReadonlyMap<string, string>,
  caller: IamCaller,
): Promise<IamResult> {
  const { pool, keyring, turns, issuers, verify, changed } = components
  const operation = operationOf(action)
  const parameters = new IamParameters(action, given)
  // Verify tokens, check MFA codes and hash passwords before the call takes its database connection. These steps are
  // slow or need a connection of their own.
  const webIdentity =
    action === 'AssumeRoleWithWebIdentity' ? await verify(parameters.optional('WebIdentityToken') ?? '') : null
  const mfaMs =
    action === 'AssumeRole' || action === 'GetSessionToken'
      ? await secondFactorOf(components, parameters, caller)
      : null
  const callWith = (client: ClientBase, newPassword: IamCall['newPassword'] = null): IamCall =>
    new IamCall({ client, keyring, issuers, webIdentity, newPassword, mfaMs, action, parameters, caller })

  const change = async (): Promise<Awaited<ReturnType<IamOperation>>> => {
    const newPassword = await newPasswordOf(components, { action, parameters, caller, callWith })
    return changeAccount(pool, caller, async (client) => {
      const made = await operation(callWith(client, newPassword))
      await audit(client, action, parameters, caller)
      return made
    })
  }
  const run = isRead(action) ? () => pool.read((client) => operation(callWith(client))) : change
  const result = await (takesTurns(action) ? turns.take(caller.tenantId, run) : run())
  if (!isRead(action)) await changed()
  return typeof result === 'function' ? result() : result
}

/** Implements `Directory.iamSteps`. A step cannot set a password, or use a token or an MFA code. */
export async function runIamSteps<T>(
  { pool, keyring, turns, issuers, changed }: IamComponents,
  caller: IamCaller,
  work: (step: IamStep) => Promise<T>,
): Promise<T> {
  const common = { keyring, issuers, caller, webIdentity: null, newPassword: null, mfaMs: null }
  const stepWith =
    (client: ClientBase): IamStep =>
    async (action, given) => {
      const { operation, needs } = OWN_STEPS.get(action) ?? { operation: operationOf(action), needs: action }
      const parameters = new IamParameters(action, new Map(Object.entries(given)))
      const result = await operation(new IamCall({ ...common, client, action: needs, parameters }))
      if (!isRead(action)) await audit(client, action, parameters, caller)
      return typeof result === 'function' ? result() : result
    }
  const result = await turns.take(caller.tenantId, () =>
    changeAccount(pool, caller, (client) => work(stepWith(client))),
  )
  await changed()
  return result
}

function operationOf(action: string): IamOperation {
  const operation = operations.get(action)
  if (operation === undefined)
    throw new IamError('InvalidAction', 400, `Could not find operation ${action} for version 2010-05-08`)
  return operation
}

/** Runs `work` in a transaction that locks the caller's account against other changes. */
const changeAccount = <T>(
  pool: GlobalPool,
  { tenantId }: IamCaller,
  work: (client: ClientBase) => Promise<T>,
): Promise<T> =>
  pool.write((client) =>
    inTransaction(client, async () => {
      await client.query('SELECT FROM tenants WHERE id = $1 FOR NO KEY UPDATE', [tenantId])
      return work(client)
    }),
  )

const audit = (
  client: ClientBase,
  action: string,
  { read }: IamParameters,
  { tenantId, arn, address }: IamCaller,
): Promise<void> =>
  insertAudit(client, { tenantId, actor: arn, address, action, resource: '', details: auditDetails(read) })
