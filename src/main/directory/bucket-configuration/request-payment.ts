/**
 * Who pays for requests on AWS. Anvil bills nobody, but other tenants must say that they would pay. Not set: the owner.
 */
import type { ConfigurationKind } from './kind.ts'

export const requestPayment: ConfigurationKind<'Requester'> = { parse: () => 'Requester' }
