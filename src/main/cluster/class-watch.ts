/** Keeps the storage classes in this node's view of the drives up to date. */
import type { Logger } from '../../shared/logger.ts'
import { lookOnNews, type RegionNews } from '../../shared/region-news.ts'
import type { MetadataPart } from '../metadata/contract.ts'
import type { ClusterDrives } from './cluster-drives.ts'

export interface ClassWatchOptions {
  metadata: MetadataPart<{ classes: 'list' }>
  drives: Pick<ClusterDrives, 'setClasses'>
  news: RegionNews
  nodes(): number
  logger: Logger
}

export interface ClassWatch {
  /** Reads the classes now. @throws AnvilError MetadataUnavailable */
  refresh(): Promise<void>
  stop(): void
}

const LEAST_PAUSE_MS = 500
/** All nodes together read the classes at most this often. */
const READS_PER_SECOND = 50

export function watchClasses(options: ClassWatchOptions): ClassWatch {
  const { metadata, drives, news, logger } = options
  const refresh = async (): Promise<void> => drives.setClasses(await metadata.classes.list())
  const looking = lookOnNews({
    news,
    everyMs: () => Math.max(LEAST_PAUSE_MS, (options.nodes() * 1000) / READS_PER_SECOND),
    look: () =>
      refresh().then(
        () => true,
        (error: unknown) => {
          logger.debug({ err: error }, 'the storage classes could not be read, trying again')
          return false
        },
      ),
  })
  return { refresh, stop: () => looking.stop() }
}
