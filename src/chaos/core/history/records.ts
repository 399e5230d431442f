/**
 * The lines of a history: what clients asked of the servers, and what came of it. All times are milliseconds since
 * the run began, on a clock that all processes share. The judge imports only this folder, which imports nothing else, so
 * the judge cannot share a defect with the product.
 */

import type { Items } from './plays.js'
import { type Crash, type Inventory, PLAYS, type Play, type PlayerFacts } from './plays.js'

/** An outcome is 'unknown' if the server died or could not tell. The operation may then have taken effect or not. */
export type Outcome = 'ok' | 'failed' | 'unknown'

interface Attempt {
  /** Unique in the run, such as `s2-17`. The clients of a chaos run also pass it to the node as the operation id. */
  readonly id: string
  readonly server: string
  /** The client that asked. */
  readonly client: string
  readonly start: number
  /** Absent when nothing is known of its end. */
  readonly end?: number
  /**
   * Start and end by the server's wall clock, which a fault may have shifted, in milliseconds since the Unix epoch.
   */
  readonly ownStart?: number
  readonly ownEnd?: number
  readonly outcome: Outcome
  /** Code of the error with which it failed. */
  readonly error?: string
}

export interface ItemAmount {
  readonly storage: string
  readonly item: string
  readonly amount: number
}

/** A deposit is 'ok' once it is on the disk of its server. */
export interface Deposit extends Attempt, ItemAmount {
  readonly type: 'deposit'
  /**
   * Whether a majority holds the deposit, and therefore everything that its server had acknowledged before it began.
   */
  readonly majority?: boolean
}

export interface Withdrawal extends Attempt, ItemAmount {
  readonly type: 'withdraw'
  readonly mode: 'backed' | 'optimistic'
  /**
   * A backed withdrawal is covered by its server's rights and is final. Any other is provisional until it settles.
   */
  readonly backed?: boolean
  /** The id that the node gave a provisional withdrawal. */
  readonly withdrawal?: string
  readonly settled?: 'confirmed' | 'compensated'
  readonly settledAt?: number
  /** The id of the deposit that gave the server the rights. No other client withdraws that item. */
  readonly within?: string
  /**
   * The server was still waiting for its peers to confirm that it is not an older copy, and could not spend rights.
   */
  readonly numberingHeld?: boolean
}

/** An atomic batch, in which a negative amount is a withdrawal. */
export interface Batch extends Attempt {
  readonly type: 'batch'
  readonly changes: readonly ItemAmount[]
}

export interface LockUse extends Attempt {
  readonly type: 'lock'
  readonly lock: string
  /** Fencing token. */
  readonly token?: number
  /** When the work under the lock began and ended. */
  readonly held?: readonly [number, number]
}

export interface AnchorChange extends Attempt {
  readonly type: 'create-anchor' | 'delete-anchor'
  readonly anchor: string
}

export interface TransferChange extends Attempt {
  readonly type: 'create-transfer' | 'delete-transfer'
  readonly transfer: string
}

/** Transfers move each item of the first storage into the second. */
export const MOVED_FROM = 'hopper'
export const MOVED_TO = 'chest'

/** The ids of the anchors and transfers that no client creates. The last three are those of the hoppers. */
export const SHARED_ENTITIES = {
  from: '00000000-0000-4000-8000-000000000001',
  to: '00000000-0000-4000-8000-000000000002',
  transfer: '00000000-0000-4000-8000-000000000003',
  quarry: '00000000-0000-4000-8000-000000000004',
  input: '00000000-0000-4000-8000-000000000005',
  output: '00000000-0000-4000-8000-000000000006',
} as const

/** A linearizable operation on an anchor or a transfer that all clients share. A write stores its own id. */
export interface KeyUse extends Attempt {
  readonly type: 'write-key' | 'read-key'
  readonly key: 'anchor' | 'transfer'
  /** The id of the write that a read returned, or '' before the first write. */
  readonly value?: string
  readonly version?: number
}

/** A read or write of shared state, where the last writer wins. A write stores its own id. */
export interface StateUse extends Attempt {
  readonly type: 'set-state' | 'get-state'
  readonly key: string
  readonly value?: string
}

/** A world is saved, deposits items, and is then rolled back to the save, which must undo the deposit. */
export interface Checkpoint extends Attempt, ItemAmount {
  readonly type: 'checkpoint'
  readonly mark?: string
  /** Whether the server reported that nothing of the deposit remains. */
  readonly undone?: boolean
}

/** An event that every server should receive. */
export interface Publication extends Attempt {
  readonly type: 'publish'
  readonly replica?: string
}

export type Operation =
  | Deposit
  | Withdrawal
  | Batch
  | LockUse
  | AnchorChange
  | TransferChange
  | KeyUse
  | StateUse
  | Checkpoint
  | Publication

/**
 * Something that a node reported. The subject is the id of a compensated withdrawal, the id of an event's
 * publication, or the Raft leader ('' if there is none).
 */
export interface Notice {
  readonly type: 'compensation' | 'event' | 'leader'
  readonly server: string
  readonly at: number
  readonly subject: string
}

/** The progress of a Raft member at one moment. */
export interface RaftSample {
  readonly type: 'raft'
  readonly server: string
  readonly at: number
  readonly term: number
  readonly commit: number
  /** The leader of that term, if this server knows it. */
  readonly leader?: string
}

/** A process began to serve. */
export interface Start {
  readonly type: 'start'
  readonly server: string
  readonly at: number
}

export interface Fault {
  readonly type: 'fault'
  readonly title: string
  readonly start: number
  readonly end: number
  /** The servers that the fault affects. */
  readonly servers: readonly string[]
  /** The affected servers that could not work. */
  readonly down: readonly string[]
  /** The affected servers that lost whatever only their disk held. */
  readonly lostDisk: readonly string[]
  /** Whether the servers in `down` kept running, and only their disks refused writes. */
  readonly isDiskFull?: boolean
  /** The server that had a clone running under its name. */
  readonly cloned?: string
  /** The two groups that a cut separates, in one direction or in both. */
  readonly sides?: readonly [readonly string[], readonly string[]]
  /** The effects that the harness observed. Without any, the fault may have disturbed nothing. */
  readonly effects: readonly string[]
}

/** Everything that a server shows after all faults have ended. */
export interface FinalRead {
  readonly type: 'read'
  readonly server: string
  readonly at: number
  /** Storage, item, quantity as a decimal text. */
  readonly quantities: readonly (readonly [string, string, string])[]
  readonly anchors: readonly string[]
  readonly transfers?: readonly string[]
  readonly state?: Readonly<Record<string, string>>
}

/** What one server found when the script asked whether the mesh had got over its losses. */
export interface Recovery {
  readonly type: 'recovery'
  readonly server: string
  /** How many items it shows, but could not hand out. */
  readonly locked: number
  readonly hasQuorum: boolean
}

/** A backup of the mesh and the saves, and what a restore of it has brought back. */
export interface Backup {
  readonly type: 'backup'
  readonly server: string
  /** When its command was started. */
  readonly start: number
  readonly exitCode: number
  readonly heldMs: number
  /** What it says may be off. */
  readonly gaps: readonly string[]
  /** The server that was killed during its hold. */
  readonly killed?: string
  /** The players' items in all saves and storages. A backup with gaps is not restored. */
  readonly items?: Items
  /** The players whose saves did not simply load. */
  readonly refused?: readonly string[]
}

/** The first line. */
export interface RunFacts {
  readonly type: 'run'
  readonly scenario: string
  readonly title: string
  readonly seed: number
  readonly servers: readonly string[]
  /** Those of the servers that have left the mesh during the run. Absent if none has. */
  readonly departed?: readonly string[]
  /** Those of the servers that were disposable. Absent if none was. */
  readonly disposable?: readonly string[]
  /** Those that left standing reports. Absent if none did. */
  readonly standing?: readonly string[]
  readonly seconds: number
  /** The type of backend, or absent if the servers have links. */
  readonly backend?: string
  /** Absent if the mesh had none. */
  readonly keepers?: readonly string[]
  /** Absent if the run had no players. */
  readonly players?: PlayerFacts
  /** For how long the hubs stayed overloaded after the clients had stopped; absent if they kept up. */
  readonly backlogMs?: number
  /** When all faults and all operations had ended. */
  readonly rested?: number
  /** When all servers showed the same; absent when they did not. */
  readonly converged?: number
}

export type HistoryLine =
  | RunFacts
  | Operation
  | Notice
  | RaftSample
  | Start
  | Fault
  | FinalRead
  | Recovery
  | Backup
  | Play
  | Inventory
  | Crash

export function isOperation(line: HistoryLine): line is Operation {
  return 'id' in line && !PLAYS.includes(line.type)
}

/** Returns whether the operation is an acknowledged provisional withdrawal that is neither confirmed nor compensated. */
export function isUnsettled<Line extends Operation>(operation: Line): operation is Line & Withdrawal {
  return (
    operation.type === 'withdraw' &&
    operation.outcome === 'ok' &&
    !operation.backed &&
    operation.settled === undefined
  )
}
