import type { Logger } from '../../base/model/logger.js'
import type { PeerLink } from '../../mesh/gossip/core/peer.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'
import type { CheckpointParts } from '../checkpoints/checkpoint-parts.js'

/** The parts of a node that save sessions depend on. */
export interface SaveParts extends CheckpointParts {
  readonly logger: Logger
  /** This server's provisional withdrawals with that scope which are undecided, or compensated and unacknowledged. */
  readonly unfinishedWithdrawals: (scope: string) => readonly ProvisionalWithdrawal[]
  readonly acknowledge: (withdrawalId: string) => void
  /** The present key and the full text of an item that may have been renamed. */
  readonly describeItem: (key: string) => { readonly item: string; readonly text: string }
  readonly linkTo: (server: string) => PeerLink | undefined
  /** 'departed': it was retired or has left for good. 'unknown': this server has never heard of it. */
  readonly standingOf: (server: string) => 'member' | 'departed' | 'unknown'
}
