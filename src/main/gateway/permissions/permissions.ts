/** Decides the intents of one request: it puts their needs to the policies of the caller and of the bucket. */
import type { AclGrant } from '../../../shared/s3/acl.ts'
import { AnvilError } from '../../../shared/errors.ts'
import {
  accountOf,
  aclPolicy,
  identityOf,
  isAllowed,
  isAllowedSomewhere,
  isDenied,
  isPublicGrant,
  S3_ACTIONS,
  type AccessRequest,
  type Identity,
  type Policies,
  type Policy,
  type S3Action,
} from '../../access/index.ts'
import type { ObjectHead } from '../../metadata/contract.ts'
import { accessDenied } from '../../s3/errors.ts'
import { hasAcls } from '../request/acl.ts'
import { type AskingRequest, conditionValue } from './condition-values.ts'
import { type AccessedBucket, type Intent, type Need, needsOf, type Settings } from './intent.ts'

/** The object that an intent names; null if there is none. */
export type FindObject = (intent: Intent) => Promise<ObjectHead | null>

/** Called only if the tags or the ACL of the object matter. */
type Existing = () => Pick<ObjectHead, 'tags' | 'acl'> | null

export class Permissions {
  readonly #request: AskingRequest
  readonly #identity: Identity | null
  readonly #find: FindObject
  /** The objects that decisions have rested on. */
  #found: Map<Intent, ObjectHead | null> | null = null

  constructor(request: AskingRequest, find: FindObject) {
    const { app } = request.authentication
    this.#request = request
    this.#identity = app === null ? null : identityOf(app)
    this.#find = find
  }

  /** @throws S3Error AccessDenied */
  async demand(intent: Intent): Promise<void> {
    if (!(await this.decide(intent))) throw accessDenied()
  }

  /** Looks up what the decision depends on: the object that is there, and inherited settings. */
  async decide(intent: Intent): Promise<boolean> {
    for (const need of needsOf(intent)) if (!(await this.#decideNeed(need))) return false
    return true
  }

  /** Looks nothing up. @param object the one that the intent names, if the caller has it at hand */
  allows(intent: Intent, object: ObjectHead | null = null): boolean {
    return needsOf(intent).every((need) => this.#isMet(need, () => object))
  }

  /**
   * Decides a write again, when the settings that it inherits are known for sure. One description must be allowed.
   * What it needs on the object that is there was decided before.
   */
  allowsWith(intent: Intent, descriptions: readonly Settings[]): boolean {
    return descriptions.some((settings) =>
      needsOf({ ...intent, ...settings }).every(
        (need) => need.intent.createsObject === undefined || this.#isMet(need, () => null),
      ),
    )
  }

  /**
   * Call this with the object that was read. Another one may have been there when `demand` looked at its tags or ACL.
   * @throws AnvilError AccessDenied, which can end a transaction of the store
   */
  confirm(intent: Intent, object: ObjectHead): void {
    const found = this.#found?.get(intent)
    if (found === undefined || (found?.etag === object.etag && found.modifiedMs === object.modifiedMs)) return
    if (!this.allows(intent, object))
      throw new AnvilError('AccessDenied', 'the object has been replaced by one that the caller may not use')
  }

  /** Whether a statement denies the intent explicitly. */
  denies(intent: Intent): boolean {
    return !this.#isMet({ intent, unlessDenied: true }, () => null)
  }

  /** False if the caller has no chance, whatever the key and the details are. Then the request need not be parsed. */
  allowsSomewhere(action: S3Action, bucket: AccessedBucket): boolean {
    if (withAcls(bucket) && ANY_OBJECT_ACL.allowsSomewhere(action)) return true
    const principal = this.#identity?.principal ?? null
    return isAllowedSomewhere({ principal, action }, accountOf(bucket.tenantId), this.#policies(bucket))
  }

  async #decideNeed(need: Need): Promise<boolean> {
    const { intent } = need
    let matters = false
    const isMet = this.#isMet(need, () => {
      matters = true
      return null
    })
    if (matters) {
      const object = await this.#find(intent)
      ;(this.#found ??= new Map()).set(intent, object)
      return this.#isMet(need, () => object)
    }
    if (isMet || intent.inherited === undefined) return isMet
    const descriptions = await intent.inherited()
    return descriptions.some((settings) => this.#isMet({ ...need, intent: { ...intent, ...settings } }, () => null))
  }

  #isMet({ intent, unlessDenied = false }: Need, existing: Existing): boolean {
    const { action, bucket, key } = intent
    if (bucket.configuration?.requestPayment === 'Requester' && !this.#pays(bucket)) return false
    const principal = this.#identity?.principal ?? null
    const asked = {
      principal,
      owner: bucket.tenantId,
      request: this.#request,
      intent,
      existingTags: () => existing()?.tags,
    }
    const request: AccessRequest = {
      principal,
      action,
      resource: `arn:aws:s3:::${bucket.name}${S3_ACTIONS[action] === 'object' ? `/${key}` : ''}`,
      values: (condition) => conditionValue(condition, asked),
    }
    const policies = this.#policies(bucket)
    if (unlessDenied) return !isDenied(request, policies)
    const owner = accountOf(bucket.tenantId)
    if (isAllowed(request, owner, policies)) return true
    const byAcl = this.#aclOfObject(intent, existing)
    return byAcl !== null && isAllowed(request, owner, { ...policies, resource: [...policies.resource, byAcl] })
  }

  /** null if no ACL of an object can allow the intent. */
  #aclOfObject({ action, bucket, createsObject }: Intent, existing: Existing): Policy | null {
    if (!withAcls(bucket) || !ANY_OBJECT_ACL.allowsSomewhere(action)) return null
    if (createsObject === undefined) return aclPolicy(counting(bucket, existing()?.acl?.grants), 'object')
    // The ACL of the object that is replaced says nothing about the new one. As on AWS, whoever may write by the
    // bucket's ACL may give their object an ACL.
    const writers = counting(bucket, bucket.configuration?.acl).filter(({ permission }) =>
      /^(WRITE|FULL_CONTROL)$/.test(permission),
    )
    return aclPolicy(
      writers.map(({ grantee }) => ({ grantee, permission: 'WRITE_ACP' })),
      'object',
    )
  }

  /** Whether the caller has agreed to pay for the request. Anonymous callers cannot. */
  #pays({ tenantId }: AccessedBucket): boolean {
    const {
      authentication: { app },
      headers,
    } = this.#request
    return app !== null && (app.tenantId === tenantId || headers.get('x-amz-request-payer') === 'requester')
  }

  #policies(bucket: AccessedBucket): Policies {
    const { policy, publicAccessBlock, acl } = bucket.configuration ?? {}
    const resource: Policy[] = policy === undefined ? [] : [policy]
    if (withAcls(bucket)) resource.push(aclPolicy(counting(bucket, acl), 'bucket'))
    return {
      identity: this.#identity?.policy ?? null,
      session: this.#identity?.session ?? null,
      boundary: this.#identity?.boundary ?? null,
      resource,
      ownAccountOnly: policy?.isPublic === true && publicAccessBlock?.restrictPublicBuckets === true,
    }
  }
}

const ANY_OBJECT_ACL = aclPolicy([{ grantee: '', permission: 'FULL_CONTROL' }], 'object')

const withAcls = ({ configuration }: AccessedBucket): boolean =>
  configuration !== undefined && hasAcls({ configuration })

const counting = ({ configuration }: AccessedBucket, grants: readonly AclGrant[] = []): readonly AclGrant[] =>
  configuration?.publicAccessBlock?.ignorePublicAcls === true ? grants.filter((grant) => !isPublicGrant(grant)) : grants
