/** Plots of the region's requests in the last hour. */
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { api, type TrafficStep } from '../../api/cluster.ts'
import { bytes, number } from '../../ui/format.ts'
import { Outdated } from '../../ui/page.tsx'
import { Plot } from './plot.tsx'

const HOUR_MS = 3_600_000

interface Answer {
  stepMs: number
  nodes: number
  steps: TrafficStep[]
}

/** Polls the traffic data. The first request loads the last hour, and later ones load only newer data points. */
function useTraffic(): { steps: readonly TrafficStep[]; stepMs: number; error: unknown } {
  const [error, setError] = useState<unknown>(null)
  const [state, setState] = useState<{ steps: readonly TrafficStep[]; stepMs: number }>({ steps: [], stepMs: 10_000 })
  useEffect(() => {
    const abort = new AbortController()
    let steps: readonly TrafficStep[] = []
    const look = async (): Promise<void> => {
      try {
        const last = steps.at(-1)?.endMs ?? 0
        const answer = await api<Answer>('GET', `/cluster/metrics?after=${last}`, { signal: abort.signal })
        // Two requests may overlap and return the same data points. Add only those that are newer than the last known
        // one.
        const known = steps.at(-1)?.endMs ?? 0
        steps = [...steps, ...answer.steps.filter(({ endMs }) => endMs > known)].filter(
          ({ endMs }) => endMs > Date.now() - HOUR_MS,
        )
        setState({ steps, stepMs: answer.stepMs })
        setError(null)
      } catch (problem) {
        // The plots keep their old data, and the next poll tries again.
        if (!abort.signal.aborted) setError(problem)
      }
    }
    void look()
    const timer = setInterval(() => document.visibilityState === 'visible' && void look(), state.stepMs)
    return () => {
      clearInterval(timer)
      abort.abort()
    }
  }, [])
  return { ...state, error }
}

const RATE = (value: number): string => `${bytes(Math.round(value))}/s`
const MS = (value: number): string =>
  value >= 1000 ? `${(value / 1000).toPrecision(2)} s` : `${value < 10 ? value.toFixed(1) : Math.round(value)} ms`
const EACH_SECOND = (value: number): string =>
  `${value < 10 && value > 0 ? value.toFixed(1) : number(Math.round(value))}/s`

export function Traffic(): VNode {
  const { steps, stepMs, error } = useTraffic()
  const seconds = stepMs / 1000
  const of = <T,>(read: (step: TrafficStep) => T): T[] => steps.map(read)
  const times = of(({ endMs }) => endMs / 1000)
  return (
    <section class="plots" aria-label="Traffic of the last hour">
      {error !== null && <Outdated what="The traffic" error={error} />}
      <Plot
        title="Throughput"
        times={times}
        write={RATE}
        isBinary
        lines={[
          { name: 'in', values: of(({ receivedBytes }) => receivedBytes / seconds) },
          { name: 'out', values: of(({ sentBytes }) => sentBytes / seconds) },
        ]}
      />
      <Plot
        title="Latency"
        times={times}
        write={MS}
        lines={[
          { name: 'median', values: of(({ requests, p50Ms }) => (requests === 0 ? null : p50Ms)) },
          { name: '99%', values: of(({ requests, p99Ms }) => (requests === 0 ? null : p99Ms)) },
        ]}
      />
      <Plot
        title="Requests"
        times={times}
        write={EACH_SECOND}
        lines={[
          { name: 'all', values: of(({ requests }) => requests / seconds) },
          { name: 'errors', values: of(({ errors }) => errors / seconds), bad: true },
        ]}
      />
    </section>
  )
}
