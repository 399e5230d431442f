import type { JSX } from 'preact'
import type { Given } from './api.js'
import { linksAmong, markOf, notesOn, type Server, toneOf } from './server-state.js'

const WIDTH = 420
const HEIGHT = 270

/** A small flat mesh, with every link. */
export function MeshRing({
  overview: { leader, servers },
  summary,
}: {
  readonly overview: Given<'overview'>
  readonly summary: string
}): JSX.Element {
  const placeOf = (server: Server) => {
    const angle = (2 * Math.PI * servers.indexOf(server)) / servers.length
    const reach = servers.length === 1 ? 0 : 1
    return { x: WIDTH / 2 + reach * 140 * Math.sin(angle), y: HEIGHT / 2 - reach * 82 * Math.cos(angle) }
  }
  return (
    <svg id="mesh" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label={summary}>
      {linksAmong(servers).map(({ from, state, to }) => {
        const [start, end] = [placeOf(from), placeOf(to)]
        const key = `${from.server_id} ${to.server_id}`
        return <line key={key} class={state} x1={start.x} y1={start.y} x2={end.x} y2={end.y} />
      })}
      {servers.map((server) => {
        const { x, y } = placeOf(server)
        const isAbove = y < HEIGHT / 2
        return (
          <g key={server.server_id} class={toneOf(server)}>
            <circle cx={x} cy={y} r={16} />
            <text x={x} y={y + 4.5}>
              {markOf(server, leader)}
            </text>
            <text class="name" x={x} y={y + (isAbove ? -38 : 34)}>
              {server.server_id}
            </text>
            <text class="note" x={x} y={y + (isAbove ? -24 : 48)}>
              {notesOn(server, leader)}
            </text>
          </g>
        )
      })}
    </svg>
  )
}
