/** The holder of a request: whose fair share of a limit the request counts against. */
import { clientNetwork } from '../../shared/client-network.ts'
import type { App } from '../directory/contract.ts'

/** A user with all its keys and sessions, as `TENANT USER`. For anonymous requests, the client's address. */
export type Holder = string

export const userHolder = ({ tenantId, userId, clientId }: Pick<App, 'tenantId' | 'userId' | 'clientId'>): Holder =>
  `${tenantId} ${userId ?? clientId}`

export const addressHolder = (address: string): Holder => clientNetwork(address)

/** The tenant of a user. An address is a group by itself. */
export function groupOf(holder: Holder): string {
  const space = holder.indexOf(' ')
  return space < 0 ? holder : holder.slice(0, space)
}
