/** Loads the data of a page. The page first shows the data of the last visit, then the new data. */
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import { BoundedMap } from '../../shared/cache/bounded-map.ts'

const MAX_KEPT = 200
const kept = new BoundedMap<string, unknown>(MAX_KEPT)

export interface Loaded<T> {
  value: T | undefined
  error: unknown
  reload: () => Promise<void>
  /** Sets the value without a request, for example after a change. */
  put: (value: T) => void
}

/** Loads data and caches it under `key`. When the key changes, the hook loads again. */
export function useLoad<T>(key: string, load: (signal: AbortSignal) => Promise<T>, { everyMs = 0 } = {}): Loaded<T> {
  const [, redraw] = useState(0)
  const state = useRef<{ key: string; value: T | undefined; error: unknown; abort: AbortController | null }>({
    key: '',
    value: undefined,
    error: null,
    abort: null,
  })
  if (state.current.key !== key) {
    state.current.abort?.abort()
    state.current = { key, value: kept.get(key) as T | undefined, error: null, abort: null }
  }
  const latest = useRef(load)
  latest.current = load

  const reload = useCallback(async () => {
    const current = state.current
    current.abort?.abort()
    const abort = (current.abort = new AbortController())
    try {
      const value = await latest.current(abort.signal)
      if (abort.signal.aborted) return
      keep(key, value)
      current.value = value
      current.error = null
    } catch (error) {
      if (abort.signal.aborted) return
      current.error = error
    }
    current.abort = null
    redraw((count) => count + 1)
  }, [key])

  useEffect(() => {
    void reload()
    // Reload every `everyMs`, but not while a load is running. A reload aborts the running load, so with slow responses
    // the page would never get any data.
    const timer =
      everyMs > 0
        ? setInterval(
            () => document.visibilityState === 'visible' && state.current.abort === null && void reload(),
            everyMs,
          )
        : undefined
    return () => {
      clearInterval(timer)
      state.current.abort?.abort()
    }
  }, [reload, everyMs])

  const put = useCallback(
    (value: T) => {
      // Abort a running load. It began before this change, and would overwrite the new value with the old one.
      state.current.abort?.abort()
      state.current.abort = null
      keep(key, value)
      state.current.value = value
      redraw((count) => count + 1)
    },
    [key],
  )
  return { value: state.current.value, error: state.current.error, reload, put }
}

function keep(key: string, value: unknown): void {
  kept.set(key, value)
}

/** Clears the cache of `useLoad`, so that the next user who signs in does not see this user's data. */
export const forgetLoaded = (): void => kept.clear()
