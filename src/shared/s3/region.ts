export const US_EAST_1 = 'us-east-1'

/**
 * The name that clients get for a region. `local` means that the operator has chosen no name. Clients then assume
 * us-east-1, and some of them fail if an answer names another region.
 */
export const regionForClients = (region: string): string => (region === 'local' ? US_EAST_1 : region)
