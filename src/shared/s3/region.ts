export const US_EAST_1 = 'us-east-1'

/**
 * The name that clients get for a region. `local` means that nobody chose one. Clients were not told a region either,
 * so they take this one for us-east-1, and some stop when an answer names another.
 */
export const regionForClients = (region: string): string => (region === 'local' ? US_EAST_1 : region)
