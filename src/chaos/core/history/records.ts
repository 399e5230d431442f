/**
 * The lines of a history: what clients have asked of the servers, and what came of it. All times are milliseconds since
 * the run began, by one clock of the machine. This folder imports nothing, and neither does the judge but this folder.
 */

/** 'unknown': the server died, or could not say. It may have happened or not. */
export type Outcome = 'ok' | 'failed' | 'unknown'

interface Attempt {
  /** Unique in the run, such as `s2-17`; the operation's id in the product, too. */
  readonly id: string
  readonly server: string
  /** Who asked: one client has one operation under way. */
  readonly client: string
  readonly start: number
  /** Absent when nothing is known of its end. */
  readonly end?: number
  /** The same by the wall clock of its server, which may be wrong: milliseconds since the Unix epoch. */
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

/** 'ok' when it is on the disk of its server. */
export interface Deposit extends Attempt, ItemAmount {
  readonly type: 'deposit'
  /** A majority of the servers holds it, and all that this server had acknowledged before it began. */
  readonly majority?: boolean
}

export interface Withdrawal extends Attempt, ItemAmount {
  readonly type: 'withdraw'
  readonly mode: 'backed' | 'optimistic'
  /** Made within the rights of its server: final. Otherwise provisional, until it is settled. */
  readonly backed?: boolean
  /** Name of a provisional withdrawal. */
  readonly withdrawal?: string
  readonly settled?: 'confirmed' | 'compensated'
  readonly settledAt?: number
  /** Id of the deposit that gave its server the rights. Nobody else takes that item. */
  readonly within?: string
  /** Its server had yet to learn from its peers that it is no older copy. Until then it spends no rights. */
  readonly numberingHeld?: boolean
}

/** All of it happens, or nothing. A negative amount is taken out. */
export interface Batch extends Attempt {
  readonly type: 'batch'
  readonly changes: readonly ItemAmount[]
}

export interface LockUse extends Attempt {
  readonly type: 'lock'
  readonly lock: string
  /** Fencing token. */
  readonly token?: number
  /** From the first to the last moment of the work under the lock. */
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

/** The ids of the two anchors and the transfer that exist before the clients start. */
export const SHARED_ENTITIES = {
  from: '00000000-0000-4000-8000-000000000001',
  to: '00000000-0000-4000-8000-000000000002',
  transfer: '00000000-0000-4000-8000-000000000003',
} as const

/** A linearizable operation on an anchor or a transfer that all clients share. A write stores its own id. */
export interface KeyUse extends Attempt {
  readonly type: 'write-key' | 'read-key'
  readonly key: 'anchor' | 'transfer'
  /** Id of the write that it has read; '' before the first. */
  readonly value?: string
  readonly version?: number
}

/** The same on shared state, where the last writer wins. */
export interface StateUse extends Attempt {
  readonly type: 'set-state' | 'get-state'
  readonly key: string
  readonly value?: string
}

/** A world is saved, a chest of it puts items in, and the world goes back to its save. */
export interface Checkpoint extends Attempt, ItemAmount {
  readonly type: 'checkpoint'
  readonly mark?: string
  /** Nothing of the deposit remains, as its server says. */
  readonly undone?: boolean
}

/** An event that all servers shall get. */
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
 * What a server got to know. The subject is the withdrawal that was taken back, the publication of an event, or the leader of
 * the strong group. Without a leader it is ''.
 */
export interface Notice {
  readonly type: 'compensation' | 'event' | 'leader'
  readonly server: string
  readonly at: number
  readonly subject: string
}

/** How far a member of the strong group is. */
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
  /** Concerned by it. */
  readonly servers: readonly string[]
  /** Of these, the ones that could not work. */
  readonly down: readonly string[]
  /** Of these, the ones that have lost what only their disk held. */
  readonly lostDisk: readonly string[]
  /** The server whose name a second process had. */
  readonly cloned?: string
  /** The two groups that a cut separates, in one direction or in both. */
  readonly sides?: readonly [readonly string[], readonly string[]]
  /** What the harness has seen of it. Empty: perhaps it has disturbed nobody. */
  readonly effects: readonly string[]
}

/** All that a server shows, after everything was healed. */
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

/** The first line. */
export interface RunFacts {
  readonly type: 'run'
  readonly scenario: string
  readonly title: string
  readonly seed: number
  readonly servers: readonly string[]
  readonly seconds: number
  /** Absent: the servers have links. */
  readonly backend?: string
  /** When the clients had ended and everything was healed. */
  readonly rested?: number
  /** When all servers showed the same; absent when they did not. */
  readonly converged?: number
}

export type HistoryLine = RunFacts | Operation | Notice | RaftSample | Start | Fault | FinalRead

export function isOperation(line: HistoryLine): line is Operation {
  return 'id' in line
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
