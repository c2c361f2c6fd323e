/** Waits while the hub limits the rate of requests. */
import { setTimeout as sleep } from 'node:timers/promises'
import { formatAge } from '../../../shared/amounts.ts'
import { printNotice } from '../output.ts'

/** The hub counts in windows of five minutes. Nobody wants a command to wait much longer in silence. */
const MAX_WAIT_SECONDS = 3600
const MAX_WAITS = 10

/** Until when the last notice has said to wait. Downloads that meet the same limit share one notice. */
let announcedUntilMs = 0

/** Sends the request again after status 429, if the response says when. Returns the last response. */
export async function withinRateLimit(
  hub: string,
  signal: AbortSignal | undefined,
  send: () => Promise<Response>,
): Promise<Response> {
  for (let waits = 0; ; waits++) {
    const response = await send()
    const seconds = response.status === 429 ? secondsToWait(response.headers) : null
    if (seconds === null || seconds > MAX_WAIT_SECONDS || waits === MAX_WAITS) return response
    await response.body?.cancel()
    // The hub rounds its seconds down.
    const waitMs = (seconds + 1) * 1000
    if (Date.now() >= announcedUntilMs) {
      announcedUntilMs = Date.now() + seconds * 1000
      printNotice(`anvil: ${hub} limits the rate of requests. Waiting ${formatAge(waitMs)}`)
    }
    await sleep(waitMs, undefined, { signal })
  }
}

/** Reads `RateLimit: "api";r=0;t=55` (draft-ietf-httpapi-ratelimit-headers), or else the seconds of Retry-After. */
export function secondsToWait(headers: Headers): number | null {
  const usedUp = (headers.get('ratelimit') ?? '').split(',').filter((limit) => /;\s*r\s*=\s*0+\b/.test(limit))
  const seconds = usedUp.flatMap((limit) => /;\s*t\s*=\s*(\d+)/.exec(limit)?.[1] ?? []).map(Number)
  if (seconds.length > 0) return Math.max(...seconds)
  const retryAfter = headers.get('retry-after') ?? ''
  return /^\d+$/.test(retryAfter) ? Number(retryAfter) : null
}
