/** The input for evaluating policies: one caller, one action and one resource. */
import { type AccessRequest, type Principal, S3_ACTIONS, type S3Action } from '../../access/index.ts'
import type { ObjectHead } from '../../metadata/contract.ts'
import { type Asked, type AskingRequest, conditionValue } from './condition-values.ts'
import type { Intent } from './intent.ts'

export class Question implements AccessRequest, Asked {
  readonly request: AskingRequest
  readonly principal: Principal | null
  readonly intent: Intent
  readonly action: S3Action
  readonly resource: string
  /** Whether a policy has asked for the tags or the ACL of the existing object. */
  usedObject = false
  readonly #object: ObjectHead | null

  /** @param object the object that the intent names; null if there is none, or if it was not looked up */
  constructor(
    request: AskingRequest,
    principal: Principal | null,
    intent: Intent,
    bucketArn: string,
    object: ObjectHead | null,
  ) {
    this.request = request
    this.principal = principal
    this.intent = intent
    this.action = intent.action
    this.resource = S3_ACTIONS[intent.action] === 'object' ? `${bucketArn}/${intent.key}` : bucketArn
    this.#object = object
  }

  get owner(): number {
    return this.intent.bucket.tenantId
  }

  get withholdsAnyCase(): boolean {
    return this.intent.withholdsAnyCase === true
  }

  values(key: string): readonly string[] | undefined {
    return conditionValue(key, this)
  }

  existing(): ObjectHead | null {
    this.usedObject = true
    return this.#object
  }
}
