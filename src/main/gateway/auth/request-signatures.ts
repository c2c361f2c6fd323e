/** Gives `authenticate` the data that it needs to verify the signature of one S3 request. */
import type { Caller, Directory } from '../../directory/contract.ts'
import type { SigningKeys } from '../../s3/signing-key.ts'
import type { ClientRequest } from '../client-request.ts'
import type { AuthenticateContext } from './authenticate.ts'

interface Components {
  directory: AuthenticateContext['directory'] & Pick<Directory, 'bucket'>
  keys: SigningKeys
  region: string
  signatureV2: boolean
}

export class RequestSignatures implements AuthenticateContext {
  readonly #components: Components
  readonly #request: ClientRequest

  constructor(components: Components, request: ClientRequest) {
    this.#components = components
    this.#request = request
  }

  get directory(): AuthenticateContext['directory'] {
    return this.#components.directory
  }

  get keys(): SigningKeys {
    return this.#components.keys
  }

  get region(): string {
    return this.#components.region
  }

  get signatureV2(): boolean {
    return this.#components.signatureV2
  }

  get nowMs(): number {
    return this.#request.startedMs
  }

  get caller(): Caller | null | undefined {
    return this.#request.caller
  }

  get tokenIssuedMs(): number | undefined {
    return this.#request.tokenIssuedMs
  }

  get hostedBucket(): string | undefined {
    const { address } = this.#request
    return address?.virtualHost === true ? address.bucket : undefined
  }

  get asksForRegion(): boolean {
    const { operation } = this.#request
    return operation === 'GetBucketLocation' || operation === 'ListBuckets'
  }

  async bucketRegion(): Promise<string | null> {
    const { bucketName } = this.#request
    return bucketName === '' ? null : ((await this.#components.directory.bucket(bucketName))?.region ?? null)
  }
}
