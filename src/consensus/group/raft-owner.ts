import type { WireTuple } from '../../base/codec/wire-value.js'
import type { Result } from '../kv/results.js'
import type { ProposalOutcome, ReadOutcome } from '../raft/ready.js'
import type { NodeId } from '../raft/types.js'

/** What a `RaftDriver` reports to the part of the server that it works for. */
export interface RaftOwner {
  /** A command has been applied; `request` is its decoded tuple, undefined when it was no tuple. */
  applied(request: WireTuple | undefined, result: Result): void
  /** All entries up to `appliedIndex` have been applied and are visible to local reads. */
  progressed(appliedIndex: number): void
  /** The state machine has been replaced by a snapshot. */
  restored(): void
  readOutcome(outcome: ReadOutcome): void
  proposalOutcome(outcome: ProposalOutcome): void
  leaderChanged(leader: NodeId | undefined, isLeader: boolean): void
  /** This member's memory can no longer be trusted; it has been stopped. */
  failed(error: unknown): void
}
