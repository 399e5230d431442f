/**
 * A store that servers share, instead of links or together with them. A backend is a peer that stores: a server on any backend is
 * the same node, with the same journal, rights, settlement and storages. Only what carries cells, strong keys and messages
 * differs. docs/guide/writing-a-backend.md says how to write one, and `backendConformance` in `silo-mesh/testing` checks it.
 *
 * Everything here is plain bytes and plain values. A backend looks into none of the bytes.
 */
export interface Backend {
  /** For people and logs, such as 'memory'. Never a password. */
  readonly name: string
  /** Opens a session for one server. Rejects with any error while the backend is away: the node tries again. */
  connect(options: BackendConnectOptions): Promise<BackendSession>
}

/** Who connects, and whom the backend informs. */
export interface BackendConnectOptions {
  /** Servers of different clusters share nothing. */
  readonly clusterId: string
  /** Name of the server, unique in its cluster: messages to it arrive in this session. */
  readonly serverId: string
  /**
   * Something may have changed. It is a wake-up only, and never the truth: it may come too often, late, or not at all. The
   * node also looks by itself, at every `syncIntervalMs`.
   * @param what The pieces that were just stored, if the backend has them at hand: the node then need not read them.
   * 'messages': only messages have arrived, so the node reads neither cells nor keys. Default: the node looks at everything.
   */
  readonly onNews: (what?: readonly CellPiece[] | 'messages') => void
}

/**
 * What one server does with the backend. Any call may reject with any error, which means that its outcome is unknown. The node
 * then closes the session and connects again. So every call must be safe to repeat.
 */
export interface BackendSession {
  /** Carries cells. */
  readonly cells: CellStore
  /** Holds strong keys. */
  readonly keys: CommandLog
  /** Carries messages between servers. */
  readonly messages: MessageStore
  /**
   * Names the store as it runs now, in 1 to `MAX_IDENTITY_LENGTH` characters, the same for all servers. It is another text after
   * everything that may have taken back what was acknowledged: a restart, a failover, a restored backup. From then on every call
   * of the sessions before fails. Without it, servers notice a loss only when one of them has more strong keys than the store.
   */
  readonly identity?: string
  /** What a crash of the store takes back of what it has acknowledged, as it is configured. Undefined: nobody knows. */
  readonly losesOnCrash?: CrashLoss
  /** Idempotent. What is under way may reject. */
  close(): Promise<void>
}

/** 'latest': the writes of the last moments. */
export type CrashLoss = 'nothing' | 'latest' | 'everything'

/** Everything that one replica wrote with numbers in (`from`, `to`], as bytes. */
export interface CellPiece {
  /** Name of the partition: '' is the shared one. */
  readonly partition: string
  /** The writer: a server and its incarnation. */
  readonly replica: string
  /** The piece follows what is known up to this number. */
  readonly from: number
  /** Above `from`. */
  readonly to: number
  /** 1 to `MAX_PIECE_BYTES` bytes. */
  readonly bytes: Uint8Array
}

/** How far a backend has come with one replica. */
export interface CellPosition {
  /** The writer. */
  readonly replica: string
  /** The backend has its pieces from 0 up to this number, without a gap. */
  readonly to: number
  /** How many pieces that are. The writer replaces them by fewer when they become too many. */
  readonly pieces: number
}

/** What is wanted of one replica. */
export interface CellQuery {
  /** Name of the partition. */
  readonly partition: string
  /** The writer. */
  readonly replica: string
  /** Only pieces whose `to` is above it. */
  readonly after: number
  /** Enough bytes for one answer. It may have one piece more than that, and has at least one if there is any. */
  readonly maxBytes: number
}

/**
 * The cells of all replicas, as pieces. For each partition and replica the pieces lead from 0 up to its position, and no gap
 * is ever visible. A backend may lose its newest pieces, or all: servers offer again what their journals hold.
 */
export interface CellStore {
  /** The version vector of a partition: one position for each replica that has pieces. */
  positions(partition: string): Promise<readonly CellPosition[]>
  /** What came after a number, in an order in which each piece begins at or below the end of those before it. */
  read(query: CellQuery): Promise<readonly CellPiece[]>
  /**
   * Takes pieces, one after the other; each is stored whole or not at all. A piece that begins above the position of its replica
   * leaves a gap, and is refused. One that lies within a stored piece may be dropped. Any other replaces the pieces
   * whose `to` is between its `from` and its `to`, both included. Only the first of them stays, if it begins before the new one.
   * Resolves false when at least one left a gap. All others are stored then, and stay.
   * @param pieces at most `MAX_PIECES_OFFERED`
   */
  offer(pieces: readonly CellPiece[]): Promise<boolean>
  /** Removes all pieces of a replica: its cells are part of another one by now. */
  forget(partition: string, replica: string): Promise<void>
}

/** What is wanted of the log. */
export interface LogQuery {
  /** Index of the first command that is wanted. */
  readonly from: number
  /** Enough bytes for one answer. It may have one command more than that, and has at least one if there is any. */
  readonly maxBytes: number
}

/** A part of the log. */
export interface LogPage {
  /** Index of the first command that is still there; `last` + 1 when there is none. */
  readonly first: number
  /** Index of the last command that the log ever had; 0 for a new log. */
  readonly last: number
  /** Commands from `from` on. None when `from` lies before `first` or behind `last`. */
  readonly commands: readonly Uint8Array[]
}

/** Commands to append. */
export interface LogAppend {
  /** Index of the last command, as far as this server knows. */
  readonly after: number
  /** 1 to `MAX_COMMANDS_APPENDED`, each of 1 to `MAX_COMMAND_BYTES` bytes. */
  readonly commands: readonly Uint8Array[]
}

/**
 * One ordered log of commands for the cluster, numbered 1, 2, 3 …. It holds the strong keys: every server applies the same
 * commands in the same order, so all have the same keys, leases and fencing tokens. The backend needs no clock and no locks.
 */
export interface CommandLog {
  /** A part of the log as it is now. It shows every command whose `append` has resolved before this call, on any server. */
  read(query: LogQuery): Promise<LogPage>
  /**
   * Appends commands if `after` is the index of the last one, and says how many it has stored: all, or the first few, or none. Of
   * two servers that append after the same index, one stores none. A new log, whose last index is 0, takes any `after`.
   */
  append(commands: LogAppend): Promise<number>
  /** Removes the commands before an index. The last index stays. */
  truncate(before: number): Promise<void>
}

/** A message to another server. */
export interface ServerMessage {
  /** The server that gets it. */
  readonly to: string
  /** 1 to `MAX_SERVER_MESSAGE_BYTES` bytes. */
  readonly bytes: Uint8Array
}

/**
 * Messages between servers. They may be lost, doubled, late and out of order. A backend keeps at most `MAX_MESSAGES_WAITING`
 * for each server, and may drop any that has waited for longer than `MESSAGE_LIFE_MS`.
 */
export interface MessageStore {
  /** Sends at most `MAX_MESSAGES_SENT` messages. They may be lost, doubled or late. */
  send(messages: readonly ServerMessage[]): Promise<void>
  /** Takes messages to this server out of the backend, at most `MAX_MESSAGES_SENT`; none when there are none. */
  receive(): Promise<readonly Uint8Array[]>
}

/** Longest `BackendSession.identity`. */
export const MAX_IDENTITY_LENGTH = 200
/** Largest piece of cells. Most have less than 64 KiB; one that holds a large batch is larger. */
export const MAX_PIECE_BYTES = 6 * 1024 * 1024
/** Most pieces in one offer. */
export const MAX_PIECES_OFFERED = 64
/** Largest command. */
export const MAX_COMMAND_BYTES = 257 * 1024
/** Most commands in one call. */
export const MAX_COMMANDS_APPENDED = 256
/** Largest message from server to server: less than what NATS takes by default. */
export const MAX_SERVER_MESSAGE_BYTES = 256 * 1024
/** Most messages in one call. */
export const MAX_MESSAGES_SENT = 256
/** Most messages that a backend keeps for one server; beyond it some are dropped. */
export const MAX_MESSAGES_WAITING = 4096
/** A server that does not take its messages for so long has no use for them any more. */
export const MESSAGE_LIFE_MS = 30_000
