import assert from 'node:assert/strict'
import type { DeploymentId, NodeId } from '../../../src/shared/ids.ts'
import { PeerRefusal } from '../../../src/main/cluster/transport/contract.ts'
import type { FrameChannel } from '../../../src/main/cluster/transport/frames.ts'
import { handshake } from '../../../src/main/cluster/transport/handshake.ts'
import type { FuzzTarget } from '../target.ts'

const ours = {
  nodeId: 'node-a' as NodeId,
  processId: 'process',
  deploymentId: 'd'.repeat(32) as DeploymentId,
  region: 'eu',
  clusterSecrets: ['secret'],
}
const hello = JSON.stringify({
  oldest: 1,
  newest: 1,
  nonce: Buffer.alloc(32).toString('base64'),
  processId: 'p',
  deploymentId: ours.deploymentId,
  region: 'eu',
  clockMs: 1,
})
const proof = JSON.stringify({ proof: Buffer.alloc(32).toString('base64') })

/** A peer that does not know the secret and sends these lines one after the other. */
function channelOf(lines: string[]): FrameChannel {
  return {
    send: () => {},
    receive: async () => (lines.length === 0 ? null : Buffer.from(lines.shift()!)),
    end: async () => {},
    abort: () => {},
  }
}

export default {
  seeds: [`${hello}\n${proof}\n{"done":true}`, `${hello}\n{"refused":"wrong-secret"}`],
  tokens: ['"proof"', '"refused"', 'null', '[]', '{}', '""', '1e400', '\\u0000', '"__proto__":'],
  async check(input) {
    for (const role of ['dialler', 'listener'] as const) {
      await assert.rejects(
        handshake(channelOf(input.toString('latin1').split('\n')), role, ours, 'node-b' as NodeId),
        PeerRefusal,
      )
    }
  },
} satisfies FuzzTarget
