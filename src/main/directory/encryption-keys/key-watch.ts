/**
 * Reports the encryption keys of this node, and switches its keyring when its first key may be used (rule
 * `encryption-keys`). It polls only while a key waits, or while commits with the earlier key are under way.
 */
import type { ClientBase } from 'pg'
import type { DeploymentId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { EncryptionKey } from '../../secrets/keyring.ts'
import type { NodeKeyring } from '../../secrets/node-keyring.ts'
import type { CachedDirectory } from '../cached-directory.ts'
import { checkKeys, DeploymentError } from '../deployment.ts'
import {
  listedProcesses,
  noteLeases,
  readLeases,
  recordNewKey,
  reportKeys,
  underKeysLock,
  withdrawKeys,
  type LeaseHolder,
  type Leases,
} from './node-keys.ts'
import { recordedKeys, writingKeyId } from './recorded-keys.ts'

export interface KeyWatchOptions {
  directory: Pick<CachedDirectory, 'inquire' | 'health'>
  /** The nodes in the first database of the region. */
  nodes: { leaseHolders(): Promise<LeaseHolder[]> }
  deploymentId: DeploymentId
  region: string
  processId: string
  keys: readonly EncryptionKey[]
  keyring: NodeKeyring
  logger: Logger
  /** The time between two polls. */
  pauseMs(): number
  /** Called if the deployment needs a key that this node lacks, for example after the node was cut off for hours. */
  onLacking(why: DeploymentError): void
}

export class KeyWatch {
  readonly #options: KeyWatchOptions
  #looking: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | undefined
  #isStopped = false
  #needsLeases = true
  #warning = ''

  constructor(options: KeyWatchOptions) {
    this.#options = options
  }

  /** Why this node does not write with its first key, or '' if it does. */
  get warning(): string {
    return this.#warning
  }

  /**
   * Chooses the key to write with. The node must hold its lease. After a failure, it may be called again.
   * @throws DeploymentError if the node lacks a key, AnvilError MetadataUnavailable
   */
  start(): Promise<void> {
    const first = this.#looking.then(() => this.#look())
    this.#looking = first.catch(() => {}) // The caller gets the error.
    return first
  }

  /** Call it when the recorded keys may have changed. */
  look(): void {
    const { logger, onLacking } = this.#options
    this.#looking = this.#looking
      .then(() => this.#look())
      .catch((error: unknown) => {
        if (error instanceof DeploymentError) return onLacking(error)
        logger.warn({ err: error }, 'the encryption keys of the deployment could not be read, trying again')
        this.#lookLater()
      })
  }

  /** Call it when the node writes nothing any more. If the row stays, the other nodes of the region remove it. */
  async stop(): Promise<void> {
    const { directory, processId } = this.#options
    this.#isStopped = true
    clearTimeout(this.#timer)
    await this.#looking
    if (directory.health().state === 'ok') await directory.inquire((client) => withdrawKeys(client, processId))
  }

  #lookLater(): void {
    clearTimeout(this.#timer)
    if (!this.#isStopped) this.#timer = setTimeout(() => this.look(), this.#options.pauseMs())
  }

  async #look(): Promise<void> {
    if (this.#isStopped) return
    const { directory, nodes, region, keyring, logger } = this.#options
    const leases = this.#needsLeases
      ? await readLeases(region, await directory.inquire((client) => listedProcesses(client, region)), nodes)
      : null
    const { keyId, warning, needsLeases, isReported } = await directory.inquire((client) =>
      underKeysLock(client, leases === null ? 'shared' : 'exclusive', () => this.#report(client, leases)),
    )
    if (keyring.keyIds.length > 1 && !keyring.usedKeyIds().includes(keyId))
      logger.info({ keyId }, `this node writes with encryption key ${keyId}`)
    keyring.switchTo(keyId)
    this.#warning = warning
    this.#needsLeases = needsLeases
    if (needsLeases || !isReported) this.#lookLater()
  }

  /** @returns `isReported` is false while the row of this node names more keys than the one to write with */
  async #report(
    client: ClientBase,
    leases: Leases | null,
  ): Promise<{ keyId: string; warning: string; needsLeases: boolean; isReported: boolean }> {
    const { deploymentId, processId, keys, keyring } = this.#options
    const { keyIds } = keyring
    const first = keys[0]!
    await checkKeys(client, deploymentId, keys)
    let warning = ''
    if (leases !== null) {
      await noteLeases(client, leases)
      await reportKeys(client, processId, keyIds, keyring.usedKeyIds())
      warning = await recordNewKey(client, first)
    }
    const recorded = await recordedKeys(client)
    // `checkKeys` has found all recorded keys, and one of them is never retired.
    const keyId = writingKeyId(keyIds, recorded)!
    const used = [...new Set([keyId, ...keyring.usedKeyIds()])]
    const hasRow = await reportKeys(client, processId, keyIds, used)
    const isRetired = recorded.retired.includes(first.id)
    if (isRetired)
      warning = `the first key of ANVIL_SECRET_ENCRYPTION_KEY (${first.id}) was replaced: put key ${keyId} first`
    return { keyId, warning, needsLeases: !hasRow || (keyId !== first.id && !isRetired), isReported: used.length === 1 }
  }
}
