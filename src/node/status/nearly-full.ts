import type { StrongStatus } from '../../consensus/group/strong-status.js'
import { STATE_MACHINE_LIMITS } from '../../consensus/kv/limits.js'
import { MAX_MEMBERS } from '../../consensus/raft/configuration.js'
import { MAX_DIGEST_ROWS, MAX_SERVERS } from '../../mesh/gossip/core/messages.js'
import { MAX_LINKS } from '../../mesh/link/link-manager-options.js'
import type { Partition } from '../../state/partition/partition.js'

/** The usage of a bounded collection. */
export interface Fullness {
  /** What it holds, such as 'servers'. */
  readonly what: string
  /** The current number of entries. */
  readonly used: number
  /** The limit. */
  readonly most: number
}

/** The fraction of a limit at which the node's status warns the operator. */
const WARN_FROM = 0.8

export interface Collections {
  /** Servers of the mesh, this one included. */
  readonly members: number
  readonly links: number
  readonly partitions: readonly Partition[]
  readonly strong: StrongStatus | undefined
}

/** Returns the bounded collections that have reached 80% of their limit. */
export function nearlyFull({ links, members, partitions, strong }: Collections): Fullness[] {
  const all: Fullness[] = [
    { what: 'servers', used: members, most: MAX_SERVERS },
    { what: 'links', used: links, most: MAX_LINKS },
  ]
  for (const partition of partitions) {
    const { name } = partition
    const where = name === '' ? '' : ` of ${name}`
    all.push({ what: `replicas${where}`, used: partition.replicas().length, most: MAX_DIGEST_ROWS })
  }
  if (strong) {
    const { voters, learners } = strong.raft.configuration
    const { maxKeys, maxLeases, maxStoreBytes } = STATE_MACHINE_LIMITS
    all.push({
      what: 'members of the Raft group',
      used: voters.length + learners.length,
      most: MAX_MEMBERS,
    })
    all.push({ what: 'strong keys', used: strong.store.keys, most: maxKeys })
    all.push({ what: 'bytes of strong keys', used: strong.store.bytes, most: maxStoreBytes })
    all.push({ what: 'leases', used: strong.store.leases, most: maxLeases })
  }
  return all.filter(({ most, used }) => used >= WARN_FROM * most)
}
