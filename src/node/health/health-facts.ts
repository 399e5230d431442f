import type { DiskSpace } from '../../base/ports/environment.js'
import type { LockedInsertion } from '../../durable/checkpoints/core/insertions-view.js'
import type { PackFault } from '../../durable/dormant/dormancy.js'
import type { LastingRefusal } from '../../mesh/link/refusal-log.js'
import type { StoreRefusal } from '../../saves/core/store-refusals.js'
import type { SaveBacklog } from '../../saves/writing/save-schedule.js'
import type { SettingSkew } from '../config/mesh-settings.js'
import type { UnfinishedJournal } from '../lifecycle/former-journals.js'
import type { WorldFile } from '../lifecycle/lost-worlds.js'
import type { OlderServer } from '../lifecycle/older-servers.js'
import type { MemberStatus } from '../status/member-status.js'
import type { NodeStatus, RaftView } from '../status/status.js'
import type { Lag } from '../status/write-history.js'
import type { DiskFacts } from './disk-checks.js'

export interface PeerFacts extends MemberStatus {
  /** Undefined for this server, and for one that has acknowledged nothing since this one started. */
  readonly lag: Lag | undefined
  /** How far its wall clock is ahead of this server's. It is known only for linked servers. */
  readonly clockOffsetMs: number | undefined
  /** How many items cannot be withdrawn here because it holds the rights. For this server, those of its other copies. */
  readonly outOfReach: bigint
  /** Whether a link to it is open, but nothing arrives. */
  readonly hasSilentLink: boolean
  /** The servers that it is linked with, if this server can know. */
  readonly linkedWith: readonly string[] | undefined
  readonly isDisposable?: boolean
  readonly hasStandingReport?: boolean
  /** Whether its last stop may have left a standing report that it has yet to withdraw. */
  readonly mayHaveReport?: boolean
}

/** What the verdict, the metrics and the dashboard are all derived from, so that they cannot disagree. */
export interface HealthFacts {
  readonly status: NodeStatus
  /** Why this server refuses writes although its disk works. */
  readonly writesRefused: string | undefined
  /** Whether this server knows that it was retired. */
  readonly isRetired?: boolean
  /** What to do if the status says that no Raft group is founded yet. */
  readonly foundingRemedy?: string | undefined
  /** Whether this server has belonged to a Raft group, and belongs to none now. */
  readonly hasLostGroup?: boolean
  /** The other servers that have said that they belong to no Raft group. */
  readonly serversWithoutGroup?: readonly string[]
  /** Whether this server loads nothing until its standing report is deleted. */
  readonly awaitsMajority?: boolean
  /** Why the mesh would not retire this server although it is disposable. */
  readonly notDisposed?: string | undefined
  /** The worlds of this disposable server that no lasting one hosts. */
  readonly orphanedWorlds?: readonly string[] | undefined
  /** The files with the items of worlds that went, or may have gone, with this server's retirement. */
  readonly worldFiles?: readonly WorldFile[]
  /** The journals from before a retirement from which those files have yet to be made. */
  readonly unfinishedJournals?: readonly UnfinishedJournal[]
  /** See `PeerProcesses.unwatchable`. */
  readonly unwatchable?: readonly string[]
  readonly refusals: readonly LastingRefusal[]
  /** Whether this server has a copy of its mesh. */
  readonly hasLoaded?: boolean
  /** See `Replacements.obstacles`. */
  readonly replacements?: ReadonlyMap<string, string>
  readonly olderServers?: readonly OlderServer[]
  /** See `NodeSwarm.blockedByNat`. */
  readonly blockedByNat?: readonly string[]
  readonly settingSkews: readonly SettingSkew[]
  /** By server, the number of items whose rights lie with a replica of it that writes no more. */
  readonly locked: ReadonlyMap<string, bigint>
  /** The members of the mesh, this one included. Those that have left for good are not listed. */
  readonly servers: readonly PeerFacts[]
  readonly raft: RaftView | undefined
  readonly packFaults: readonly PackFault[]
  readonly disk: DiskSpace | undefined
  readonly diskHealth?: DiskFacts | undefined
  /** The longest recent delay of the event loop. */
  readonly loopDelayMs: number
  readonly load?: {
    /** See `Turns.backlogShare`. */
    readonly backlogShare: number
    readonly isHub: boolean
    readonly usesRounds: boolean
  }
  /** This server's provisional withdrawals. */
  readonly withdrawals: {
    readonly open: number
    readonly oldestMs: number
    readonly conflicts: number
    readonly compensations: number
  }
  /** The save sessions in this server's process. */
  readonly saves: SaveBacklog | undefined
  /** The place of `KnownStores.chunksBesideRestored`. */
  readonly chunksBesideRestored?: string | undefined
  /** Why the latest logins or chunks were refused for a store that is not the mesh's. */
  readonly refusedStores?: readonly StoreRefusal[]
  /** See `SaveStatus.unreachedDatabase`. */
  readonly unreachedDatabase?: { readonly problem?: string } | undefined
  readonly lockedInsertions?: readonly LockedInsertion[]
  /** See `StrandedSaves.neglected`. */
  readonly strandedSaves?: { readonly scopes: readonly string[]; readonly remedy: string } | undefined
  readonly failingLoads?: readonly string[]
  /** What the node and its backends have said about their settings. */
  readonly warnings: readonly string[]
  /** The number of unresolved duplicates. */
  readonly duplicates: number
  /** Undefined until the first census has ended. */
  readonly storages: number | undefined
  readonly items: bigint | undefined
  /** Items between two worlds, which are in no storage. */
  readonly inTransit: bigint | undefined
}
