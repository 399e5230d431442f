import { choose, type Elector } from '../../consensus/group/core/nomination.js'
import type { GroupGuardOptions } from '../../consensus/group/group-guard.js'
import type { StructureOptions } from './create-structure.js'

/** Connects the choice of a founder to the member cells, which carry each server's candidacy and nominee. */
export function createFounderChoice(options: StructureOptions): GroupGuardOptions['choice'] {
  const { config, directory, gossip, nominate, overlay, view } = options
  // The cell of a former replica says nothing of the server that runs now.
  const running = (server: string | undefined): Elector | undefined => {
    if (server === undefined) return undefined
    const record = directory.members().get(server)
    if (server === config.serverId) return record
    return view.isHeard(server) && gossip.membership.replicaOf(server) === record?.replica
      ? record
      : undefined
  }
  return {
    current() {
      const self = running(config.serverId)
      if (self?.candidacy === undefined) return undefined
      const listed = config.peers.map((address) => ({ address, server: running(overlay.serverAt(address)) }))
      return choose(self, listed)
    },
    nominate,
  }
}
