/**
 * A store that servers share, instead of links or together with them. A backend is a peer that stores: a server on any backend is
 * the same node, with the same journal, rights, settlement and storages. Only what carries cells, strong keys and messages
 * differs. src/backends/README.md says how to write one, and `backendConformance` in `silo-mesh/testing` checks it.
 *
 * Everything here is plain bytes and plain values. A backend looks into none of the bytes.
 */
export interface Backend {
  /** A name for operators and logs, such as 'memory'. It must not contain a password. */
  readonly name: string
  /**
   * Opens a session for one server. It may reject with any error while the backend is unreachable, and the node will
   * retry.
   */
  connect(options: BackendConnectOptions): Promise<BackendSession>
}

/** Identifies the connecting server, and gives the backend a way to notify it. */
export interface BackendConnectOptions {
  /** Servers of different clusters share nothing. */
  readonly clusterId: string
  /** Name of the server, unique in its cluster: messages to it arrive in this session. */
  readonly serverId: string
  /**
   * Tells the node that something may have changed. It is only a hint, and may come too often, late or not at all;
   * the node also polls every `syncIntervalMs`.
   * @param what The pieces that were just stored, if the backend has them, which saves the node a read. 'messages'
   * means that only messages have arrived. If it is omitted, the node checks everything.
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
   * A hint that identifies the current run of the store, in 1 to `MAX_IDENTITY_LENGTH` characters. It should be the same
   * for all servers, and change with a restart, a failover or a restore. A server that finds a new one holds back its
   * strong operations until the others have restored what the store may have lost. Fencing tokens do not depend on it,
   * and a needless change only costs that pause.
   */
  readonly identity?: string
  /**
   * Which acknowledged writes the store would lose in a crash, as it is configured. Undefined if that is unknown.
   */
  readonly losesOnCrash?: CrashLoss
  /** What an operator should know about this store or its settings. The node logs each text once, and `doctor` shows it. */
  readonly warnings?: readonly string[]
  /** Closes the session. It is idempotent, and calls in progress may reject. */
  close(): Promise<void>
}

/** Which acknowledged writes a store loses in a crash. 'latest' means those of the last moments. */
export type CrashLoss = 'nothing' | 'latest' | 'everything'

/** Everything that one replica wrote with numbers in (`from`, `to`], as bytes. */
export interface CellPiece {
  /** Name of the partition: '' is the shared one. */
  readonly partition: string
  /** The writer: a server and its incarnation. */
  readonly replica: string
  /** The exclusive lower bound of the piece's sequence numbers. */
  readonly from: number
  /** The inclusive upper bound, which is greater than `from`. */
  readonly to: number
  /** 1 to `MAX_PIECE_BYTES` bytes. */
  readonly bytes: Uint8Array
}

/** How much of one replica a backend holds. */
export interface CellPosition {
  /** The writer. */
  readonly replica: string
  /** The backend has its pieces from 0 up to this number, without a gap. */
  readonly to: number
  /** The number of stored pieces. The writer compacts them when there are too many. */
  readonly pieces: number
}

/** A request for one replica's pieces. */
export interface CellQuery {
  /** Name of the partition. */
  readonly partition: string
  /** The writer. */
  readonly replica: string
  /** Only pieces whose `to` is above it. */
  readonly after: number
  /**
   * A soft limit on the size of the answer. It may be exceeded by one piece, and at least one is returned if any
   * exists.
   */
  readonly maxBytes: number
}

/**
 * The cells of all replicas, as pieces. For each partition and replica the pieces lead from 0 up to its position, and no gap
 * is ever visible. A backend may lose its newest pieces, or all: servers offer again what their journals hold.
 */
export interface CellStore {
  /** The version vector of a partition: one position for each replica that has pieces. */
  positions(partition: string): Promise<readonly CellPosition[]>
  /**
   * Returns the pieces after a sequence number, ordered so that each begins at or below the end of those before it.
   */
  read(query: CellQuery): Promise<readonly CellPiece[]>
  /**
   * Stores pieces in order, each one atomically.
   * - A piece that begins above its replica's position would leave a gap, and is refused.
   * - A piece that lies within a stored piece may be dropped.
   * - Any other piece replaces the stored pieces whose `to` lies between its `from` and its `to`, inclusive. Only
   *   the first of those is kept, and only if it begins before the new piece.
   *
   * Resolves to false if any piece was refused. All other pieces are still stored.
   * @param pieces at most `MAX_PIECES_OFFERED`
   */
  offer(pieces: readonly CellPiece[]): Promise<boolean>
  /** Removes all pieces of a replica, whose cells have been folded into another. */
  forget(partition: string, replica: string): Promise<void>
}

/** A request for part of the log. */
export interface LogQuery {
  /** Index of the first command that is wanted. */
  readonly from: number
  /**
   * A soft limit on the size of the answer. It may be exceeded by one command, and at least one is returned if any
   * exists.
   */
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
  /**
   * Reads part of the log. The read is linearizable: it includes every command whose `append` resolved before this
   * call, on any server.
   */
  read(query: LogQuery): Promise<LogPage>
  /**
   * Appends commands if `after` is the index of the last one (compare-and-swap), and returns how many were stored:
   * all, a prefix or none. Of two servers that append after the same index, one stores none. A new log, whose last
   * index is 0, accepts any `after`.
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
/** How long a message must be kept. A server that has not collected it by then no longer needs it. */
export const MESSAGE_LIFE_MS = 30_000
