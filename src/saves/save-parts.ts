import type { ReplicaId } from '../base/model/identity.js'
import type { ItemKey, PreparedItem } from '../base/model/items/item-key.js'
import type { Logger } from '../base/model/logger.js'
import type { CheckedClock } from '../base/util/checked-clock.js'
import type { Limit } from '../base/util/deadline.js'
import type { Pacer } from '../base/util/pacer.js'
import type { Beat } from '../durable/commit/beat.js'
import { SHARED_PARTITION } from '../durable/commit/partitions.js'
import type { DiskWatch } from '../durable/health/disk-watch.js'
import type { CheckpointParts } from '../items/checkpoints/checkpoint-parts.js'
import type { MoveGate } from '../items/gate/move-gate.js'
import type { Storage } from '../items/storage/storage.js'
import type { PeerLink } from '../mesh/gossip/core/peer.js'
import type { Partition } from '../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../state/partition/provisional.js'
import type { Witnesses } from './copies/witnesses.js'
import type { Membership } from './core/handover.js'
import type { Acceptances } from './handover/acceptances.js'
import type { FreedIds } from './handover/freed-ids.js'
import type { OutdatedSaves } from './handover/outdated-saves.js'
import type { OwnerWatch } from './handover/owner-watch.js'
import type { SaveNumbers } from './handover/save-numbers.js'
import type { RemoteGames } from './remote/remote-games.js'
import type { KnownStores } from './stores/known-stores.js'
import type { StoreAdmission } from './stores/store-admission.js'
import type { StoreLimiter } from './stores/store-limiter.js'
import type { PendingLogouts } from './writing/pending-logouts.js'

/** Why a server refuses logins until `hasMetMesh`. */
export const UNMET_MESH =
  'this server has a new data directory, and admits nobody until it has met its mesh; check its peers and the secret, and try again'

/** The parts of a node that save sessions depend on. */
export interface SaveParts extends CheckpointParts {
  readonly logger: Logger
  /** Warns of a fault in the game's code or store. Unlike the log, it reaches a developer who has set no logger. */
  readonly alert: (fields: object, message: string) => void
  /** @throws InvalidArgumentError, WorldNotHostedError */
  readonly storage: (id: string, world: string | undefined) => Storage
  readonly checkedClock: CheckedClock
  readonly hasDisk: boolean
  /** The data directory, which error messages add to the commands that they suggest. */
  readonly dataDir: string | undefined
  /** True with durability 'sync'. */
  readonly awaitsDisk: boolean
  readonly disk: DiskWatch
  /** Whether the journal holds all deposits and withdrawals that belong to no session. */
  readonly hasUnscopedMovesDurably: () => boolean
  /** @throws InvalidArgumentError, DefinitionMissingError */
  readonly prepare: (item: string | ItemKey) => PreparedItem
  /** The same item under its present name, if it has been renamed. */
  readonly renamed: (item: PreparedItem) => PreparedItem
  readonly hasRenames: () => boolean
  /** This server's provisional withdrawals with that scope which are undecided, or compensated and unacknowledged. */
  readonly unfinishedWithdrawals: (scope: string) => readonly ProvisionalWithdrawal[]
  /** Returns false if the compensation has been acknowledged already. */
  readonly acknowledge: (withdrawalId: string) => boolean
  /** The present key and the full text of an item that may have been renamed. */
  readonly describeItem: (key: string) => { readonly item: string; readonly text: string }
  readonly replica: () => ReplicaId
  readonly acceptances: Acceptances
  readonly stores: KnownStores
  readonly admission: StoreAdmission
  readonly outdated: OutdatedSaves
  readonly numbers: SaveNumbers
  readonly witnesses: Witnesses
  readonly owners: OwnerWatch
  readonly games: RemoteGames
  readonly pendingLogouts: PendingLogouts
  /** The random id by which peers know this process. */
  readonly instanceId: string
  /** See `PeerProcesses.askToBeWatched`. */
  readonly askToBeWatched: () => void
  readonly freedIds: FreedIds
  readonly moveGate: MoveGate
  readonly beat: Pick<Beat, 'isBusy' | 'next' | 'playerMoved'>
  /**
   * Has all peers acknowledge at once instead of at their next *beat* (delayed group commit), until the returned
   * function is called.
   */
  readonly hurryPeers: () => () => void
  /** Sends this server's durable moves to that server ahead of their *round* (delayed replication). */
  readonly sendMovesTo: (server: string) => void
  /** Sends the moves so far to all servers ahead of their round, once they are durable, because a player may turn up anywhere. */
  readonly spreadMoves: () => void
  /** Fetches the numbers of saves that are still on their way from the servers which answer in time, and returns whether all heard ones have. */
  readonly learnNumbers: (timeoutMs: number) => Promise<boolean>
  readonly storeLimiter: StoreLimiter
  /** Spreads a rush of logins or autosaves over several turns. */
  readonly pacer: Pacer
  readonly linkTo: (server: string) => PeerLink | undefined
  /** The other servers that seem to be running. */
  readonly heardServers: () => readonly string[]
  /** The other servers that have not announced a stop. One that is silent may only be cut off. */
  readonly unstoppedServers: () => readonly string[]
  /** The members that run an earlier release than this one. */
  readonly serversBefore: (release: string) => readonly string[]
  /** @throws LinkRefusedError while the mesh refuses this server */
  readonly requireAccepted: () => void
  /**
   * Whether the report that this server left at its last stop may still tell the mesh that it has no saves, so that
   * logins have to wait.
   */
  readonly mayReportStand: () => boolean
  /** False while a server with a new data directory has yet to meet its mesh, and so must admit nobody. */
  readonly hasMetMesh: () => boolean
  /** Waits for that. @throws NotRunningError, AbortedError */
  readonly awaitFirstLink: (signal: AbortSignal) => Promise<void>
  /** Whether loads wait for the Raft group, as they do while `mayReportStand`, while a restore of the whole mesh may be unknown here, and briefly after every restart. */
  readonly awaitsStrongKeys: () => boolean
  /** The error for a load that has waited for that in vain. Undefined during a wait that ends by itself. */
  readonly noStrongKeys: () => Error | undefined
  /** The monotonic time until which that wait is part of every start. */
  readonly startEndsMs: number
  /** The part of that which only an operator may be able to end: this server was restored alone, and has not found its mesh. */
  readonly isRejoining: () => boolean
  /** Whether a server of that name has ever been retired or has left. */
  readonly hasEverDeparted: (server: string) => boolean
  /** Whether the original of this server's directory may still run, as far as an operator has said. */
  readonly hasOtherCopy: () => boolean
  /** Whether this server holds all that any other does of the writes of a lost server, or of its own predecessor. */
  readonly holdsLastWrites: (partition: Partition, server: string) => boolean
  /** The servers whose reports `holdsLastWrites` waits for. */
  readonly awaitedForLastWrites: (partition: Partition, server: string) => readonly string[]
  /** Whether the server seems to be running. */
  readonly isHeard: (server: string) => boolean
  readonly hostedPartitions: () => readonly Partition[]
  /** The other hosts of a world's partition that have to be asked for its tallies. */
  readonly hostsWithTallies: (partition: string) => readonly string[]
  /** Whether the mesh still treats this server's undo log as valid. The answer may take a round trip to the leader. */
  readonly isLogConfirmed: () => Promise<boolean>
  readonly membershipOf: (server: string) => Membership
  /**
   * Resolves with true when a peer holds this server's writes so far in a partition, or with false when the time is up. It does not wait if no other
   * host is linked, and never rejects. While writes have no numbers after a restart, it waits up to `rejoinGraceMs` longer.
   * A wait `inBeat` is only for the writes that are already durable, and cuts no beat short.
   */
  readonly replicated: (partition: string, timeoutMs: number, inBeat: boolean) => Promise<boolean>
  /**
   * Only on a disposable server: resolves when a lasting server durably holds all that this one has written or merged.
   * @throws NoLastingServerError, AbortedError
   */
  readonly heldByLasting: ((limit: Limit) => Promise<void>) | undefined
}

/** Waits briefly for the moves of a player or chunk to reach a peer. If this server never returns, they survive only there. */
export async function movesReplicated(
  { log, replicated }: SaveParts,
  scope: string,
  timeoutMs: number,
  inBeat = false,
): Promise<void> {
  const partitions = new Set(log.since(scope, { at: 0 }).map(({ partition }) => partition))
  // Without the header, nobody could tell that a save of this server has had no moves.
  const header = log.tallies?.unconfirmedHeader
  if (header) partitions.add(SHARED_PARTITION)
  const arrived = await Promise.all(
    [...partitions].map((partition) => replicated(partition, timeoutMs, inBeat)),
  )
  if (header && arrived.every(Boolean)) header.isConfirmed = true
}
