/** The metrics of the kinds of drives, and of storage classes. */
import { Gauge, type Registry } from 'prom-client'
import { kindSpace } from '../../../shared/text/class-space.ts'
import type { LocalDrive } from '../../cluster/drives/local-drives.ts'
import type { ClassSpace } from '../../metadata/contract.ts'

export interface SpaceMetricsSources {
  ownDrives(): readonly Pick<LocalDrive, 'kind' | 'state' | 'fileSystem' | 'totalBytes' | 'freeBytes'>[]
  /** The figures of the whole region. Only one node has them, because they take a scan of all placement groups. */
  classes(): Promise<readonly ClassSpace[]>
}

const CLASS_FIELDS = [
  ['anvil_class_object_bytes', 'Bytes of objects in a storage class. One node of the region reports it', 'objectBytes'],
  ['anvil_class_stored_bytes', 'What these objects take on the drives', 'storedBytes'],
  ['anvil_class_moving_bytes', 'Bytes of objects that wait for the code or kind of their class', 'movingBytes'],
] as const

/** Returns the function that updates them. */
export function spaceMetrics(registry: Registry, sources: SpaceMetricsSources): () => Promise<void> {
  const gauge = (name: string, help: string, label: string): Gauge =>
    new Gauge({ name, help, labelNames: [label], registers: [registry] })
  const total = gauge('anvil_kind_total_bytes', "The size of this node's drives of one kind", 'kind')
  const used = gauge('anvil_kind_used_bytes', "What this node's drives of one kind use", 'kind')
  const ofClasses = CLASS_FIELDS.map(([name, help, field]) => ({ metric: gauge(name, help, 'class'), field }))
  return async () => {
    const classes = await sources.classes()
    for (const metric of [total, used, ...ofClasses.map((one) => one.metric)]) metric.reset()
    for (const one of kindSpace([{ drives: sources.ownDrives().filter(({ state }) => state !== 'offline') }])) {
      total.set({ kind: one.kind }, one.total)
      used.set({ kind: one.kind }, one.used)
    }
    for (const { metric, field } of ofClasses) for (const one of classes) metric.set({ class: one.name }, one[field])
  }
}
