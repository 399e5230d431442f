import type { Given } from './api.js'

export type Server = Given<'overview'>['servers'][number]

export interface Link {
  readonly from: Server
  readonly to: Server
  readonly state: 'open' | 'cut' | 'unknown'
}

const secondsBehind = ({ lag }: Server): number => (lag && lag.ms >= 1000 ? Math.round(lag.ms / 1000) : 0)

/** Servers that have left for good are not listed, so 'left' means a clean stop. */
export const isStopped = ({ status }: Server): boolean => status === 'left'

export function toneOf(server: Server): string {
  if (isStopped(server)) return 'warning'
  return server.away ? 'failure' : server.status === 'suspect' || server.loading ? 'warning' : 'healthy'
}

export const isTroubled = (server: Server): boolean =>
  toneOf(server) !== 'healthy' || secondsBehind(server) > 0

export function markOf(server: Server, leader: string | null): string {
  if (server.away) return isStopped(server) ? '■' : '✕'
  return server.server_id === leader ? '★' : ''
}

export function notesOn(server: Server, leader: string | null): string {
  const { self, server_id, status } = server
  const notes = [
    server_id === leader && 'leader',
    self ? 'this server' : status !== 'alive' && statusOf(server),
    server.loading && 'loading',
    secondsBehind(server) > 0 && `${secondsBehind(server)} s behind`,
  ]
  return notes.filter(Boolean).join(', ')
}

/** Every pair of running servers. A server reports its links only to its neighbours, so a link between two others can be unknown. */
export function linksAmong(all: readonly Server[]): Link[] {
  const servers = all.filter((server) => !isStopped(server))
  return servers.flatMap((from, index) =>
    servers.slice(index + 1).map((to): Link => {
      const reports = [from.linked_with?.includes(to.server_id), to.linked_with?.includes(from.server_id)]
      return {
        from,
        to,
        state: reports.includes(false) ? 'cut' : reports.includes(true) ? 'open' : 'unknown',
      }
    }),
  )
}

export const statusOf = (server: Server): string => (isStopped(server) ? 'stopped' : server.status)
