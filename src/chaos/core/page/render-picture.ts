import type { History } from '../history/history.js'
import type { Verdict } from '../judge/judge.js'
import { describeTally } from '../judge/tally.js'
import { escapeHtml } from './escape-html.js'
import { sideOf } from './sides.js'
import { leadershipsOf, timeSeriesOf } from './time-series.js'

const WIDTH = 960
const LEFT = 48
const TOP = 84
const LANE = 56
const MARGIN = 16
const TICKS = 6
/** The light colours of the page. */
const COLOURS = {
  ok: '#2e7d32',
  refused: '#e65100',
  unknown: '#c62828',
  fault: '#fbe3e3',
  'cannot work': '#d2d7de',
  leader: '#00838f',
}
/** The second side of a split. The first one has the colour of any other fault. */
const SIDE_B = '#dce9fb'
/** A narrower band has no room for the name of its side. */
const LABEL_WIDTH = 44

/** Renders the timeline as SVG. It does not use uPlot, which draws only on a browser's canvas. */
export function renderPicture(history: History, { tally, verdict }: Verdict): string {
  const { faults, operations, run } = history
  const { servers, times } = timeSeriesOf(history)
  const [first, span] = [times[0]!, Math.max(0.1, times.at(-1)! - times[0]!)]
  const x = (seconds: number) =>
    Math.round(LEFT + Math.min(1, Math.max(0, (seconds - first) / span)) * (WIDTH - LEFT - MARGIN))
  const most = Math.max(1, ...servers.flatMap((rates) => Object.values(rates).flat()))
  const leaderships = leadershipsOf(history)
  const lanes = run.servers.map((server, index) => {
    const band = ({ start, end }: { start: number; end: number }, height: number, fill: string) =>
      `<rect x="${x(start / 1000)}" width="${Math.max(2, x(end / 1000) - x(start / 1000))}" height="${height}" fill="${fill}"/>`
    const line = (rates: readonly number[], stroke: string) => {
      const points = rates.map(
        (rate, step) => `${x(times[step]!)},${(LANE - 3 - (rate / most) * (LANE - 10)).toFixed(1)}`,
      )
      return rates.some((rate) => rate > 0)
        ? `<polyline points="${points.join(' ')}" fill="none" stroke="${stroke}"/>`
        : ''
    }
    const { failed, ok, unknown } = servers[index]!
    return [
      `<g transform="translate(0 ${TOP + index * LANE})">`,
      ...faults
        .filter((fault) => fault.servers.includes(server))
        .map((fault) => {
          const side = sideOf(fault, server)
          const [from, to] = [x(fault.start / 1000), x(fault.end / 1000)]
          const label =
            side && to - from >= LABEL_WIDTH ? `<text x="${from + 4}" y="16">side ${side}</text>` : ''
          return band(fault, LANE - 2, side === 'B' ? SIDE_B : COLOURS.fault) + label
        }),
      ...faults
        .filter(({ down }) => down.includes(server))
        .map((fault) => band(fault, LANE - 2, COLOURS['cannot work'])),
      ...leaderships.filter((one) => one.server === server).map((one) => band(one, 4, COLOURS.leader)),
      line(unknown, COLOURS.unknown),
      line(failed, COLOURS.refused),
      line(ok, COLOURS.ok),
      `<text x="${MARGIN}" y="${LANE / 2 + 4}">${escapeHtml(server)}</text></g>`,
    ].join('\n')
  })
  const height = TOP + run.servers.length * LANE + 28
  const axis = Array.from({ length: TICKS }, (_, tick) => Math.ceil(first) + tick * Math.ceil(span / TICKS))
    .filter((time) => time <= first + span)
    .map((time) => `<text x="${x(time)}" y="${height - 10}" text-anchor="middle">${time} s</text>`)
  const legend = Object.entries(COLOURS).map(
    ([name, fill], index) =>
      `<g transform="translate(${350 + 104 * index} 59)"><rect width="12" height="10" fill="${fill}"/><text x="16" y="9">${name}</text></g>`,
  )
  const title = escapeHtml(`${run.scenario}: ${run.title} (${verdict})`)
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img" font-family="Helvetica, Arial, DejaVu Sans, sans-serif" font-size="12" fill="#5b6675">
<title>${title}</title>
<rect width="100%" height="100%" fill="#fff"/>
<text x="${MARGIN}" y="26" font-size="16" font-weight="600" fill="#1c2430">${title}</text>
<text x="${MARGIN}" y="48" font-size="14" font-weight="600" fill="#1c2430">${describeTally(tally)}</text>
<text x="${MARGIN}" y="68">${operations.length.toLocaleString('en')} operations; up to ${Math.round(most)} a second and server</text>
${[...legend, ...lanes, ...axis].join('\n')}
</svg>
`
}
