/**
 * Loaded into npm, so that it chooses packages for the Node 24 that will run them. On an older system Node, npm would
 * silently leave out the optional packages that need a newer one, such as the binary of the bundler. npm has no setting
 * for this.
 */
Object.defineProperty(process, 'version', { value: `v${require('../../package.json').devDependencies.node}` })
