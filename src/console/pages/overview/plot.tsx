/** A plot over the last hour. The cursors of all plots of a page move together. */
import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import { isDark } from '../../theme.ts'

interface Line {
  name: string
  /** The values of the line. null marks a time without a value. */
  values: readonly (number | null)[]
  bad?: boolean
}

interface PlotProps {
  title: string
  /** The times of the values, in seconds since 1970. */
  times: readonly number[]
  lines: readonly [Line, Line]
  write: (value: number) => string
  /** Whether the values are bytes, so that the axis has its marks at powers of two. */
  isBinary?: boolean
}

const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power)
const HEIGHT_PX = 132
const HOUR_SECONDS = 3600
/** The shortest time that a plot shows. A new node would otherwise show an almost empty hour. */
const LEAST_SECONDS = 600
const sync = uPlot.sync('traffic')

export function Plot({ title, times, lines, write, isBinary = false }: PlotProps): VNode {
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | null>(null)
  const [at, setAt] = useState<number | null>(null)
  const chosen = isDark.value

  useEffect(() => {
    const element = box.current!
    const color = (name: string): string => resolved(element, name)
    const colors = lines.map(({ bad }, i) => color(bad === true ? '--bad' : i === 0 ? '--accent' : '--plot-second'))
    const axis: uPlot.Axis = {
      stroke: color('--muted'),
      font: '11px Aileron, system-ui, sans-serif',
      grid: { stroke: color('--line'), width: 1 },
      ticks: { show: false },
    }
    const made = new uPlot(
      {
        width: element.clientWidth,
        height: HEIGHT_PX,
        padding: [8, 16, 0, 0],
        legend: { show: false },
        cursor: { sync: { key: sync.key }, y: false, points: { size: 6 }, drag: { x: false, y: false } },
        scales: {
          x: {
            range: (_, first) => [
              Math.max(now() - HOUR_SECONDS, Math.min(first ?? Infinity, now() - LEAST_SECONDS)),
              now(),
            ],
          },
          y: { range: (_, __, max) => [0, Math.max(max * 1.1, 1e-9)] },
        },
        axes: [
          {
            ...axis,
            grid: { show: false },
            size: 22,
            space: 70,
            values: (_, splits) => splits.map((time) => new Date(time * 1000).toTimeString().slice(0, 5)),
          },
          {
            ...axis,
            size: 66,
            space: 34,
            ...(isBinary ? { incrs: POWERS_OF_TWO } : {}),
            values: (_, splits) => splits.map((value) => (value === 0 ? '0' : write(value))),
          },
        ],
        series: [
          {},
          ...lines.map((_, i): uPlot.Series => ({
            stroke: colors[i]!,
            width: 1.5,
            points: { show: false },
            spanGaps: true,
            ...(i === 0 ? { fill: `color-mix(in srgb, ${colors[i]!} 9%, transparent)` } : {}),
          })),
        ],
        hooks: { setCursor: [({ cursor }) => setAt(cursor.idx ?? null)] },
      },
      [[], [], []],
      element,
    )
    plot.current = made
    const watcher = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT_PX }))
    watcher.observe(element)
    return () => {
      watcher.disconnect()
      made.destroy()
    }
  }, [chosen])
  useEffect(() => {
    plot.current?.setData([[...times], ...lines.map(({ values }) => [...values])] as uPlot.AlignedData)
  }, [times.at(-1), times.length, chosen])

  const shown = at ?? times.length - 1
  return (
    <figure class="card plot" aria-label={title}>
      <figcaption>
        <b class="grow">{title}</b>
        {lines.map(({ name, values, bad }, i) => (
          <span key={name} class={`plot-value ${bad === true ? 'bad' : i === 0 ? 'first' : 'second'}`}>
            <span class="muted">{name}</span> {values[shown] == null ? '–' : write(values[shown])}
          </span>
        ))}
      </figcaption>
      <div ref={box} aria-hidden="true" />
    </figure>
  )
}

const now = (): number => Date.now() / 1000

/** The computed color of a CSS variable. Canvases do not support `light-dark()`. */
function resolved(element: HTMLElement, name: string): string {
  element.style.color = `var(${name})`
  const { color } = getComputedStyle(element)
  element.style.color = ''
  return color
}
