/** `anvil --join TOKEN`, before the node starts. */
import { loadNative } from '../../shared/load-native.ts'
import type { Config } from '../config/contract.ts'
import { isMember, joinByToken } from '../joining/new-host.ts'
import { parseToken } from '../joining/token.ts'
import { loadIdentity } from '../node/node-id.ts'
import { publicAddresses } from '../node/own-addresses.ts'
import { hostAndPort } from '../node/peers.ts'
import { restartProcess } from '../node/restart.ts'
import { VERSION } from '../node/version.ts'
import { printNotice } from './output.ts'

/**
 * Returns if this host is a member already. Otherwise it joins, and the process starts again with its new settings.
 * @throws AdminError
 */
export async function joinUnlessMember(config: Config, text: string): Promise<void> {
  const token = parseToken(text)
  if (isMember(config, token)) return
  const native = loadNative()
  native.init({ memoryLimitBytes: config.memoryLimitBytes, logFilter: 'error', runtimeThreads: 2 })
  const driveProblem = async (path: string): Promise<string> => {
    const found = await native.probeDrive(path)
    if (found.state === 'foreign') return `holds other files (${found.found})`
    const isOthers = found.state === 'drive' && found.deploymentId !== token.deploymentId
    return isOthers ? `holds a drive of another deployment (${found.deploymentId})` : ''
  }
  const [host, port] = hostAndPort(config.quicBindAddr)
  await joinByToken({
    config,
    token,
    version: VERSION,
    identity: () => loadIdentity(config.stateDir),
    listen: { host, port },
    addrs: (bound) => publicAddresses(config, bound),
    driveProblem,
  })
  printNotice(`anvil: this host has joined deployment ${token.deploymentId}. Later starts need no token.`)
  restartProcess()
}
