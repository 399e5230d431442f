import type { JSX } from 'preact'
import type { Given } from './api.js'

type Overview = Given<'overview'>
type Server = Overview['servers'][number]
type LinkState = 'open' | 'cut' | 'unknown'

const WIDTH = 420
const HEIGHT = 270
/** In a larger mesh the open links of other servers would hide the ones that matter. */
const ALL_LINKS_UP_TO = 12

export const toneOf = ({ away, status }: Server): string =>
  away ? 'failure' : status === 'suspect' ? 'warning' : 'healthy'

/** A server reports its links only to its neighbours, so a link between two others can be unknown. */
function stateOf(one: Server, other: Server): LinkState {
  const reports = [one.linked_with?.includes(other.server_id), other.linked_with?.includes(one.server_id)]
  if (reports.includes(false)) return 'cut'
  return reports.includes(true) ? 'open' : 'unknown'
}

export function MeshPicture({
  overview: { leader, servers, tier },
}: {
  readonly overview: Overview
}): JSX.Element {
  const placed = servers.map((server, index) => {
    const angle = (2 * Math.PI * index) / servers.length
    const reach = servers.length === 1 ? 0 : 1
    return {
      server,
      x: WIDTH / 2 + reach * 150 * Math.sin(angle),
      y: HEIGHT / 2 - reach * 82 * Math.cos(angle),
    }
  })
  const links = placed
    .flatMap((from, index) =>
      placed.slice(index + 1).map((to) => ({ from, to, state: stateOf(from.server, to.server) })),
    )
    .filter(({ from, state, to }) => {
      // Between tiers most links are missing by design.
      if (tier !== 'flat') return state === 'open'
      return servers.length <= ALL_LINKS_UP_TO || state === 'cut' || from.server.self || to.server.self
    })
  const cut = links
    .filter(({ state }) => state === 'cut')
    .map(({ from, to }) => `${from.server.server_id} – ${to.server.server_id}`)
  const names = (away: boolean) =>
    servers.flatMap((server) => (server.away === away ? [server.server_id] : [])).join(', ')
  const summary = servers.some(({ away }) => away)
    ? `Split: ${names(false)} cannot reach ${names(true)}.`
    : cut.length > 0
      ? `No link: ${cut.slice(0, 6).join(', ')}${cut.length > 6 ? ' and more' : ''}. Other servers relay their writes.`
      : tier === 'flat'
        ? 'All servers are linked.'
        : `All servers are reached through hubs. This server is ${tier === 'core' ? 'a hub' : 'an edge'}.`
  return (
    <>
      <svg id="mesh" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label={summary}>
        {links.map(({ from, state, to }) => (
          <line
            key={`${from.server.server_id} ${to.server.server_id}`}
            class={state}
            x1={from.x}
            y1={from.y}
            x2={to.x}
            y2={to.y}
          />
        ))}
        {placed.map(({ server, x, y }) => {
          const { lag, self, server_id, status } = server
          const isAbove = y < HEIGHT / 2
          const notes = [
            server_id === leader && 'leader',
            self ? 'this server' : status !== 'alive' && status,
            lag && lag.ms >= 1000 && `${Math.round(lag.ms / 1000)} s behind`,
          ]
          return (
            <g key={server_id} class={toneOf(server)}>
              <circle cx={x} cy={y} r={16} />
              <text x={x} y={y + 4.5}>
                {server.away ? '✕' : server_id === leader ? '★' : ''}
              </text>
              <text x={x} y={y + (isAbove ? -38 : 34)}>
                {server_id}
              </text>
              <text class="note" x={x} y={y + (isAbove ? -24 : 48)}>
                {notes.filter(Boolean).join(', ')}
              </text>
            </g>
          )
        })}
      </svg>
      <p id="links" class="dim">
        {summary}
      </p>
    </>
  )
}
