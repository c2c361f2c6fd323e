/** One call of MinIO's admin API: its parameters, its body, its way to IAM, and its answer. */
import type { BucketId } from '../../../shared/ids.ts'
import type { Held } from '../../../shared/quota.ts'
import type { TraceBatch, TraceRequest } from '../../../shared/trace/lines.ts'
import type { Bucket, IamStep } from '../../directory/contract.ts'
import type { MinioAdminRequest } from '../../gateway/features.ts'
import type { Answer } from '../../gateway/http/answer.ts'
import { bufferSource } from '../../gateway/http/source-stream.ts'
import { S3Error } from '../../s3/errors.ts'
import type { Listeners } from '../listening/listeners.ts'
import type { Derivations } from './derivations.ts'
import { type BodyKey, decrypt, deriveKey, encrypt, type KeyRecipe, newRecipe, recipeOf } from './encryption.ts'
import { Fields, invalid } from './fields.ts'

export interface AdminRoute {
  /**
   * The caller's policies must allow one of these actions on some resource. That is checked before the body is read and
   * before a key is derived. IAM then checks each step. The list is empty if the route uses neither IAM nor a key.
   */
  needs: readonly `iam:${string}`[]
  /** Returns the answer, or nothing for status 200 without a body. */
  run(call: AdminCall): Promise<Answer | void>
}

/** Routes by method and name, such as `PUT add-user`. */
export type AdminRoutes = Readonly<Record<string, AdminRoute>>

/** What a node knows about its region. */
export interface RegionFigures {
  region: string
  status(): Promise<RegionStatus>
  takeTrace(request: TraceRequest): Promise<TraceBatch>
  /** Counts the objects and bytes in buckets of this region. */
  usage(buckets: readonly Bucket[]): Promise<ReadonlyMap<BucketId, Held>>
}

/** A part of the status of the cluster. proto/anvil/v1/cluster.proto explains the fields. */
export interface RegionStatus {
  deploymentId: string
  redundancy: { code: string }
  metadata: Record<'global' | 'regional', { state: string }>
  health: { checks: { name: string; subjects: string[] }[] }
  nodes: {
    id: string
    name: string
    unreachable: boolean
    version: string
    state: string
    changedMs: number
    drives: { id: string; state: string; path: string; totalBytes: number; freeBytes: number }[]
  }[]
}

export class AdminCall {
  readonly request: MinioAdminRequest
  /** Makes the streams for answers without an end. */
  readonly listeners: Listeners
  readonly #derivations: Derivations
  readonly #figures: RegionFigures | null
  #key: BodyKey | null = null

  constructor(
    request: MinioAdminRequest,
    derivations: Derivations,
    figures: RegionFigures | null,
    listeners: Listeners,
  ) {
    this.listeners = listeners
    this.request = request
    this.#derivations = derivations
    this.#figures = figures
  }

  get figures(): RegionFigures {
    if (this.#figures === null) throw new S3Error('NotImplemented', 501, 'This gateway does not belong to a node.')
    return this.#figures
  }

  /** Reads a required parameter of the query. @throws S3Error */
  parameter(name: string): string {
    const value = this.request.query.get(name) ?? ''
    if (value === '') throw invalid(`The parameter ${name} is missing.`)
    return value
  }

  /** Whether the caller is the user of this name. */
  isCaller(userName: string): boolean {
    return this.request.permissions.userName === userName
  }

  /** Whether the caller is the root of its tenant, and has this name. */
  isCallingRoot(userName: string): boolean {
    return this.request.caller.root === true && this.isCaller(userName)
  }

  /** Runs one IAM operation that changes nothing. */
  readonly read: IamStep = (action, parameters) => {
    const { directory, permissions } = this.request
    this.request.requireClient()
    return directory.iam(action, new Map(Object.entries(parameters)), permissions)
  }

  /** Runs IAM operations in one transaction. */
  change<T>(work: (iam: IamStep) => Promise<T>): Promise<T> {
    return this.request.directory.iamSteps(this.request.permissions, work)
  }

  async plainBody(): Promise<Fields> {
    return Fields.parse(await this.request.body())
  }

  async encryptedBody(): Promise<Fields> {
    const body = await this.request.body()
    this.#key = await this.#derive(recipeOf(body))
    return Fields.parse(decrypt(this.#key, body))
  }

  /** Uses the key of the request if there is one. So no derivation can fail after a change is made. */
  async encryptedAnswer(value: unknown): Promise<Answer> {
    const bytes = encrypt(this.#key ?? (await this.#derive(newRecipe())), Buffer.from(JSON.stringify(value)))
    return {
      status: 200,
      headers: [
        ['Cache-Control', 'no-store'],
        ['Content-Type', 'application/octet-stream'],
      ],
      body: { kind: 'source', source: bufferSource(bytes), length: bytes.length },
    }
  }

  #derive(recipe: KeyRecipe): Promise<BodyKey> {
    return this.#derivations.run(this.request.caller.tenantId, () => {
      this.request.requireClient()
      return deriveKey(this.request.secret, recipe)
    })
  }
}
