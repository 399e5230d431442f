import { toJsonValue } from '../util/json-safe.js'
import { flagOfScope } from './advised-commands.js'
import type { LockedItems } from './shortfall.js'

/** The withdrawal that an error carries: the very `Withdrawal` or `Receipt` with which the call would have resolved. */
export interface TakenItems {
  /** How many items were taken. It is 0 for a batch, and the sum of all kinds for a drain. */
  readonly amount: bigint
  /** 'durable' when the journal holds the withdrawal. */
  readonly state: 'pending' | 'durable'
  /** Resolves once a crash can no longer bring the items back, so that they may be handed out. */
  readonly durable: Promise<void>
  /** As `Withdrawal.kind`, after `withdraw` and `take`. */
  readonly kind?: 'backed' | 'provisional'
  /** As `Withdrawal.id`. */
  readonly id?: string | undefined
  /** As `Withdrawal.settled`, after `withdraw` and `take`. */
  readonly settled?: Promise<'confirmed' | 'compensated' | 'kept'>
}

/** Every error that silo-mesh throws on purpose. There is one class per meaning, with a stable `code`. */
export abstract class SiloMeshError extends Error {
  /** Names the class in logs and across processes, in every version of silo-mesh. */
  abstract readonly code: string
  /** Whether the same call may succeed later without any change. */
  abstract readonly retryable: boolean
  /**
   * Whether the operation may have happened or may still happen. If so, retry it only with the same operation id.
   */
  readonly indeterminate: boolean = false
  /**
   * Set if an awaited withdrawal has failed after it took its items. They are not put back, and a retry under the same
   * operation id returns this withdrawal. A withdrawal whose error lacks it has taken nothing.
   */
  declare readonly withdrawal?: TakenItems

  constructor(message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = new.target.name
  }

  /** @internal */
  carrying(withdrawal: TakenItems): this {
    return Object.assign(this, { withdrawal })
  }

  /** Returns a form suitable for logs and other processes, with quantities as decimal strings. */
  toJSON(): Record<string, unknown> {
    const { name, code, message, retryable, indeterminate } = this
    const fields = Object.fromEntries(
      Object.entries(this).map(([field, value]) => [field, toJsonValue(value)]),
    )
    return { ...fields, name, code, message, retryable, indeterminate }
  }
}

/** A value given by the caller breaks a rule; nothing has changed. */
export class InvalidArgumentError extends SiloMeshError {
  readonly code = 'INVALID_ARGUMENT'
  readonly retryable = false
}

/**
 * A large item was given by its hashed key, and this server does not have its text. Nothing has changed; pass the
 * item itself.
 */
export class DefinitionMissingError extends SiloMeshError {
  readonly code = 'DEFINITION_MISSING'
  readonly retryable = true
}

/** The configuration is wrong: an unknown key, a missing or contradictory value. */
export class ConfigError extends SiloMeshError {
  readonly code = 'CONFIG_INVALID'
  readonly retryable = false
}

/**
 * The caller asked for more items than are visible on this server, or than can currently be withdrawn. Nothing was
 * taken.
 */
export class InsufficientQuantityError extends SiloMeshError {
  readonly code = 'INSUFFICIENT_QUANTITY'
  readonly retryable = true
  /** How many the caller asked for. */
  readonly requested: bigint
  /** How many are visible on this server. */
  readonly visible: bigint
  /**
   * How many can be withdrawn now. It is less than `visible` while former incarnations of servers hold unreclaimed
   * rights.
   */
  readonly attainable: bigint

  constructor(facts: {
    readonly item: string
    readonly requested: bigint
    readonly visible: bigint
    /** Default: as `visible`. */
    readonly attainable?: bigint
    /** A sentence for the message, if only an operator can make the items available. */
    readonly remedy?: string | undefined
  }) {
    const { item, requested, visible, attainable = visible, remedy } = facts
    const found =
      attainable < visible
        ? `${visible} are visible on this server, and only ${attainable} of them can be withdrawn at present`
        : `only ${visible} are visible on this server`
    super(`withdraw of ${requested} ${item} refused: ${found}${remedy ? `. ${remedy}` : ''}`)
    this.requested = requested
    this.visible = visible
    this.attainable = attainable
  }
}

/** A transaction could not commit, because the space that its `insert` had found was filled in the meantime. */
export class StorageFullError extends SiloMeshError {
  readonly code = 'STORAGE_FULL'
  readonly retryable = true
}

/** The withdrawal must be backed, and other servers hold the rights to the items. Nothing was taken. */
export class InsufficientRightsError extends SiloMeshError {
  readonly code = 'INSUFFICIENT_RIGHTS'
  readonly retryable = true
  /** How many the caller asked for. */
  readonly requested: bigint
  /** How many are visible on this server. */
  readonly visible: bigint
  /** How many this server has rights to. */
  readonly ownRights: bigint
  /** The other servers that hold rights, as far as seen here, largest first. */
  readonly holders: readonly (readonly [serverId: string, rights: bigint])[]

  constructor(facts: {
    readonly item: string
    readonly requested: bigint
    readonly visible: bigint
    readonly ownRights: bigint
    readonly holders: readonly (readonly [serverId: string, rights: bigint])[]
    /** A sentence for the message, if only an operator can make the items available. */
    readonly remedy?: string | undefined
  }) {
    const { item, requested, visible, ownRights, holders, remedy } = facts
    const elsewhere = holders.map(([server, rights]) => `${server}: ${rights}`).join(', ')
    super(
      `withdraw of ${requested} ${item} is not backed: ${visible} are visible, this server has rights to ` +
        `${ownRights}; other servers: ${elsewhere || 'none'}${remedy ? `. ${remedy}` : ''}`,
    )
    this.requested = requested
    this.visible = visible
    this.ownRights = ownRights
    this.holders = holders
  }
}

/** The node has not finished starting, is stopping, or has stopped. */
export class NotRunningError extends SiloMeshError {
  readonly code = 'NOT_RUNNING'
  readonly retryable = true
}

/** This server has never loaded its mesh, or the world in question, so it cannot tell what is missing from what is empty. Nothing has changed. */
export class NotLoadedError extends SiloMeshError {
  readonly code = 'NOT_LOADED'
  readonly retryable = true

  constructor(world?: string) {
    super(
      world !== undefined
        ? `this server has never loaded the world ${world}, so it cannot tell what that holds. Try again once it has reached another host of the world. Start that host if it has stopped, or retire it if it is gone for good`
        : 'this server has never loaded its mesh, so it cannot tell what the mesh holds. Try again once it is ready (`await node.ready`), and check its peers and the secret if that takes long',
    )
  }
}

/** A write did not reach its consistency level in time, but it remains and may reach the level later. */
export class LevelNotReachedError extends SiloMeshError {
  readonly code = 'LEVEL_NOT_REACHED'
  readonly retryable = false
  override readonly indeterminate = true
  /** The level that the caller asked for. */
  readonly level: string
  /** Servers whose journals hold the write, this one included. */
  readonly reached: number
  /** How many the level needs. */
  readonly needed: number

  constructor(facts: {
    readonly level: string
    readonly reached: number
    readonly needed: number
    readonly reason: string
  }) {
    const { level, reached, needed, reason } = facts
    super(
      `${level} not reached (${reached} of ${needed} servers hold it): ${reason}; the operation is not undone`,
    )
    this.level = level
    this.reached = reached
    this.needed = needed
  }
}

/** A read could not reach its consistency level in time. Nothing has changed, and local reads still work. */
export class ReadLevelNotReachedError extends SiloMeshError {
  readonly code = 'READ_LEVEL_NOT_REACHED'
  readonly retryable = true
  /** The level that the caller asked for. */
  readonly level: string
  /** Servers that have reported what they hold, this one included. */
  readonly answered: number
  /** How many must report. */
  readonly needed: number

  constructor(facts: {
    readonly level: string
    readonly answered: number
    readonly needed: number
    readonly reason: string
  }) {
    const { level, answered, needed, reason } = facts
    const progress =
      answered < needed
        ? `it needs answers from ${needed} servers, and has got ${answered}`
        : 'this server has not received all that the others hold'
    super(`read at ${level} not possible: ${progress} ${reason}`)
    this.level = level
    this.answered = answered
    this.needed = needed
  }
}

/** The caller's AbortSignal fired during a wait. An operation that had already begun may still complete. */
export class AbortedError extends SiloMeshError {
  readonly code = 'ABORTED'
  readonly retryable = true
  override readonly indeterminate = true
}

/** A bounded queue is full, or the server's disk has stalled. Try again later, or on another server. */
export class OverloadedError extends SiloMeshError {
  readonly code = 'OVERLOADED'
  readonly retryable = true
}

/** A disk operation failed for a reason that has no class of its own. */
export class DiskError extends SiloMeshError {
  readonly code: string = 'DISK_FAILED'
  readonly retryable: boolean = false
  override readonly indeterminate: boolean = true
}

/** The disk is full. Writes that could not be stored are kept in memory and retried. */
export class DiskFullError extends DiskError {
  override readonly code = 'DISK_FULL'
  override readonly retryable = true
}

/** There is no file of that name. */
export class FileNotFoundError extends DiskError {
  override readonly code = 'FILE_NOT_FOUND'
  override readonly indeterminate = false
}

/** Another process has this data directory open. */
export class DirectoryInUseError extends SiloMeshError {
  readonly code = 'DIRECTORY_IN_USE'
  readonly retryable = true
}

/** The journal or a snapshot is corrupt in a way that a crash cannot explain. */
export class JournalDamagedError extends SiloMeshError {
  readonly code = 'JOURNAL_DAMAGED'
  readonly retryable = false
  /** Path of the damaged file. */
  readonly file: string
  /** Where the damage begins, in bytes from the start of the file. */
  readonly offset: number

  constructor(facts: {
    readonly file: string
    readonly offset: number
    readonly detail: string
    /** The file is not there at all. */
    readonly isMissing?: boolean
  }) {
    const { file, offset, detail, isMissing = false } = facts
    const what = isMissing ? 'is missing' : `is damaged at byte ${offset}`
    super(
      `${file} ${what}: ${detail}. Restore this data directory from a backup, ` +
        'or move its journal-* and snapshot-* files away, keep server.key, and let this server rejoin',
    )
    this.file = file
    this.offset = offset
  }
}

/**
 * The file of dormant storages is damaged in both of the places that hold a storage's items. Nothing has changed, and
 * other storages go on working.
 */
export class StorageDamagedError extends SiloMeshError {
  readonly code = 'STORAGE_DAMAGED'
  readonly retryable = false
  /** Path of the damaged file. */
  readonly file: string
  /** The id of the storage, unless the call needed the cells of many. */
  readonly storage: string | undefined

  constructor(facts: {
    readonly file: string
    readonly offset: number
    readonly storage?: string | undefined
  }) {
    const { file, offset, storage } = facts
    super(
      `${storage === undefined ? 'some storages' : `storage ${JSON.stringify(storage)}`} cannot be read on this server, ` +
        `because ${file} is damaged at byte ${offset}. If the error outlasts a restart, let the peers catch up, stop the server, ` +
        'move its journal-* and snapshot-* files away, keep server.key, and let it rejoin. ' +
        'Without peers, restore the data directory from a backup',
    )
    this.file = file
    this.storage = storage
  }
}

/** The journal's disk failed, and what was written last may be missing, so the node must restart. */
export class JournalFailedError extends SiloMeshError {
  readonly code = 'JOURNAL_FAILED'
  readonly retryable = false
  override readonly indeterminate = true
}

/** The journal or the ledger in a data directory was written by a newer silo-mesh. No data was changed. */
export class JournalFormatError extends SiloMeshError {
  readonly code = 'JOURNAL_FORMAT_UNKNOWN'
  readonly retryable = false
  /** Path of the file, or of the data directory if a record's type is unknown. */
  readonly file: string
  /** The format version that the file names. */
  readonly version: number

  constructor(facts: {
    readonly file: string
    readonly version: number
    /** The version that this program writes. */
    readonly known: number
    /** The unknown type of a record in a file whose version is known. */
    readonly recordType?: number
  }) {
    const { file, version, known, recordType } = facts
    const found =
      recordType === undefined
        ? `has format version ${version}, this program knows ${known}`
        : `has a journal record of type ${recordType}, which this program does not know`
    super(`${file} ${found}: start the newer silo-mesh that wrote it, or use another data directory`)
    this.file = file
    this.version = version
  }
}

/** The address to listen on is taken or may not be used. */
export class AddressInUseError extends SiloMeshError {
  readonly code = 'ADDRESS_IN_USE'
  readonly retryable = true
}

/** The node could not open a secured channel to that address. */
export class DialError extends SiloMeshError {
  readonly code: string = 'DIAL_FAILED'
  readonly retryable: boolean = true
  /** Whether the machine has answered that nothing listens at that port. */
  readonly isRefused: boolean

  constructor(message: string, options?: ErrorOptions & { readonly isRefused?: boolean }) {
    super(message, options)
    this.isRefused = options?.isRefused === true
  }
}

/** A peer sent bytes that do not follow the protocol. The node closes that link. */
export class FrameError extends SiloMeshError {
  readonly code = 'FRAME_MALFORMED'
  readonly retryable = false
}

/** Why a link was refused. Both servers log the same word. */
export type RefusalReason =
  | 'wrong-secret'
  | 'wrong-cluster'
  | 'name-in-use'
  | 'self'
  | 'unsupported-version'
  | 'duplicate-link'
  | 'too-many-links'
  | 'malformed-hello'
  | 'hello-timeout'
  | 'stopping'
  /** An operator has deliberately partitioned the two servers (`LinkManager.setCut`). */
  | 'cut'
  /** The server was retired, and can only rejoin as a new server. */
  | 'retired'
  /** The mesh secret was rotated. The server has neither the present one nor a key that the mesh knows. */
  | 'old-secret'
  /** The two servers stem from different restores of the whole mesh, each of which holds all items. */
  | 'other-restore'

/** This server or the other one refused the link during the hello. */
export class LinkRefusedError extends SiloMeshError {
  readonly code = 'LINK_REFUSED'
  readonly retryable = false
  constructor(
    /** Why the link was refused. */
    readonly reason: RefusalReason,
    detail: string,
  ) {
    super(`link refused (${reason}): ${detail}`)
  }
}

/**
 * The watcher is too far behind, and the changes that it asked for have been compacted. Read the whole state and
 * watch from there.
 */
export class RevisionCompactedError extends SiloMeshError {
  readonly code = 'REVISION_COMPACTED'
  readonly retryable = false
  /** The revision from which the watcher asked. */
  readonly revision: number
  /** Changes up to this revision are gone. */
  readonly compactedRevision: number

  constructor({
    revision,
    compactedRevision,
  }: { readonly revision: number; readonly compactedRevision: number }) {
    super(`changes from revision ${revision} are gone: only those after ${compactedRevision} are kept`)
    this.revision = revision
    this.compactedRevision = compactedRevision
  }
}

/** No majority of the Raft voters answered in time. The call has changed nothing. */
export class NoQuorumError extends SiloMeshError {
  readonly code: string = 'NO_QUORUM'
  readonly retryable = true
}

/** No outcome arrived in time, or the disk failed. The operation may have happened, or may still happen. */
export class OutcomeUnknownError extends SiloMeshError {
  readonly code = 'OUTCOME_UNKNOWN'
  readonly retryable = false
  override readonly indeterminate = true
  /** Set by `drain`: what it has removed, as in its result. It belongs to the caller once `withdrawal` is durable. */
  declare readonly removed?: readonly {
    readonly item: string
    readonly text: string
    readonly amount: bigint
  }[]
}

/** The operation that holds the lock asks for it again. Locks are not reentrant. */
export class LockReentryError extends SiloMeshError {
  readonly code = 'LOCK_REENTRY'
  readonly retryable = false
}

/** The lock was not free in time. The operation has not run. */
export class LockTimeoutError extends SiloMeshError {
  readonly code = 'LOCK_TIMEOUT'
  readonly retryable = true
}

/** The operation has run, but the lock was lost before its release was stored. Its writes stand, and the next holder may not have seen them. */
export class LockLostError extends SiloMeshError {
  readonly code = 'LOCK_LOST'
  readonly retryable = false
  override readonly indeterminate = true
}

/** An anchor, transfer or other named thing does not exist. */
export class NotFoundError extends SiloMeshError {
  readonly code = 'NOT_FOUND'
  readonly retryable = false
}

/** Something exists already, has another version than expected, is still in use, or is a Java session that is not ready yet. */
export class ConflictError extends SiloMeshError {
  readonly code = 'CONFLICT'
  readonly retryable = false
}

/** An invariant does not hold, which is a bug in silo-mesh. See docs/internals/invariants.md in a clone. */
export class InvariantViolation extends SiloMeshError {
  readonly code = 'INVARIANT_VIOLATED'
  readonly retryable = false
  constructor(
    /** Its number, such as 'D3'. */
    readonly invariant: string,
    detail: string,
  ) {
    super(`${invariant} violated: ${detail}`)
  }
}

/** Crashes with the number of the invariant (docs/internals/invariants.md) when `condition` is false. */
export function assertInvariant(condition: boolean, invariant: string, detail: string): asserts condition {
  if (!condition) throw new InvariantViolation(invariant, detail)
}

/** No DHT node answers, so the swarm cannot discover servers. Existing links are unaffected. */
export class SwarmError extends SiloMeshError {
  readonly code = 'SWARM_UNREACHABLE'
  readonly retryable = true
}

/** Something answers at that address, but it is not a DHT node. */
export class DhtAddressError extends SiloMeshError {
  readonly code = 'DHT_ADDRESS_WRONG'
  readonly retryable = false
  constructor(address: string) {
    super(
      `${address}: the service there is not a DHT node. Give the address that \`silo-mesh dht --host <address>\` prints; the protocol is UDP`,
    )
  }
}

/**
 * A `wss://` address presented a certificate that Node.js does not trust. NODE_EXTRA_CA_CERTS can name a file of
 * additional CAs.
 */
export class CertificateError extends DialError {
  override readonly code = 'CERTIFICATE_REFUSED'
  override readonly retryable = false
}

/**
 * The backend is reachable but cannot be used as configured. Nothing was lost, and the message says what to change.
 */
export class BackendRefusedError extends SiloMeshError {
  readonly code: string = 'BACKEND_REFUSED'
  readonly retryable: boolean = false
}

/** A server without a disk cannot reach its backend. It has not started, or has stopped without storing its last writes. */
export class BackendUnreachableError extends SiloMeshError {
  readonly code = 'BACKEND_UNREACHABLE'
  readonly retryable = true
}

/** The backend does not accept the user name or the password. Nothing was lost. */
export class BackendLoginError extends BackendRefusedError {
  override readonly code = 'BACKEND_LOGIN'
}

/** The backend's user can log in but lacks a permission that silo-mesh needs. Nothing was lost. */
export class BackendPermissionError extends BackendRefusedError {
  override readonly code = 'BACKEND_PERMISSION'
}

/**
 * A TLS connection to the backend failed, because its certificate is not trusted or the port does not use TLS.
 * Nothing was lost.
 */
export class BackendTlsError extends BackendRefusedError {
  override readonly code = 'BACKEND_TLS'
}

/** The backend refuses writes because it is a replica or is failing over. The node keeps running and retries. */
export class BackendReadOnlyError extends BackendRefusedError {
  override readonly code = 'BACKEND_READ_ONLY'
  override readonly retryable = true
}

/**
 * The backend has lost strong keys, or was replaced by another backend. Strong operations wait until the servers have
 * restored the keys that they know. The call has changed nothing.
 */
export class StoreWentBackError extends NoQuorumError {
  override readonly code = 'STORE_WENT_BACK'
  override readonly retryable = true
}

/** The backend holds the data of another mesh: its servers have another secret. Nothing was read or written there. */
export class ForeignStoreError extends SiloMeshError {
  readonly code = 'STORE_FOREIGN'
  readonly retryable = false
}

/** The strong keys are moving to another home, or this server cannot reach the new one. The call has changed nothing. */
export class HomeMovingError extends NoQuorumError {
  override readonly code = 'HOME_MOVING'
  override readonly retryable = true
}

/** A `SyncProvider` was used before `connect` or after `disconnect`. Nothing has changed. */
export class NotConnectedError extends SiloMeshError {
  readonly code = 'NOT_CONNECTED'
  readonly retryable = true
}

/** This version has no backend of that name. Nothing was started. */
export class UnknownBackendError extends SiloMeshError {
  readonly code = 'UNKNOWN_BACKEND'
  readonly retryable = false
}

/** The backend's tables or keys belong to a newer silo-mesh or to another program. They were not changed. */
export class BackendSchemaError extends BackendRefusedError {
  override readonly code = 'BACKEND_SCHEMA'
}

/**
 * A server cannot be retired because it is running, is unknown, or is the server that was asked. Nothing has
 * changed.
 */
export class RetirementRefusedError extends SiloMeshError {
  readonly code = 'RETIREMENT_REFUSED'
  readonly retryable = false

  constructor(
    /** The server that was to be retired. */
    readonly serverId: string,
    /** Why the retirement was refused. */
    readonly reason: 'alive' | 'self' | 'unknown',
    advice: string,
  ) {
    super(`${serverId} is not retired: ${advice}`)
  }
}

/**
 * This server was retired, and other servers have reclaimed the writes that they had received from it. Restart it
 * to join as a new server; its unreplicated writes are then listed in a file in its data directory.
 */
export class ServerRetiredError extends SiloMeshError {
  readonly code = 'SERVER_RETIRED'
  readonly retryable = false
}

/** This server cannot leave the mesh now and keeps running. Nothing has changed. */
export class DepartureRefusedError extends SiloMeshError {
  readonly code = 'DEPARTURE_REFUSED'
  readonly retryable = true

  constructor(
    /** Why the departure was refused. */
    readonly reason: 'no-peer' | 'no-quorum' | 'last-voter' | 'last-host' | 'retiring',
    advice: string,
  ) {
    super(`this server cannot leave: ${advice}`)
  }
}

/** No keeper has taken all of this server's rights. Nothing is lost, and the hand-over can be repeated. */
export class HandOverFailedError extends SiloMeshError {
  readonly code = 'HAND_OVER_FAILED'
  readonly retryable = true

  constructor(advice: string) {
    super(`this server cannot hand over its rights: ${advice}`)
  }
}

/** Why a token did not let a server join. */
export type JoinRefusal =
  | 'unknown'
  | 'used-up'
  | 'expired'
  | 'revoked'
  | 'name-in-use'
  | 'no-quorum'
  | 'busy'
  | 'unreachable'
  | 'other-mesh'

const ASK_AGAIN = 'Get a new one with `silo-mesh invite` on a server of the mesh'

export const JOIN_REFUSALS: Readonly<Record<JoinRefusal, string>> = {
  unknown: `the mesh does not know this token: it was altered, or a server was removed since. ${ASK_AGAIN}`,
  'used-up': `this token is used up. ${ASK_AGAIN}`,
  expired: `this token has expired. ${ASK_AGAIN}`,
  revoked: `this token was revoked. ${ASK_AGAIN}`,
  'name-in-use':
    'the name belongs to a server with another key. If this server has lost its disk, run `silo-mesh members retire <its name>` on another server, and repeat. Otherwise take another name',
  'no-quorum': 'no majority of the Raft group answers. Repeat later with the same token and directory',
  busy: 'the mesh is busy with other tokens, or with a rotation. Repeat with the same token and directory',
  unreachable: 'no server that the token names answers. Check the network, and repeat',
  'other-mesh': `the server that answers has no key that the token names, so it may belong to another mesh. ${ASK_AGAIN}`,
}

/** This server could not join with the token, and did not receive the mesh secret. */
export class JoinRefusedError extends SiloMeshError {
  readonly code = 'JOIN_REFUSED'
  readonly retryable: boolean

  constructor(
    /** Why the token was refused. */
    readonly reason: JoinRefusal,
    options?: ErrorOptions,
  ) {
    super(JOIN_REFUSALS[reason], options)
    this.retryable = reason === 'no-quorum' || reason === 'busy' || reason === 'unreachable'
  }
}

/**
 * The mesh cannot make this invite, rotation or removal in its current state. Nothing has changed, and the message
 * says what to do.
 */
export class TrustChangeRefusedError extends SiloMeshError {
  readonly code = 'TRUST_CHANGE_REFUSED'
  readonly retryable = false
}

/** This server is an observer and cannot write. */
export class ObserverError extends SiloMeshError {
  readonly code = 'OBSERVER'
  readonly retryable = false

  constructor() {
    super('this server is an observer, and only reads: write on another server')
  }
}

/** A disposable server refuses this call, because its effect could be doubled or lost if the server vanished. Nothing has changed. */
export class DisposableError extends SiloMeshError {
  readonly code = 'DISPOSABLE'
  readonly retryable = false

  constructor(what: string, remedy: string) {
    super(`this server is disposable, so it cannot ${what}. ${remedy}`)
  }
}

/** A disposable server stores no save until a lasting server holds its writes, and none has confirmed that in time. */
export class NoLastingServerError extends SiloMeshError {
  readonly code = 'NO_LASTING_SERVER'
  readonly retryable = true

  constructor(timeoutMs: number, world?: string) {
    const host = world === undefined ? 'lasting server' : `lasting host of the world ${world}`
    super(
      `this server is disposable, and no ${host} has confirmed its writes within ${timeoutMs} ms, so it stores no save. Start ${world === undefined ? 'one' : 'or add one'}, or repair the network. A new server also needs a majority of the voters`,
    )
  }
}

/** This server does not host the world, or is about to drop it. Nothing has changed. */
export class WorldNotHostedError extends SiloMeshError {
  readonly code = 'WORLD_NOT_HOSTED'
  readonly retryable = false

  constructor(world: string) {
    super(`this server does not host the world ${world}, or is dropping it: see node.worlds.add`)
  }
}

/**
 * The checkpoint belongs to another server or another scope. Nothing has changed; reconcile it on the server that
 * made it.
 */
export class CheckpointForeignError extends SiloMeshError {
  readonly code = 'CHECKPOINT_FOREIGN'
  readonly retryable = false
}

/**
 * This server does not know the checkpoint, because its journal is older than the save or is a different journal.
 * Nothing has changed.
 */
export class CheckpointUnknownError extends SiloMeshError {
  readonly code = 'CHECKPOINT_UNKNOWN'
  readonly retryable = false
}

/**
 * Some of the operations since the checkpoint are no longer retained, so they cannot be undone. Nothing has changed.
 * A later save was committed, too many changes have followed the mark, or the server has run for seven days since.
 */
export class CheckpointTooOldError extends SiloMeshError {
  readonly code = 'CHECKPOINT_TOO_OLD'
  readonly retryable = false
}

/** The save session of this scope has ended, or none is open on this server. The operation or save was refused. */
export class ScopeClosedError extends SiloMeshError {
  readonly code = 'SCOPE_CLOSED'
  readonly retryable = false
}

/**
 * The stored save cannot be parsed, or its mark is missing, altered or of another scope. Nothing has changed.
 * It is also thrown if the store has no save although this server has unsaved moves of that scope.
 */
export class SaveDamagedError extends SiloMeshError {
  readonly code = 'SAVE_DAMAGED'
  readonly retryable = false

  constructor(scope: string, detail: string, options?: ErrorOptions) {
    super(`the save of ${scope} cannot be loaded: ${detail}; repair or replace it`, options)
  }
}

/** The store of saves has failed, or `read` or `apply` did not finish in time. The call has not damaged the stored save. */
export class SaveCallbackError extends SiloMeshError {
  readonly code = 'SAVE_CALLBACK_FAILED'
  readonly retryable = true
}

/** The store of saves belongs to another mesh, or this mesh keeps such saves in another store or in another copy of it. Nothing was loaded. */
export class SaveStoreForeignError extends SiloMeshError {
  readonly code = 'SAVE_STORE_FOREIGN'
  readonly retryable = false
}

/** The mesh and this store of saves do not come from the same restore. Nothing was loaded. */
export class SaveStoreReplacedError extends SiloMeshError {
  readonly code = 'SAVE_STORE_REPLACED'
  readonly retryable = false
}

/** The game's `write` has not answered in time and may still take effect. Its session holds the save meanwhile. */
export class SaveWriteStalledError extends SiloMeshError {
  readonly code = 'SAVE_WRITE_STALLED'
  readonly retryable = true
  override readonly indeterminate = true
}

/** A later `version` of the game has written the save, and this one could erase what it does not know. The save is unchanged. */
export class SaveTooNewError extends SiloMeshError {
  readonly code = 'SAVE_TOO_NEW'
  readonly retryable = false
  /** The version of the game that has written the save. */
  readonly version: number

  constructor(scope: string, version: number, latest: number) {
    super(
      `version ${version} of the game has written the save of ${scope}, and this server reads only those up to ${latest}. ` +
        `Use a server with the newer build. If that release was taken back, set acceptUpToVersion: ${version}, which loses whatever this build does not save`,
    )
    this.version = version
  }
}

/** A server has a session of the save, and this load may not end it: it has `ifOffline` or `refuseOnline`, or is that of a chunk. Nothing has changed. */
export class SaveInUseError extends SiloMeshError {
  readonly code = 'SAVE_IN_USE'
  readonly retryable = true
  /** The server that has the session. */
  readonly serverId: string

  constructor(scope: string, serverId: string) {
    super(
      String(scope).startsWith('world:')
        ? `${scope} is loaded on server ${serverId}; unload it there first, or give the chunks of different servers different names`
        : `${scope} is online on server ${serverId}; make the change there, or try again after the logout`,
    )
    this.serverId = serverId
  }
}

/** An earlier move of the session has been unsaved for too long, so nothing has moved. Moves resume with the next stored save. */
export class SaveOverdueError extends SiloMeshError {
  readonly code = 'SAVE_OVERDUE'
  readonly retryable = true
}

/**
 * Why `together()` has refused. The first three pass by themselves.
 *
 * - 'unsaved': earlier changes of a session are not stored yet, as in an outage of the store, or a deal has waited for two seconds.
 * - 'backup': a backup holds all moves.
 * - 'full': the sessions are tied to so many others that those have to be stored first.
 * - 'ended': a session has ended, or is logging out.
 * - 'unsaveable': a state has a value that cannot be saved.
 * - 'too-large': the named saves alone exceed 1,000 saves, 12 MiB or, in MariaDB and MySQL, three quarters of `max_allowed_packet`.
 *   To repair such a chunk, move its items into a storage through its own session.
 * - 'stores': their stores cannot commit together. Those of one pool can, and so can folders side by side, unless `write` is wrapped.
 */
export type TogetherRefusal = 'unsaved' | 'backup' | 'full' | 'ended' | 'unsaveable' | 'too-large' | 'stores'

/** The saves cannot be stored together, so `together()` has not called its callback. `retryable` depends on the reason. */
export class TogetherRefusedError extends SiloMeshError {
  readonly code = 'TOGETHER_REFUSED'
  readonly retryable: boolean
  /** What stands in the way. */
  readonly reason: TogetherRefusal

  constructor(reason: TogetherRefusal, detail: string, options?: ErrorOptions) {
    const retryable = reason === 'unsaved' || reason === 'backup' || reason === 'full'
    super(`nothing has moved, because ${detail}${retryable ? '; try again shortly' : ''}`, options)
    this.reason = reason
    this.retryable = retryable
  }
}

/**
 * The session has ended without its last save, because one of its deals has gone wrong or could not be stored. Load it
 * again, and refund nothing: the stored saves have both sides of each deal or neither.
 * A group takes in whoever deals with a member until its oldest deal has waited for two seconds, so around a busy
 * chest dozens of players can wait for one locked row, and end together.
 */
export class SaveGroupEndedError extends SiloMeshError {
  readonly code = 'SAVE_GROUP_ENDED'
  readonly retryable = false
  /**
   * - 'partner-ended': one of the sessions has ended, as when another server takes its save over.
   * - 'unsaveable': one of the states could not be saved, and the game has not repaired it within ten seconds of `onSaveFailed`, at a
   *   logout before that callback has returned, or within two seconds without the callback. A `run()` that outlasts `timeoutMs` gets ten seconds too.
   * - 'rejected': the store was available, and has rejected the saves for `callbackTimeoutMs`, or their size or content for two seconds, or has
   *   lost one of them. Timeouts of locks and statements, a read-only database and its full disk count as an outage instead.
   * - 'failed-deal': a callback has thrown after it changed a state, or has taken a count below zero.
   */
  readonly reason: 'partner-ended' | 'unsaveable' | 'rejected' | 'failed-deal'
  /** The save that is the reason, such as `player:steve`. With 'rejected' it is any one of the group. */
  readonly scope: string

  constructor(reason: SaveGroupEndedError['reason'], scope: string, cause: unknown) {
    const why =
      reason === 'failed-deal'
        ? `a deal of ${scope} has gone wrong halfway, and must not be stored`
        : `a deal tied it to the save of ${scope}, which could not be stored`
    super(`the session has ended, because ${why} (${String(cause)}); load it again`, { cause })
    this.reason = reason
    this.scope = scope
  }
}

/** A session has ended because its state could not be saved for ten seconds. The next load gets the last good save. */
export class SaveStateRefusedError extends SiloMeshError {
  readonly code = 'SAVE_STATE_REFUSED'
  readonly retryable = false

  constructor(scope: string, cause: unknown) {
    const why = cause instanceof SiloMeshError ? cause.message : `its state cannot be saved: ${String(cause)}`
    super(`the session of ${scope} has ended without its latest changes, because ${why}`, { cause })
  }
}

/** A trade is not possible as a whole, so nothing has moved. */
export class TradeRefusedError extends SiloMeshError {
  readonly code = 'TRADE_REFUSED'
  readonly retryable = true
  /** 'rights-unreachable': the storage has the items, but the servers with their rights did not lend them in time. */
  readonly reason:
    | 'inventory-lacks'
    | 'inventory-full'
    | 'storage-lacks'
    | 'storage-full'
    | 'rights-unreachable'
  /** The canonical key of the first item that could not move. */
  readonly item: string
  /** With 'rights-unreachable', how many of that item cannot be taken here, and which servers have them. */
  readonly locked: LockedItems | undefined

  /** Whether this server is still loading the storages, and so cannot tell what they hold. The reason is then 'rights-unreachable'. */
  readonly loading: boolean
  /** With 'inventory-full', whether the inventory does not accept that item at all, so that making space would not help. */
  readonly unaccepted: boolean
  /** The id of the storage that lacks the item, its rights or space. It is undefined if the inventory is the reason. */
  readonly storage: string | undefined
  /** The session's new debts, if the inventory could not be put back as it was. A positive amount is due to the player. */
  readonly owed: readonly { readonly text: string; readonly amount: bigint }[] = []

  constructor(
    reason: TradeRefusedError['reason'],
    item: string,
    detail: string,
    {
      loading = false,
      locked,
      storage,
      unaccepted = false,
    }: Partial<Pick<TradeRefusedError, 'loading' | 'locked' | 'storage' | 'unaccepted'>> = {},
  ) {
    super(`nothing was traded: ${detail}`)
    this.reason = reason
    this.item = item
    this.locked = locked
    this.loading = loading
    this.storage = storage
    this.unaccepted = unaccepted
  }
}

/** The save has to wait for another server, usually the one that has left it open and has not reconciled it in time. Try again later. */
export class SaveOwnerUnavailableError extends SiloMeshError {
  readonly code = 'SAVE_OWNER_UNAVAILABLE'
  readonly retryable = true
  /** The server to wait for. */
  readonly serverId: string
  /** 'unreachable': it does not answer. 'busy': it has not finished. 'unknown': it is not a known member of the mesh. */
  readonly reason: 'unreachable' | 'busy' | 'unknown'
  /** The mark of the save. The option `accept` takes it only if `reason` is 'unknown'. */
  readonly mark: string

  constructor(
    save: { readonly scope: string; readonly serverId: string; readonly mark: string },
    reason: 'unreachable' | 'busy' | 'unknown',
    detail: string,
  ) {
    super(`the save of ${save.scope} has to wait for server ${save.serverId}: ${detail}`)
    this.serverId = save.serverId
    this.reason = reason
    this.mark = save.mark
  }
}

/**
 * The save was left open on a server that has since been retired, and the mesh has no record of its unsaved moves. It can only be
 * accepted as it is.
 */
export class SaveOwnerRetiredError extends SiloMeshError {
  readonly code = 'SAVE_OWNER_RETIRED'
  readonly retryable = false
  /** The server that wrote the save. */
  readonly serverId: string
  /** Pass this as the option `accept` to load the save without reconciliation. */
  readonly mark: string

  constructor(save: { readonly scope: string; readonly serverId: string; readonly mark: string }) {
    super(
      `the save of ${save.scope} cannot be reconciled, because server ${save.serverId} is retired; open it with { accept: error.mark } to load it as it is, or run \`silo-mesh saves accept --server ${save.serverId}\``,
    )
    this.serverId = save.serverId
    this.mark = save.mark
  }
}

/**
 * The save is an outdated copy, or may be newer than the backup from which the mesh was restored, or it was left open
 * and its server no longer knows what followed it. It can only be accepted as it is.
 * Only the servers that wrote or replaced it notice a copy from the latest session, one without a number, or one whose
 * later sessions had `onlyMeshStore: false`. An outdated copy of an open save is noticed by its server, so after a
 * take-over this error ends the session once that server is back.
 */
export class SaveUnverifiableError extends SiloMeshError {
  readonly code = 'SAVE_UNVERIFIABLE'
  readonly retryable = false
  /** The server that wrote the save. */
  readonly serverId: string
  /** Pass this as the option `accept` to load the save without reconciliation. */
  readonly mark: string

  constructor(
    save: { readonly scope: string; readonly serverId: string; readonly mark: string },
    detail: string,
  ) {
    super(
      `server ${save.serverId} cannot reconcile the save of ${save.scope} (${detail}); open it with { accept: error.mark } to load it as it is, or run \`silo-mesh saves accept ${flagOfScope(save.scope)}\``,
    )
    this.serverId = save.serverId
    this.mark = save.mark
  }
}

/** A saved file is truncated or fails its checksum. The mesh's copy replaces it, if there is one. */
export class DamagedStateError extends SiloMeshError {
  readonly code = 'SAVED_STATE_DAMAGED'
  readonly retryable = false
}

/** A saved file belongs to another state or another mesh. It was not read. */
export class ForeignStateError extends SiloMeshError {
  readonly code = 'SAVED_STATE_FOREIGN'
  readonly retryable = false
}

/** A saved file is older than the copy in the mesh, which replaces it. */
export class OutdatedStateError extends SiloMeshError {
  readonly code = 'SAVED_STATE_OUTDATED'
  readonly retryable = false
}
