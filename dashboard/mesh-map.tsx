import type { JSX } from 'preact'
import type { Given } from './api.js'
import { MeshRing } from './mesh-ring.js'
import { isStopped, linksAmong, markOf, notesOn, type Server, toneOf } from './server-state.js'

type Overview = Given<'overview'>

/** With more servers or longer names, the labels of a ring collide or leave the picture. */
const RING_SERVERS = 6
const RING_NAME_LENGTH = 16
const NAMES_IN_SUMMARY = 6

export function fitsRing({ servers, tier }: Overview): boolean {
  const areNamesShort = servers.every(({ server_id }) => server_id.length <= RING_NAME_LENGTH)
  return tier === 'flat' && servers.length <= RING_SERVERS && areNamesShort
}

export function MeshMap({ overview }: { readonly overview: Overview }): JSX.Element {
  const summary = summarise(overview)
  return (
    <>
      <p id="links" class="dim">
        {summary}
      </p>
      {fitsRing(overview) ? (
        <MeshRing overview={overview} summary={summary} />
      ) : (
        <Groups overview={overview} />
      )}
    </>
  )
}

/** Each hub with its edges, and then the servers that link with all hubs, or with all others in a flat mesh. */
function Groups({ overview: { hubs, leader, servers } }: { readonly overview: Overview }): JSX.Element {
  const byId = new Map(servers.map((server) => [server.server_id, server]))
  const grouped = new Set(hubs.flatMap(({ edges, server_id }) => [server_id, ...edges]))
  const others = [...byId.keys()].filter((id) => !grouped.has(id))
  const badge = (id: string) => byId.has(id) && <Badge server={byId.get(id)!} leader={leader} />
  const list = (label: string, ids: readonly string[]) => (
    <ul aria-label={label}>
      {ids.map((id) => (
        <li key={id}>{badge(id)}</li>
      ))}
    </ul>
  )
  return (
    <ul id="groups" class={hubs.length > 0 ? 'tiers' : undefined}>
      {hubs.map(({ edges, server_id }) => (
        <li key={server_id}>
          <div class="branch">{badge(server_id)}</div>
          {list(`Edges of ${server_id}`, edges)}
        </li>
      ))}
      {others.length > 0 && (
        <li>
          {hubs.length > 0 && <div class="branch dim">&nbsp;other voters&nbsp;</div>}
          {list(hubs.length > 0 ? 'Other voters' : 'All servers', others)}
        </li>
      )}
    </ul>
  )
}

function Badge({ leader, server }: { readonly server: Server; readonly leader: string | null }): JSX.Element {
  const notes = [server.keeper && 'keeper', notesOn(server, leader)].filter(Boolean).join(', ')
  return (
    <span class={`server ${toneOf(server)}`}>
      {markOf(server, leader)} <span class="name">{server.server_id}</span>
      {notes && <span class="dim"> {notes}</span>}
    </span>
  )
}

function summarise(overview: Overview): string {
  const stopped = overview.servers.filter(isStopped).map(({ server_id }) => server_id)
  if (stopped.length === 0) return summariseLinks(overview, 'servers')
  const servers = overview.servers.filter((server) => !isStopped(server))
  return `Stopped cleanly: ${some(stopped)}. ${summariseLinks({ ...overview, servers }, 'running servers')}`
}

function summariseLinks({ hubs, servers, tier }: Overview, subject: string): string {
  const names = (away: boolean) =>
    servers.flatMap((server) => (server.away === away ? [server.server_id] : []))
  const tiers =
    hubs.length > 0 ? ` Each of the ${hubs.length} hubs is shown with the edges that prefer it.` : ''
  const reached =
    names(false).length > NAMES_IN_SUMMARY ? `${names(false).length} servers` : some(names(false))
  if (names(true).length > 0) return `Split: ${reached} cannot reach ${some(names(true))}.${tiers}`
  // Between tiers most links are missing by design.
  if (tier !== 'flat') return `All ${subject} are reached through hubs.${tiers}`
  const cut = linksAmong(servers)
    .filter(({ state }) => state === 'cut')
    .map(({ from, to }) => `${from.server_id} – ${to.server_id}`)
  return cut.length > 0
    ? `No link: ${some(cut)}. Other servers relay their writes.`
    : `All ${subject} are linked.`
}

function some(names: readonly string[]): string {
  const more = names.length - NAMES_IN_SUMMARY
  return names.slice(0, NAMES_IN_SUMMARY).join(', ') + (more > 0 ? ` and ${more} more` : '')
}
