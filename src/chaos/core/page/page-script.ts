/**
 * The browser script of the report, kept as text because it is embedded in the HTML file. It uses uPlot to draw a
 * chart for each server and one for latency, all showing the same span of time.
 */
export const PAGE_SCRIPT = `
'use strict'
const data = JSON.parse(document.getElementById('data').textContent)
const whole = [data.times[0], Math.max(data.times[data.times.length - 1], data.times[0] + 0.1)]
let shown = whole
let charts = []
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue('--' + name).trim()

function show(from, to) {
  const span = Math.min(Math.max(to - from, 0.2), whole[1] - whole[0])
  const start = Math.min(Math.max((from + to - span) / 2, whole[0]), whole[1] - span)
  shown = [start, start + span]
  for (const chart of charts) chart.setScale('x', { min: shown[0], max: shown[1] })
  document.getElementById('range').textContent = shown.map((time) => time.toFixed(1) + ' s').join(' to ')
}

// Shades what was wrong, behind the lines. Marks when all was mended and when all were equal.
function shade(server) {
  return (chart) => {
    const { ctx, bbox } = chart
    ctx.save()
    ctx.beginPath()
    ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height)
    ctx.clip()
    for (const fault of data.faults) {
      if (server !== undefined && !fault.servers.includes(server)) continue
      const from = chart.valToPos(fault.start, 'x', true), to = chart.valToPos(fault.end, 'x', true)
      const side = fault.sides.findIndex((servers) => servers.includes(server))
      ctx.globalAlpha = 0.45
      ctx.fillStyle = colour(fault.down.includes(server) ? 'down' : side === 1 ? 'side' : 'shade')
      ctx.fillRect(from, bbox.top, Math.max(2, to - from), bbox.height)
      if (side < 0 || to - from < 44 * devicePixelRatio) continue
      ctx.globalAlpha = 1
      ctx.fillStyle = colour('ink')
      ctx.font = 11 * devicePixelRatio + 'px system-ui, sans-serif'
      ctx.textAlign = 'left'
      ctx.textBaseline = 'top'
      ctx.fillText('side ' + 'AB'[side], Math.max(from, bbox.left) + 4 * devicePixelRatio, bbox.top + 5 * devicePixelRatio)
    }
    ctx.globalAlpha = 1
    ctx.fillStyle = colour('leader')
    for (const [name, start, end] of data.leaders) {
      if (name !== server) continue
      const from = chart.valToPos(start, 'x', true)
      ctx.fillRect(from, bbox.top, Math.max(2, chart.valToPos(end, 'x', true) - from), 4 * devicePixelRatio)
    }
    ctx.strokeStyle = colour('mark')
    ctx.setLineDash([4, 4])
    for (const time of data.marks) {
      const x = chart.valToPos(time, 'x', true)
      ctx.beginPath()
      ctx.moveTo(x, bbox.top)
      ctx.lineTo(x, bbox.top + bbox.height)
      ctx.stroke()
    }
    ctx.restore()
  }
}

function create(place, series, values, server, height, most) {
  const last = server === undefined
  const axis = { stroke: colour('faint'), grid: { stroke: colour('line'), width: 1 }, ticks: { show: false }, font: '11px system-ui, sans-serif' }
  const options = {
    width: place.clientWidth, height, legend: { show: last },
    padding: [last ? 10 : 4, 16, last ? 0 : 4, 0],
    cursor: { sync: { key: 'run' }, drag: { x: true, y: false, setScale: false }, points: { size: 5 } },
    scales: { x: { time: false, min: shown[0], max: shown[1], range: () => shown }, y: most === undefined ? { distr: 3, log: 10 } : { range: [0, most * 1.2] } },
    axes: [
      { ...axis, show: last, size: 26, values: (_, ticks) => ticks.map((tick) => tick + ' s') },
      { ...axis, size: 44, space: 20, values: (_, ticks) => ticks.map((tick) => tick === null ? '' : String(tick)) },
    ],
    series: [{ label: 'time', value: (_, time) => time === null ? '' : time.toFixed(1) + ' s' }, ...series],
    hooks: {
      drawClear: [shade(server)],
      setSelect: [(chart) => {
        const { left, width } = chart.select
        if (width > 4) show(chart.posToVal(left, 'x'), chart.posToVal(left + width, 'x'))
        chart.setSelect({ left: 0, width: 0, top: 0, height: 0 }, false)
      }],
    },
  }
  return new uPlot(options, [data.times, ...values], place)
}

function build() {
  for (const chart of charts) chart.destroy()
  const places = document.querySelectorAll('.chart')
  const line = (label, name, fill) => ({ label, stroke: colour(name), width: 1.5, fill: fill ? colour(name) + '33' : undefined, points: { show: false } })
  const kinds = [line('ok', 'ok', true), line('failed', 'failed'), line('unknown', 'unknown')]
  const most = Math.max(1, ...data.rates.flatMap((rates) => rates.flat()))
  charts = data.servers.map((name, index) => create(places[index], kinds, data.rates[index], name, 64, most))
  const members = data.servers.map((label, index) => ({ label, width: 1.5, points: { show: false }, stroke: 'hsl(' + (210 + (360 * index) / data.servers.length) + ' 65% 48%)' }))
  for (const values of data.raft) charts.push(create(places[charts.length], members, values, undefined, 110, Math.max(2, ...values.flat())))
  const latency = [line('median ms', 'median'), line('99 of 100 within ms', 'slowest')]
  charts.push(create(places[places.length - 1], latency, data.latency, undefined, 180))
  show(shown[0], shown[1])
}

const zoom = (factor) => () => {
  const middle = (shown[0] + shown[1]) / 2, half = ((shown[1] - shown[0]) / 2) * factor
  show(middle - half, middle + half)
}
document.getElementById('in').onclick = zoom(0.5)
document.getElementById('out').onclick = zoom(2)
document.getElementById('whole').onclick = () => show(whole[0], whole[1])
for (const button of document.querySelectorAll('button[data-fault]')) {
  button.onclick = () => {
    const { start, end } = data.faults[button.dataset.fault]
    const margin = (end - start) / 5
    show(start - margin, end + margin)
  }
}
build()
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', build)
let width = innerWidth
addEventListener('resize', () => {
  if (innerWidth === width) return
  width = innerWidth
  build()
})
`
