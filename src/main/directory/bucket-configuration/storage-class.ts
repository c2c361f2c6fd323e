/** The storage class of new objects whose request names none. The document is the name of the class. */
import type { ConfigurationKind } from './kind.ts'

export const storageClass: ConfigurationKind<string> = { parse: (document) => document }
