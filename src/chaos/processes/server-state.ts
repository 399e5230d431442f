import { isOverloaded } from '../../node/access/load.js'
import type { MeshNode } from '../../node/mesh-node.js'

/** What a game server says of its node. */
export interface ServerState {
  /** The members that it is linked with. A new server knows of none until it has copied a peer's packs. */
  readonly linked: readonly string[]
  readonly links: number
  readonly members: readonly string[]
  /** The servers that it takes for alive. */
  readonly alive: readonly string[]
  readonly isHub: boolean
  readonly isOverloaded: boolean
  readonly replica: string
  /** The version vector of the shared partition. */
  readonly vector: Readonly<Record<string, number>>
  readonly takesWrites: boolean
  readonly numberingHeld: boolean
  readonly settled: boolean
  readonly hasPacks: boolean
  /** Equal on two servers when their vectors and their state are. */
  readonly fingerprint: string
  /** The Raft leader that this server knows of in `term`. */
  readonly leader: string | undefined
  readonly term: number
  readonly voters: readonly string[]
}

export function describeState(node: MeshNode): ServerState {
  const { journal, links, numberingHeld, partitions, replica, tier } = node.status()
  const raft = node.raft.view()
  const facts = partitions.map(({ partition, versionVector, checksum }) => {
    const rows = Object.entries(versionVector).sort(([left], [right]) => (left < right ? -1 : 1))
    return [partition, checksum, rows]
  })
  return {
    linked: node.members.list().flatMap(({ linked, serverId }) => (linked ? [serverId] : [])),
    links,
    members: node.members.list().map(({ serverId }) => serverId),
    alive: node.members
      .list()
      .flatMap(({ self, serverId, status }) => (status === 'alive' && !self ? [serverId] : [])),
    isHub: tier === 'core',
    isOverloaded: isOverloaded(node),
    replica,
    vector: partitions[0]!.versionVector,
    takesWrites: journal === 'ok',
    numberingHeld,
    settled: partitions.every(({ complete }) => complete),
    hasPacks: partitions[0]!.dormantCells > 0,
    fingerprint: JSON.stringify(facts),
    leader: raft?.leader,
    term: raft?.term ?? 0,
    voters: raft?.peers.flatMap(({ voter, serverId }) => (voter ? [serverId] : [])) ?? [],
  }
}

/** Returns whether the servers have equal version vectors and checksums, and none of them is catching up. */
export function areEqual(states: readonly ServerState[]): boolean {
  return (
    new Set(states.map(({ fingerprint }) => fingerprint)).size === 1 &&
    states.every(({ settled, numberingHeld }) => settled && !numberingHeld)
  )
}

/** Ids of all anchors or transfers that a server shows. */
export async function everyId(registry: MeshNode['anchors'] | MeshNode['transfers']): Promise<string[]> {
  const ids: string[] = []
  let after: string | undefined
  do {
    const page = await registry.list(after === undefined ? {} : { after })
    ids.push(...page.entries.map(({ id }) => id))
    after = page.next
  } while (after !== undefined)
  return ids
}
