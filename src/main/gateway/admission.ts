/** Counts each client's running requests, and refuses clients that exceed their rate limit or their fair share. */
import type { MaybePromise } from '../../shared/maybe-promise.ts'
import type { Caller, Directory } from '../directory/contract.ts'
import type { ClientRequest } from './client-request.ts'
import type { DocumentMemory } from './document-memory.ts'
import { addressHolder, userHolder } from './holder.ts'
import type { RequestHead } from './http/exchange.ts'
import type { Proxies } from './http/proxies.ts'
import type { KeptBytes } from './http/request-body.ts'
import type { AnyOperation } from './operations/operation.ts'
import type { RateLimits } from './rate-limits.ts'
import type { RequestShares } from './request-shares.ts'

export interface AdmissionComponents {
  directory: Pick<Directory, 'used'>
  proxies: Proxies
  plaintextTokens: boolean
  shares: RequestShares
  rateLimits: RateLimits
  documentMemory: DocumentMemory
}

export class Admission {
  readonly #components: AdmissionComponents

  constructor(components: AdmissionComponents) {
    this.#components = components
  }

  /** Returns the client's IP address. Behind a trusted proxy, the address comes from X-Forwarded-For. */
  clientAddress({ remoteAddress, headers }: RequestHead): string {
    return this.#components.proxies.client(remoteAddress, headers.get('x-forwarded-for'))
  }

  /** Whether a bearer token is accepted in this request. Whoever reads a token on the network can use it. */
  mayCarryToken(head: RequestHead): boolean {
    return this.#components.plaintextTokens || this.#components.proxies.isConfidential(head)
  }

  /**
   * Records that the access key was used, and checks the key's rate limit.
   * @throws AnvilError SlowDown
   */
  countForKey(request: ClientRequest, caller: Caller | null, service = 's3'): void {
    if (caller === null) return
    request.tenantId = caller.tenantId
    request.user = caller
    this.#components.directory.used(caller, service)
    this.checkRate(request, caller)
  }

  /** @throws AnvilError SlowDown when the access key exceeds its rate limit */
  checkRate(request: ClientRequest, caller: Caller): void {
    if (caller.rateLimit !== undefined) request.spend = this.#components.rateLimits.admit(caller)
  }

  /** Counts the request against its user's fair share until `release`. Anonymous requests count by client address. */
  take(request: ClientRequest, caller: Caller | null): void {
    request.holder = caller === null ? addressHolder(this.clientAddress(request.served.head)) : userHolder(caller)
    this.#components.shares.take(request.holder)
  }

  release({ holder }: ClientRequest): void {
    if (holder !== null) this.#components.shares.give(holder)
  }

  /**
   * Checks that the client is within its fair share. Call this method after `take`.
   * @throws AnvilError SlowDown if connections or the database are scarce, and the client uses more than its share
   */
  checkShare({ holder }: ClientRequest): void {
    this.#components.shares.check(holder!)
  }

  /**
   * Like `checkShare`. If the operation transfers object data, this method also checks the client's share of memory,
   * and may wait until memory is free.
   */
  checkShareFor(request: ClientRequest, { carriesBytes }: AnyOperation): MaybePromise<void> {
    return carriesBytes === true ? this.#components.shares.checkWithMemory(request.holder!) : this.checkShare(request)
  }

  /**
   * Returns a counter for the bytes of this client's XML and form bodies in memory. The counter refuses bytes beyond a
   * limit (document-memory.ts). Call this method after `take`.
   */
  documentMemory({ holder }: ClientRequest): KeptBytes {
    return this.#components.documentMemory.of(holder!)
  }
}
