/** Lifecycle rules, as a JSON array. The S3 operation has checked them. */
import type { LifecycleRule } from '../../../shared/s3/lifecycle.ts'
import type { ConfigurationKind } from './kind.ts'

export const lifecycle: ConfigurationKind<readonly LifecycleRule[]> = {
  parse: (document) => JSON.parse(document) as LifecycleRule[],
}
