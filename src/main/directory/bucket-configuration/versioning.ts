/**
 * That the bucket has versions, or had them before versioning was suspended. It is set before the regional database
 * keeps the first one, and never removed. What S3 calls the versioning state is in the regional database, where each
 * commit asks for it: this is for answers that only depend on whether there can be versions.
 * `{"defaultRetention":false}`
 */
import { invalidConfiguration, type ConfigurationKind } from './kind.ts'

export interface HasVersions {
  /** New versions are locked: their uploads must come with a digest. */
  defaultRetention: boolean
}

export const versioning: ConfigurationKind<HasVersions> = {
  parse(document) {
    const { defaultRetention } = JSON.parse(document) as Record<string, unknown>
    if (typeof defaultRetention !== 'boolean')
      throw invalidConfiguration('MalformedXML', 'defaultRetention must be true or false')
    return { defaultRetention }
  },
}
