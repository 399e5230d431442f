import type { JSX } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import uPlot from 'uplot'
import { zoneOffset } from './parts.js'

/** Running totals by the name of their series, at a moment of the server's uptime. */
export interface Reading {
  readonly wallMs: number
  readonly uptimeMs: number
  readonly totals: Readonly<Record<string, number>>
}

const HEIGHT = 190
/** The room that the last time on the axis needs beyond its tick. */
const HALF_A_LABEL = 48
/** These stand out against both the light and the dark background. */
const COLOURS = ['#3b82f6', '#e08a00', '#d6488b', '#14a38b', '#8b6cf0', '#7f8c1f']
const AXIS = { stroke: '#858e9c', grid: { stroke: '#858e9c30', width: 1 }, ticks: { show: false } }

export function RateChart({
  label,
  readings,
}: {
  readonly label: string
  readonly readings: readonly Reading[]
}): JSX.Element {
  const frame = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot>()
  const names = Object.keys(readings.at(-1)?.totals ?? {})
  useEffect(() => {
    const element = frame.current!
    const series = names.map((name, index) => ({
      label: name,
      stroke: COLOURS[index % COLOURS.length]!,
      width: 2,
      // Without a cursor the legend shows the latest value.
      value: (chart: uPlot, at: number | null, series: number) => at ?? chart.data[series]?.at(-1) ?? '–',
      points: { show: false },
    }))
    const scales: uPlot.Scales = { y: { range: (_, __, most) => [0, Math.max(1, 1.1 * most)] } }
    const size = () => ({ width: element.clientWidth, height: HEIGHT })
    const axes = [
      { ...AXIS, space: 130, size: 30, values: (_: uPlot, at: number[]) => at.map(clockTime) },
      AXIS,
    ]
    const made = new uPlot(
      {
        ...size(),
        series: [{ value: (_, at) => (at ? clockTime(at) : 'now') }, ...series],
        axes,
        scales,
        padding: [null, HALF_A_LABEL, null, null],
      },
      [[]],
      element,
    )
    plot.current = made
    const observer = new ResizeObserver(() => made.setSize(size()))
    observer.observe(element)
    return () => {
      observer.disconnect()
      made.destroy()
    }
  }, [names.join()])
  useEffect(() => {
    const times = readings.slice(1).map(({ wallMs }) => wallMs / 1000)
    plot.current?.setData([times, ...names.map((name) => ratesOf(readings, name))])
  }, [readings])
  const latest = names.map((name) => `${name} ${ratesOf(readings.slice(-2), name)[0] ?? 0}`)
  return <div ref={frame} role="img" aria-label={`${label}: ${latest.join(', ')}`} />
}

function clockTime(seconds: number): string {
  const ms = seconds * 1000
  return `${new Date(ms).toTimeString().slice(0, 8)} ${zoneOffset(ms)}`
}

/** A restart of the server leaves a gap, since its totals begin again. */
function ratesOf(readings: readonly Reading[], name: string): (number | null)[] {
  return readings.slice(1).map((reading, index) => {
    const before = readings[index]!
    const seconds = (reading.uptimeMs - before.uptimeMs) / 1000
    const added = (reading.totals[name] ?? Number.NaN) - (before.totals[name] ?? Number.NaN)
    return seconds > 0 && added >= 0 ? Math.round((10 * added) / seconds) / 10 : null
  })
}
