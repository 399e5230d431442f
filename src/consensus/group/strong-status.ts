import type { StateMachine } from '../kv/state-machine.js'
import type { Configuration } from '../raft/configuration.js'
import type { RaftStatus } from '../raft/status.js'
import type { NodeId } from '../raft/types.js'
import type { ServerView } from './membership-manager.js'
import type { RaftDisk } from './raft-disk.js'
import type { GroupRecord } from './raft-records.js'

/** This server's part in the group, as seen here. */
export interface StrongStatus {
  readonly group: GroupRecord
  readonly raft: RaftStatus
  readonly store: StateMachine['usage']
  /** Why this member has stopped although its server runs on; undefined while it runs. */
  readonly stopped: string | undefined
  /** While this member is unconfirmed: the voters that are away and could confirm it. */
  readonly awaited: readonly NodeId[]
}

export function strongStatus(
  options: { readonly disk: RaftDisk; readonly servers: () => readonly ServerView[] },
  raft: RaftStatus,
  { store, stopped }: Pick<StrongStatus, 'store' | 'stopped'>,
): StrongStatus {
  const awaited = raft.isConfirmed ? [] : votersAway(raft, options.servers())
  return { store, stopped, group: options.disk.group, raft, awaited }
}

function votersAway(raft: RaftStatus, servers: readonly ServerView[]): NodeId[] {
  const alive = new Set(servers.flatMap((server) => (server.alive ? [server.replica] : [])))
  return raft.configuration.voters.filter((voter) => voter !== raft.id && !alive.has(voter))
}

/**
 * With fewer voters, a member restored from a backup could win an election alone, or with a voter that knows no more
 * than it does.
 */
const MIN_CONFIRMING_VOTERS = 3

/** Whether a member votes where no majority of others could detect that its disk is an older copy. */
export function decidesAloneIn({ voters }: Configuration, node: NodeId): boolean {
  return voters.includes(node) && voters.length < MIN_CONFIRMING_VOTERS
}
