/** Timeouts for work that cannot be cancelled. The work goes on after the timeout, and a later error of it is dropped. */
import pTimeout from 'p-timeout'

/** Resolves as `work` does. After `ms`, it resolves with what `late` returns, or rejects with what `late` throws. */
export const withTimeout = <Result, Late>(
  ms: number,
  work: PromiseLike<Result>,
  late: () => Late,
): Promise<Result | Late> => pTimeout(work, { milliseconds: Math.max(1, ms), fallback: late })

/** Resolves as `work` does, or with undefined after `ms`. */
export const waitAtMost = <Result>(ms: number, work: PromiseLike<Result>): Promise<Result | undefined> =>
  withTimeout(ms, work, () => undefined)

/** Resolves as `work` does, or rejects after `ms`. */
export const within = <Result>(
  ms: number,
  work: PromiseLike<Result>,
  message = `no answer within ${ms} ms`,
): Promise<Result> =>
  withTimeout(ms, work, () => {
    throw new Error(message)
  })
