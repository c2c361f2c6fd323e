/** The name under which this node shows its host to operators. */
import { hostname } from 'node:os'

export const hostName = (): string => hostname()
