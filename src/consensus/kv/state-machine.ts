import { ifReadable } from '../../base/codec/readable.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { assertInvariant } from '../../base/model/errors.js'
import { RAFT_INVARIANTS } from '../raft/invariants.js'
import { requestFromTuple } from './command-codec.js'
import type { Command, Expiry, Transaction } from './commands.js'
import { EventHistory, type WatchPage } from './event-history.js'
import { GROUP_ENDED_KEY, GROUP_HOME_KEY, GROUP_MOVED_KEY, GROUP_PREFIX } from './group-keys.js'
import { type KeyEvent, type KeyValue, KeyValueStore, type ListOptions } from './key-value-store.js'
import { type Lease, Leases } from './leases.js'
import { EPOCH_REVISIONS, STATE_MACHINE_LIMITS, type StateMachineLimits } from './limits.js'
import { type Result, refused } from './results.js'
import { Sessions } from './sessions.js'
import { snapshotChunks } from './snapshot.js'
import { deleteKeys, execute, firstFailing, refusalOf } from './transaction.js'

export interface StateMachineInput {
  /** For tests only, because every member of a group must use the same limits. */
  readonly limits?: StateMachineLimits
}

/** The parts, for the snapshot. */
export interface StateMachineParts {
  readonly store: KeyValueStore
  readonly leases: Leases
  readonly sessions: Sessions
}

/**
 * What the Raft log drives: a key/value store with revisions, transactions, leases and sessions. Its state depends on
 * the applied entries alone, not on clocks or chance. Members that applied the same entries have the same snapshot, bit
 * for bit. Reads are local and as old as the last applied entry; for a linearizable one wait until the index from
 * `RaftNode.requestRead` is applied.
 *
 * Fencing: `revision` in a result of a put is larger than that of every earlier put. A guarded resource must refuse a
 * token lower than the highest that it has seen.
 */
export class StateMachine {
  readonly #limits: StateMachineLimits
  readonly #store = new KeyValueStore()
  readonly #leases = new Leases()
  readonly #sessions: Sessions
  #history: EventHistory
  #appliedIndex = 0

  constructor({ limits = STATE_MACHINE_LIMITS }: StateMachineInput = {}) {
    this.#limits = limits
    this.#sessions = new Sessions(limits.maxSessions, limits.maxResultsPerSession)
    this.#history = new EventHistory(limits, 0)
  }

  get appliedIndex(): number {
    return this.#appliedIndex
  }

  /** Of the last transaction that changed something; 0 at first. */
  get revision(): number {
    return this.#store.revision
  }

  get keyCount(): number {
    return this.#store.size
  }

  /** The quantities to which the store's limits apply. */
  get usage(): { readonly keys: number; readonly bytes: number; readonly leases: number } {
    return { keys: this.#store.size, bytes: this.#store.bytes, leases: this.#leases.size }
  }

  get sessionCount(): number {
    return this.#sessions.size
  }

  sessionName(id: number): string | undefined {
    return this.#sessions.nameOf(id)
  }

  get(key: string): KeyValue | undefined {
    return this.#store.get(key)
  }

  /** A page of keys in the order of UTF-16 units. */
  list(options: ListOptions): KeyValue[] {
    return this.#store.list(options)
  }

  lease(id: number): Lease | undefined {
    return this.#leases.get(id)
  }

  /** All leases; see `LeaseExpiry` for the leader's use of them. */
  leases(): Lease[] {
    return this.#leases.all()
  }

  /** Events up to this revision are no longer kept, and asking for them throws RevisionCompactedError. */
  get compactedRevision(): number {
    return this.#history.compactedRevision
  }

  /**
   * Changes from `fromRevision` on to keys with `prefix`; about `limit` of them, whole revisions. To watch: list,
   * remember `revision`, then ask from `revision + 1` on, and go on at `nextRevision` after each apply.
   * @throws RevisionCompactedError when the watcher is too far behind: list again.
   */
  eventsSince(fromRevision: number, prefix: string, limit: number): WatchPage {
    return this.#history.since(fromRevision, { prefix, limit, currentRevision: this.revision })
  }

  /**
   * Applies the data of the entry at `index`, as decoded by the host (anything at all if that failed). Never
   * throws for what it is given: a committed entry must have the same outcome everywhere.
   */
  apply(index: number, data: unknown): Result {
    assertInvariant(
      index > this.#appliedIndex,
      RAFT_INVARIANTS.appliedOnce,
      `entry ${index} is applied after ${this.#appliedIndex}`,
    )
    this.#appliedIndex = index
    const request = ifReadable(() => requestFromTuple(data, this.#limits))
    if (request === undefined) return refused('malformed')
    const run = () => this.#execute(index, request.command)
    return request.session === 0 ? run() : this.#sessions.once(request, run)
  }

  #execute(index: number, command: Command): Result {
    if (this.#store.get(GROUP_ENDED_KEY) ?? this.#store.get(GROUP_MOVED_KEY)) return refused('group-ended')
    const id = this.#idAt(index)
    switch (command.kind) {
      case 'transact':
        return this.#transact(command)
      case 'open-session':
        this.#sessions.open(id, command.name)
        return { status: 'session', session: id }
      case 'close-session':
        return this.#sessions.close(command.session) ? this.#done(0) : refused('session-unknown')
      case 'grant-lease':
        return this.#grantLease(id, command.ttlMs)
      case 'keep-alive': {
        const lease = this.#leases.renew(command.lease)
        if (lease === undefined) return refused('lease-unknown')
        return { status: 'lease', lease: lease.id, ttlMs: lease.ttlMs }
      }
      case 'revoke-lease':
        if (this.#leases.get(command.lease) === undefined) return refused('lease-unknown')
        return this.#endLeases([command.lease])
      case 'expire-leases':
        return this.#endLeases(this.#overdue(command.expiries))
      case 'raise-revision':
        this.#store.revision = Math.max(this.revision, command.revision)
        return this.#done(0)
    }
  }

  #transact({ comparisons, success, failure }: Transaction): Result {
    const failedComparison = firstFailing(this.#store, comparisons)
    const operations = failedComparison === -1 ? success : failure
    const refusal = refusalOf(this.#store, this.#leases, operations, this.#limits)
    if (refusal !== undefined) return refused(refusal)
    const deleted = this.#commit(execute(this.#store, this.#leases, operations, this.revision + 1))
    return this.#done(deleted, failedComparison)
  }

  #grantLease(id: number, ttlMs: number): Result {
    if (this.#leases.size >= this.#limits.maxLeases) return refused('leases-full')
    this.#leases.grant({ id, ttlMs })
    return { status: 'lease', lease: id, ttlMs }
  }

  /**
   * The id of a new lease or session. It includes the epoch, because a recovery reuses log indexes of lost voters
   * but never their revisions. A state that is put back into a backend reuses indexes within one epoch, so an id
   * that is still in use moves half an epoch up, beyond any index.
   */
  #idAt(index: number): number {
    let id = index + Math.floor(this.revision / EPOCH_REVISIONS) * EPOCH_REVISIONS
    while (this.#sessions.has(id) || this.#leases.get(id)) id += EPOCH_REVISIONS / 2
    return id
  }

  /**
   * The leases that have not been renewed since the leader's decision, up to the limit on keys deleted in one
   * revision.
   */
  #overdue(expiries: readonly Expiry[]): number[] {
    let keys = 0
    const overdue = new Set<number>()
    for (const { lease, renewals } of expiries) {
      if (this.#leases.get(lease)?.renewals !== renewals) continue
      keys += this.#leases.keyCount(lease)
      if (keys > this.#limits.maxDeletedKeys) break
      overdue.add(lease)
    }
    return [...overdue]
  }

  #endLeases(leases: readonly number[]): Result {
    const events: KeyEvent[] = []
    for (const lease of leases) {
      events.push(...deleteKeys(this.#store, this.#leases, this.#leases.end(lease), this.revision + 1))
    }
    return this.#done(this.#commit(events))
  }

  /**
   * Commits the events as one revision, or creates none if there are no events. Returns the number of deleted keys.
   */
  #commit(events: readonly KeyEvent[]): number {
    if (events.length === 0) return 0
    this.#store.revision += 1
    this.#history.add(events)
    return events.filter((event) => event.kind === 'delete').length
  }

  #done(deleted: number, failedComparison = -1): Result {
    const succeeded = failedComparison === -1
    return { status: 'done', succeeded, failedComparison, revision: this.revision, deleted }
  }

  /**
   * The state as it is now, as tuples of bounded size for the host to encode one by one. Taken at once (by
   * reference), so it stays what it was while further entries are applied during the writing.
   */
  snapshot(): Iterable<WireTuple> {
    const { revision } = this
    return snapshotChunks(this.#parts, { appliedIndex: this.#appliedIndex, revision })
  }

  get #parts(): StateMachineParts {
    return { store: this.#store, leases: this.#leases, sessions: this.#sessions }
  }

  /**
   * Prepares a copy of the keys to start a new log. It deletes the former group's metadata keys, which also lifts
   * the freeze.
   */
  beginHome({
    home,
    appliedIndex,
    revision,
  }: {
    readonly home: Uint8Array
    readonly appliedIndex: number
    readonly revision: number
  }): void {
    const former = this.list({ prefix: GROUP_PREFIX, limit: Number.POSITIVE_INFINITY }).map(({ key }) => key)
    deleteKeys(this.#store, this.#leases, former, revision)
    execute(
      this.#store,
      this.#leases,
      [{ kind: 'put', key: GROUP_HOME_KEY, value: home, lease: 0 }],
      revision,
    )
    this.#store.revision = revision
    this.#appliedIndex = appliedIndex
  }

  /** For `SnapshotRestore`: fills an empty machine, then sets its applied index and revision. */
  restoreInto(fill: (parts: StateMachineParts) => { appliedIndex: number; revision: number }): void {
    assertInvariant(
      this.#appliedIndex === 0,
      RAFT_INVARIANTS.appliedOnce,
      'only an empty state machine is restored into',
    )
    const { appliedIndex, revision } = fill(this.#parts)
    this.#appliedIndex = appliedIndex
    this.#store.revision = revision
    this.#history = new EventHistory(this.#limits, revision)
  }
}
