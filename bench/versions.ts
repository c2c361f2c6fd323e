/**
 * What versions cost a small PUT. One node, and two buckets that take the load in turns: whatever else slows the
 * machine down slows both.
 */
import { signedRequest } from '../test/support/raw-http.ts'
import { s3Path } from '../test/support/sigv4.ts'
import { startAnvil } from './anvil-target.ts'
import { KIB } from './cases.ts'
import { BUCKET, createBucket, measure } from './measure.ts'
import { throughput } from './report.ts'

const VERSIONED = 'bench-versioned'
const TIMES = { warmUpMs: 500, measureMs: 1500 }

/** PUTs with versions, as a fraction of those without: the median of all rounds. */
export async function measureVersions(rounds: number): Promise<number> {
  const target = await startAnvil({ workers: null, gatewayThreads: null, drives: 1 })
  try {
    for (const bucket of [BUCKET, VERSIONED]) await createBucket(target, bucket)
    const body = Buffer.from('<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>')
    const enabled = await signedRequest(target.port, target.credentials, {
      method: 'PUT',
      path: s3Path(VERSIONED),
      query: { versioning: '' },
      body,
    })
    if (enabled.status !== 200) throw new Error(`versioning could not be enabled: ${enabled.status} ${enabled.text}`)
    const run = async (bucket: string): Promise<number> =>
      throughput(
        await measure(
          target,
          { operation: 'PUT', sizeBytes: 4 * KIB, connections: 64, signedPayload: false },
          0,
          { sizes: [], ...TIMES },
          bucket,
        ),
      )
    const fractions: number[] = []
    for (let round = 0; round < rounds; round++) {
      // Each of them goes first as often as the other.
      const first = round % 2 === 0 ? await run(VERSIONED) : null
      const without = await run(BUCKET)
      fractions.push((first ?? (await run(VERSIONED))) / without)
    }
    return fractions.toSorted((a, b) => a - b)[Math.floor(fractions.length / 2)]!
  } finally {
    await target.stop()
  }
}
