/** The directory: which tenants, users and buckets the deployment has. README.md has the overview. */
export { openDirectory, type CachedDirectory, type DirectoryOptions } from './cached-directory.ts'
export type { Change } from './change-feed.ts'
export { connectionOf, type ListedDatabase } from './regional-databases.ts'
export { DeploymentError } from './deployment.ts'
export { prepareDatabases, type PreparedDatabases, type PrepareOptions } from './prepare-databases.ts'
