import type { Tuning } from '../model/tuning.js'
import type { Probe } from './probe.js'

/**
 * The single interface through which time, randomness, network and disk reach the code. Production uses
 * `createRealEnvironment()`, and the simulator runs the very same node in a virtual one.
 *
 * Nothing outside `src/platform/` may call `Date`, `Math.random`, timers, `node:fs`, `node:net`, `ws` or anything
 * else that is not a function of its arguments.
 */
export interface Environment {
  /** The time. */
  readonly clock: Clock
  /** Randomness. */
  readonly random: RandomSource
  /** Timers. */
  readonly scheduler: Scheduler
  /** Connections to other servers. */
  readonly network: Network
  /** Joins a DHT. It is absent if this environment has none. @throws ConfigError, AddressInUseError */
  readonly openSwarm?: (options: SwarmOptions) => Promise<Swarm>
  /** Files. */
  readonly disk: Disk
  /** Compression of large frames. */
  readonly compressor: Compressor
  /** Signatures with the key pairs of `network`. */
  readonly signer: Signer
  /** Receives reports of what the protocols of the node do. Without a probe, reporting costs nothing. */
  readonly probe?: Probe
  /** @internal Thresholds that differ from those of production. */
  readonly tuning?: Partial<Tuning> | undefined
  /** @internal How an operator finds this process, such as 'pid 4711 on zone-1'. */
  readonly processName?: string
  /** @internal It is the same for all processes on this machine, at least until a reboot, and differs on every other one. */
  readonly machineName?: string
  /** Storage that outlives a process but not a reboot. */
  readonly machineMemory: MachineMemory
  /**
   * Keeps the process alive until the returned function is called, which is idempotent. Timers, listeners and channels
   * do not keep it alive.
   */
  keepProcessAlive(): () => void
  /** Shows the developer a warning that must not get lost although the node has no logger. */
  warn?(message: string): void
}

/** Largest value in `MachineMemory`. */
export const MAX_MACHINE_MEMORY_BYTES = 256

/**
 * Stores a few bytes under each name, outside of every data directory. The next process on this machine can read them;
 * a restart of the machine erases them. With them a server detects whether its disk was restored from an older copy
 * while it was down. An implementation that remembers nothing is safe: the server then asks its peers.
 */
export interface MachineMemory {
  /** What was last written under that name since the machine started; undefined when that is not known. */
  read(name: string): Uint8Array | undefined
  /** Stores the bytes synchronously, without waiting for a disk. It never throws. */
  write(name: string, bytes: Uint8Array): void
  /** Erases a value. It is idempotent and never throws. */
  forget(name: string): void
}

/** Wall time and monotonic time. */
export interface Clock {
  /** Milliseconds since the Unix epoch. May jump in both directions; never used to measure a span. */
  wallMs(): number
  /** Milliseconds since an arbitrary start, fractional, never going back. */
  monotonicMs(): number
  /**
   * Like `monotonicMs`, but always includes time in which the machine was suspended. It may cost more. Absent when
   * `monotonicMs` already includes that time.
   */
  monotonicWithSleepMs?(): number
}

/** Gives random bytes and numbers. */
export interface RandomSource {
  /** Fresh array of `length` random bytes. */
  bytes(length: number): Uint8Array
  /** Uniform in [0, 1). Not for secrets. */
  uniform(): number
}

/** A task that the scheduler is to run later. */
export interface Timer {
  /** Idempotent; a cancelled task never runs. */
  cancel(): void
}

/** Runs tasks later. */
export interface Scheduler {
  /** Runs `task` once, not before `delayMs` of monotonic time has passed. Does not keep a process alive. */
  after(delayMs: number, task: () => void): Timer
  /** Runs `task` on a later turn of the event loop, after pending I/O had its chance. */
  soon(task: () => void): void
  /** @internal Like `after`, but up to half of the interval early or late, so that polls can share a timer. */
  poll?(intervalMs: number, task: () => void): Timer
}

/** An Ed25519 key pair; `publicKey` is 32 bytes, `secretKey` 64. */
export interface KeyPair {
  /** 32 bytes. */
  readonly publicKey: Uint8Array
  /** 64 bytes. */
  readonly secretKey: Uint8Array
}

/** Ed25519 signatures (RFC 8032). */
export interface Signer {
  /** Returns a 64-byte signature. */
  sign(message: Uint8Array, keyPair: KeyPair): Uint8Array
  /** Checks a signature. It never throws, whatever the input. */
  verify(
    message: Uint8Array,
    signed: { readonly signature: Uint8Array; readonly publicKey: Uint8Array },
  ): boolean
}

/**
 * A secured channel between two servers: authenticated, encrypted, ordered, message-preserving. It knows
 * nothing of the mesh secret, the hello or the frame format; those are the link's, above it.
 */
export interface Channel {
  /** Whether this side has dialled. */
  readonly initiator: boolean
  /** 32-byte public key that the other side has proven in the handshake. */
  readonly remotePublicKey: Uint8Array
  /** A value unique to this handshake and equal on both sides, to which proofs are bound. */
  readonly handshakeHash: Uint8Array
  /** The peer's address, for operators and logs. */
  readonly remoteAddress: string
  /**
   * The address of the peer's own listener, if this side has dialled it and nothing in between could answer in its place. A
   * later dial to it that fails with `DialError.isRefused` then shows that the peer's process has ended.
   */
  readonly directAddress?: string | undefined
  /** Bytes accepted by `send` that have not left yet. */
  readonly bufferedBytes: number
  /**
   * Queues one message of 1 to `MAX_CHANNEL_MESSAGE_BYTES` bytes. The array belongs to the channel from then
   * on: it is read later, so it must not be written to again. No effect after the channel has closed.
   */
  send(message: Uint8Array): void
  /** Stops the arrival of messages, so that a full reader slows the sender down. */
  pause(): void
  /** Lets messages arrive again after `pause`. */
  resume(): void
  /** Sends what is queued if it can within a moment, then closes. Idempotent. `reason` is for logs. */
  close(reason: string): void
  /** Set once, right after the channel is handed over, before any message is delivered. */
  setHandler(handler: ChannelHandler): void
}

/** What a channel calls; see `Channel.setHandler`. */
export interface ChannelHandler {
  /** Called with each message. The handler owns the array. */
  message(message: Uint8Array): void
  /** Called when `bufferedBytes` has fallen back to nearly zero. */
  drain(): void
  /** Called exactly once, as the last call. */
  closed(reason: string): void
}

/** Largest message of a channel; the secret stream's length prefix has 24 bits, we stay far below. */
export const MAX_CHANNEL_MESSAGE_BYTES = 1024 * 1024

/**
 * Connects servers: a transport, such as WebSockets. Neither a listener nor a channel keeps a process alive, except
 * those of a swarm. The conformance suite in `silo-mesh/testing` checks an implementation.
 */
export interface Network {
  /**
   * Accepts channels whose security handshake has succeeded. A remote that does not finish its handshake
   * within `handshakeTimeoutMs` is closed and never seen here.
   * @throws AddressInUseError when the address is taken.
   */
  listen(options: ListenOptions): Promise<Listener>
  /** Opens a secured channel. @throws DialError (retryable) if none was established in time. */
  dial(options: DialOptions): Promise<Channel>
  /** The key pair that belongs to a 32-byte seed; the same seed gives the same pair. */
  keyPair(seed: Uint8Array): KeyPair
  /** Lets a server that only dials fail at its start. @throws ConfigError on a platform that has no channels */
  requireChannels?(): Promise<unknown>
}

/** Where and how to accept channels. */
export interface ListenOptions {
  /** Host name or address of the interface. */
  readonly host: string
  /** 0 picks a free port; `Listener.address` says which. */
  readonly port: number
  /** The key pair that this server proves in the handshake. */
  readonly keyPair: KeyPair
  /** Longest time for one security handshake, in milliseconds. */
  readonly handshakeTimeoutMs: number
  /** Called with each accepted channel. It must call `Channel.setHandler` before it returns. */
  readonly onChannel: (channel: Channel) => void
}

/** Whom to dial, and how. */
export interface DialOptions {
  /** `ws://host:port`. */
  readonly address: string
  /** The key pair that this server proves in the handshake. */
  readonly keyPair: KeyPair
  /** Longest time for connection and security handshake together, in milliseconds. */
  readonly handshakeTimeoutMs: number
  /** Gives the attempt up; `dial` then rejects with DialError. */
  readonly signal?: AbortSignal
}

/** Accepts channels until it is closed. */
export interface Listener {
  /** `ws://host:port` as bound. */
  readonly address: string
  /** Stops accepting. Channels already handed over live on. */
  close(): Promise<void>
}

/**
 * The few file operations that a journal needs, so that the simulator can lose and tear writes.
 * Paths are absolute or relative to the process, `/`-separated. Every failure is a `DiskError`.
 */
export interface Disk {
  /** Creates a directory with its parents; does nothing when it exists. */
  makeDirectory(path: string): Promise<void>
  /** File names (not paths) in a directory, sorted. */
  list(path: string): Promise<string[]>
  /** Opens for appending at the end (of reserved zeros too), creating the file when absent. */
  openAppend(path: string): Promise<AppendFile>
  /** Opens for reading. @throws FileNotFoundError */
  openRead(path: string): Promise<ReadFile>
  /** Atomically replaces `to`; the order is that of `fs.rename`. Durable only after `syncDirectory` on the directory. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file. Durable only after `syncDirectory` on the directory. @throws FileNotFoundError */
  remove(path: string): Promise<void>
  /** Makes creations, renames and removals in that directory durable. */
  syncDirectory(path: string): Promise<void>
  /**
   * Exclusive hold on a data directory against other processes, released by `release` or by the death of
   * the process, however it died. @throws DirectoryInUseError
   */
  lock(path: string): Promise<DiskLock>
  /** Identifies a directory. The result survives restarts and reboots, and differs for a copy of the directory. */
  placeOf(path: string): Promise<DirectoryPlace>
  /** Whether every user of the machine may open a file. A key in such a file causes a warning. Absent: there are no other users. */
  isOpenToOthers?(path: string): boolean
  /** The space of the file system that holds a directory, or undefined if the system does not report it. It never rejects. */
  space?(path: string): Promise<DiskSpace | undefined>
}

/** The size of a file system, and what is left of it. */
export interface DiskSpace {
  /** The bytes that this user may still write. */
  readonly freeBytes: number
  /** Its size in bytes. */
  readonly totalBytes: number
}

/**
 * The identity of a directory. Unknown fields are '', and two directories differ if a field known to both differs.
 */
export interface DirectoryPlace {
  /** Id of the machine. */
  readonly machine: string
  /** The directory's number in its file system (its inode). */
  readonly node: string
  /** When the directory was made. */
  readonly born: string
  /** Names of the machine's network adapters, separated by spaces. Machines that have none in common differ. */
  readonly adapters?: string
}

/** A file that is open for appending. */
export interface AppendFile {
  /** Current length in bytes. */
  readonly size: number
  /**
   * Appends the chunks in order; with `durable` they (and everything before them) survive a power cut
   * once the promise resolves. At most one call is in flight. After a failure the file may hold part of
   * the data: call `truncate` to the last good size before going on. @throws DiskFullError, DiskError
   */
  append(chunks: readonly Uint8Array[], options: { readonly durable: boolean }): Promise<void>
  /**
   * A hint for a file that gets many small durable appends: keeps up to `bytes` zeros behind `size`, written in the
   * background. A durable append into these zeros changes data blocks only. An append that lengthens the file also
   * waits for the file system's journal. This call never fails, and may do nothing. It has no effect while an append is
   * in flight. After a crash, or when the file is opened again, a reader finds the zeros at its end. `truncate` and
   * `close` cut them off.
   */
  reserve(bytes: number): void
  /** Cuts to `size` and makes that durable. */
  truncate(size: number): Promise<void>
  /** Closes the file; the object must not be used again. */
  close(): Promise<void>
}

/** A file that is open for reading. */
export interface ReadFile {
  /** Length in bytes when it was opened. */
  readonly size: number
  /** Reads `length` bytes starting at `offset`. The result is shorter only at the end of the file. */
  read(offset: number, length: number): Promise<Uint8Array>
  /**
   * Like `read`, but blocks until the bytes are there. It wakes a dormant storage within a synchronous call. Without it,
   * the file of dormant storages is held in memory. It also works after `close`, for as long as the file exists, since a
   * stopped node can still be read. @throws DiskError
   */
  readNow?(offset: number, length: number): Uint8Array
  /** Closes the file; only `readNow` may be used afterwards. */
  close(): Promise<void>
}

/** An exclusive lock on a data directory. */
export interface DiskLock {
  /** The process that had the directory before may still run, and write to files that it has open. */
  readonly mayHaveWriter: boolean
  /**
   * Returns false once another process has taken the directory, which can happen to a frozen process on a network
   * file system that expires its locks. Any later holder of the lock is guaranteed to see what this process wrote
   * before a call that returned true.
   */
  isHeld(): boolean | Promise<boolean>
  /** Releases the lock. Idempotent. */
  release(): Promise<void>
}

/** Compresses and decompresses; off the main thread in production. */
export interface Compressor {
  /** Gives the compressed bytes, which only `decompress` needs to understand. */
  compress(data: Uint8Array): Promise<Uint8Array>
  /** Compresses at once if that takes a fraction of a millisecond. Otherwise it returns undefined, and `compress` is used. */
  compressSmall?(data: Uint8Array): Uint8Array | undefined
  /** @throws FrameError when damaged or when the result would exceed `maxBytes`. */
  decompress(data: Uint8Array, maxBytes: number): Promise<Uint8Array>
  /**
   * Decompresses at once if that takes a fraction of a millisecond. Returns undefined for anything else, including
   * damaged data, which is then left to `decompress`.
   */
  decompressSmall?(data: Uint8Array): Uint8Array | undefined
}

/** How a server takes part in a DHT. */
export interface SwarmOptions {
  /** The DHT bootstrap nodes as `host:port`. If empty, Hyperswarm's public nodes are used. */
  readonly dht: readonly string[]
  /** UDP port; 0 picks a free one. */
  readonly port: number
}

/** Servers that find each other by a topic, and reach each other by their public keys, through NAT too. */
export interface Swarm {
  /** Dials the addresses that `swarmAddress` gives. A server listens under its key alone: host and port do not matter. */
  readonly network: Network
  /**
   * Announces this server under the topic, 32 bytes, and gives the addresses of the others that are announced there. An
   * announcement lasts for about 20 minutes. @throws SwarmError when no node of the DHT answers
   */
  meet(topic: Uint8Array, keyPair: KeyPair): Promise<string[]>
  /** Takes the announcements back if it can within a moment, and closes all channels. Idempotent. */
  close(): Promise<void>
}
