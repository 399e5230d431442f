/**
 * Running servers whose release is too old for this one. Their links are refused, but their writes still arrive through a
 * server of the release in between, or through a backend. Those are merged like any others, since they are items.
 */
import { LinkRefusedError } from '../../base/model/errors.js'
import { isOlderVersion } from '../../base/util/older-version.js'
import { OLDEST_PEER_VERSION, VERSION } from '../../version.js'
import type { NodeCore } from '../node-core.js'

export interface OlderServer {
  readonly serverId: string
  /** Whether this server has refused its link. Otherwise it is heard through other servers. */
  readonly isRefused: boolean
}

export function describeOlder({ isRefused, serverId }: OlderServer): string {
  const sign = isRefused ? 'its link has just been refused' : 'it is heard through other servers'
  return `${serverId} runs a release before ${OLDEST_PEER_VERSION}, which cannot share a mesh with ${VERSION}, and ${sign}`
}

/** A member cell alone proves nothing, because a stopped member keeps its old one, and so does a backup. */
function findOlderServers({ directory, links, view }: NodeCore): OlderServer[] {
  const refusals = links.refusals
    .current()
    .filter(({ by, reason }) => by === 'local' && reason === 'unsupported-version')
  // The refusal of an older protocol version has no proven name, so it is matched by the address that was dialled.
  const refused = new Set(refusals.flatMap(({ serverId }) => serverId || []))
  const heard: string[] = []
  for (const [server, { address, version }] of directory.members()) {
    if (!isOlderVersion(version, OLDEST_PEER_VERSION) || links.links.has(server) || refused.has(server))
      continue
    if (address !== '' && refusals.some(({ dialled }) => dialled === address)) refused.add(server)
    else if (view.isHeard(server)) heard.push(server)
  }
  return [
    ...[...refused].map((serverId) => ({ serverId, isRefused: true })),
    ...heard.map((serverId) => ({ serverId, isRefused: false })),
  ]
}

/** A server that has just been upgraded is heard before it may write its new member cell, so it gets the time for that. */
export function olderServersOf(core: NodeCore): OlderServer[] {
  const { config, environment, gossip } = core
  const patienceMs = config.rejoinGraceMs + 3 * config.heartbeatIntervalMs
  const heardMs = (server: string) =>
    gossip.membership.detail(server, environment.clock.monotonicMs())?.forMs ?? 0
  return findOlderServers(core).filter(
    ({ isRefused, serverId }) => isRefused || heardMs(serverId) >= patienceMs,
  )
}

/**
 * Returns a test of whether a starting server has to stay unready for an older one, and tells those who await `ready` why. Two servers that have
 * just been upgraded do not wait for each other, because each writes its new member cell before it is ready.
 */
export function guardStart(core: NodeCore): () => boolean {
  // A retired server that is started again, or a stranger, writes nothing into this mesh, and must hold nobody up.
  const isMember = ({ serverId }: OlderServer) =>
    core.directory.get(serverId) !== undefined && !core.view.hasDeparted(serverId)
  const failWaiters = () => {
    const older = core.readiness.reached ? undefined : olderServersOf(core).find(isMember)
    if (!older) return
    const message = `${describeOlder(older)}. This server is not ready until that one is upgraded or stopped`
    core.readiness.fail(new LinkRefusedError('unsupported-version', message), false)
  }
  core.emitter.on('linkRefused', ({ reason }) => {
    if (reason === 'unsupported-version') failWaiters()
  })
  return () => {
    if (!findOlderServers(core).some(isMember)) return false
    failWaiters()
    return true
  }
}
