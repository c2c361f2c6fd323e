/** Test files that only `npm test -- --all` runs. They wait for timeouts, start many nodes, or need other servers. */

export const SLOW_FILES: readonly string[] = []
