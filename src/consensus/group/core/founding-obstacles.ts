import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { firstFew } from '../../../base/util/first-few.js'
import type { FoundingView } from './founding.js'
import type { Choice } from './nomination.js'

/** Why a server without a Raft group founds none now. */
export interface Obstacle {
  readonly reason: string
  /** Absent if waiting is enough. */
  readonly remedy?: string
}

export interface FoundingFacts extends Pick<FoundingView, 'advertisements' | 'unheard'> {
  readonly self: ReplicaId
  /** Whether the options name this server the founder. */
  readonly isNamed: boolean
  readonly hasHeardOfGroup: boolean
  readonly choice: Choice | undefined
}

const START_PEERS =
  'Start those servers, because a new mesh waits for all of its `peers`. If they run already, check those addresses, and whether a link is refused.'
const NAME_FOUNDER = 'set `found: true` (SILO_MESH_FOUND=true) on exactly one server'
const SHARE_PEERS = `Give all servers the same \`peers\` (SILO_MESH_PEERS), with the addresses of at least two of them. Or else, and only in a new mesh, ${NAME_FOUNDER}.`
const ONLY_NAME_FOUNDER = `Start the servers that have the group. Only in a new mesh, ${NAME_FOUNDER}.`
const SHORTLY: Obstacle = {
  reason: 'all linked servers confirm that none exists, so it will be founded shortly',
}

export function obstacleToFounding(facts: FoundingFacts): Obstacle {
  const { advertisements, choice, hasHeardOfGroup, isNamed, self, unheard } = facts
  const member = [...advertisements].find(([, { groupId }]) => groupId !== '')
  if (member)
    return { reason: `${member[0]} already belongs to one, whose leader has yet to add this server` }
  if (unheard.length > 0) return awaiting(unheard)
  if (isNamed)
    return advertisements.size > 0
      ? SHORTLY
      : { reason: 'this server has run before, and no other server has reported yet whether there is one' }
  if (hasHeardOfGroup)
    return { reason: 'a server that is now out of reach has told of one', remedy: ONLY_NAME_FOUNDER }
  if (!choice) return { reason: 'this server takes no part in a founding', remedy: ONLY_NAME_FOUNDER }
  return obstacleToChoice(choice, self)
}

function obstacleToChoice(choice: Choice, self: ReplicaId): Obstacle {
  switch (choice.kind) {
    case 'unheard':
      return awaiting(choice.addresses)
    case 'no-witness':
      return { reason: 'its `peers` are too few to agree on a founder', remedy: SHARE_PEERS }
    case 'abstention':
      return {
        reason: `the choice of a founder needs ${firstFew(choice.servers)}, and a server takes no part if it is restored, occasional or of an earlier release`,
        remedy: `Finish an upgrade, or list only other servers in \`peers\`. ${ONLY_NAME_FOUNDER}`,
      }
    case 'no-candidate':
      return {
        reason: 'neither this server nor any of its `peers` may vote and found',
        remedy: 'List a server in `peers` that is a keeper or has no kind, and that lacks `found: false`.',
      }
    case 'nominated':
      if (choice.dissenters.length > 0)
        return {
          reason: `this server does not agree on a founder with ${firstFew(choice.dissenters)}`,
          remedy: SHARE_PEERS,
        }
      if (choice.nominee === self) return SHORTLY
      return {
        reason: `${serverOfReplica(choice.nominee)} founds it once all of its own \`peers\` agree`,
        remedy: SHARE_PEERS,
      }
  }
}

function awaiting(peers: readonly string[]): Obstacle {
  return { reason: `${peers.join(', ')} must first confirm that none exists`, remedy: START_PEERS }
}
