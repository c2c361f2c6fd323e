/** Applies ANVIL_PROVISION_FILE when a node starts. docs/operate/provision.md says what a mistake does to the start. */
import { hostname } from 'node:os'
import { AdminError } from '../../shared/admin-error.ts'
import { AnvilError } from '../../shared/errors.ts'
import { selectBuckets } from '../directory/buckets.ts'
import { isUnavailable } from '../postgres/connection.ts'
import { whileAway } from '../postgres/while-away.ts'
import { applyProvisionFile } from '../provision/apply.ts'
import { readProvisionFile, type ProvisionFile } from '../provision/file.ts'
import { ProvisionError } from '../provision/mistakes.ts'
import { changeLine } from '../provision/run.ts'
import { lastBucketId } from '../objects/last-bucket-id.ts'
import { StartError } from './start-error.ts'
import type { NodeParts } from './start/operator-ports.ts'

const SETTING = 'ANVIL_PROVISION_FILE'

/** Applies the file to the databases of a starting node. @throws StartError */
export type Provision = (node: NodeParts) => Promise<void>

/**
 * Reads the file and its secrets. Call it before the node opens a database.
 * @throws StartError if the file has a mistake
 */
export async function prepareProvisioning(path: string): Promise<Provision> {
  try {
    const file = await readProvisionFile(path, process.env)
    return (node) => provision(file, node)
  } catch (error) {
    throw error instanceof ProvisionError ? startError(error) : error
  }
}

async function provision(file: ProvisionFile, node: NodeParts): Promise<void> {
  const { config, logger, signal, databases, storage, journal, name } = node
  const isAway = (error: unknown): boolean => AnvilError.is(error, 'MetadataUnavailable') || isUnavailable(error)
  try {
    const changes = await whileAway({ what: `for ${SETTING}`, isAway, logger, signal }, () =>
      applyProvisionFile(file, {
        config,
        global: databases.global,
        keyring: storage.keys,
        bucketTable: (bucket) => storage.of(bucket).metadata.buckets,
        lastBucketId: () => lastBucketId(storage.databases),
        classRegion: { metadata: storage.metadata, erasureCode: config.erasureCode, by: SETTING },
        // The first hosts of a new cluster lack the drives of the others. Each node applies the file when it starts.
        postpone: (reason) => {
          logger.warn(
            {},
            `${SETTING}: ${reason}. The next start of a node tries again, and so does "anvil admin apply"`,
          )
          journal.note({ kind: 'provisioning-failed', text: `${name} has left out a part of ${SETTING}: ${reason}` })
        },
        by: { actor: `node@${hostname()}`, action: SETTING },
      }),
    )
    for (const change of changes) logger.info({}, `${SETTING}: ${changeLine(change)}`)
  } catch (error) {
    if (!(error instanceof ProvisionError || error instanceof AdminError)) throw error
    // A tenant can cause such a mistake, for example by taking the name of a bucket. That must not keep the nodes from
    // starting. But a deployment without buckets has nothing to serve, and its operator should see the mistake at once.
    if (error instanceof ProvisionError && !(await hasBuckets(node))) throw startError(error)
    logger.error({}, `the node starts although ${SETTING} has failed: ${error.message}`)
    journal.note({ kind: 'provisioning-failed', text: `${name} could not apply ${SETTING}: ${error.message}` })
  }
  // The refresh updates the caches of this node, and tells the other nodes.
  await node.retrying(() => storage.directory.refresh())
  await node.retrying(() => node.classes.refresh())
}

async function hasBuckets({ storage, retrying }: NodeParts): Promise<boolean> {
  const found = await retrying(() => storage.directory.inquire((client) => selectBuckets(client, null, { limit: 1 })))
  return found.length > 0
}

const startError = ({ lines }: ProvisionError): StartError =>
  new StartError([...lines, `nothing of ${SETTING} was applied, and the node does not start`])
