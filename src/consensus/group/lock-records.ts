/**
 * A lock is granted through the strong keys, while the data that it guards travels by gossip. The records here close that
 * gap. A holder that has written leaves its *position* when it releases the lock, and the next holder waits until it
 * has those writes. Each waiter also leaves an *intent*, which its release removes. Unlike the waiter's own key, the
 * intent is not attached to a lease, so one that outlives its waiter shows that a holder may have been interrupted.
 *
 * The next holder turns such an orphan into a *doubt* about the interrupted replica, which warns all later holders. Only
 * that replica knows how far it wrote, so the doubt stays until it has left a position after all, or is gone for good.
 */

import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Operation } from '../kv/commands.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { STATE_MACHINE_LIMITS } from '../kv/limits.js'
import {
  DOUBT_PREFIX,
  doubtKey,
  INTENT_PREFIX,
  intentKey,
  lockPrefix,
  positionPrefix,
  waiterOfIntent,
} from './lock-keys.js'
import type { StrongKeys } from './strong-keys.js'

/** How far one replica had written when it released a lock. */
export interface HolderPosition {
  readonly replica: ReplicaId
  /** The replica's last sequence number in each partition. */
  readonly numbers: readonly (readonly [partition: string, number: number])[]
}

interface RecordedPosition extends HolderPosition {
  readonly key: string
}

/** What earlier holders have left unresolved for a new one. */
export interface Interruptions {
  readonly mayLackWrites: boolean
  /** The writes with which the new holder's release passes that on. */
  readonly operations: readonly Operation[]
}

/** The replicated data that locks order. */
export interface GuardedWrites {
  /** The replica that this server writes as. */
  readonly replica: ReplicaId
  /** Resolves with this server's position once all its writes so far are numbered. */
  position(): Promise<HolderPosition>
  /**
   * Begins a critical section. The returned function ends it, and resolves with this server's position once its writes
   * are numbered, or with undefined if it wrote nothing. It rejects if the journal does not take the writes.
   */
  begin(): () => Promise<HolderPosition | undefined>
  /** Whether the local state includes the position. */
  has(position: HolderPosition): boolean
  /** Resolves with true when the local state includes the position, and with false when those writes are lost. */
  arrival(position: HolderPosition, signal: AbortSignal): Promise<boolean>
  /** Whether every server has replaced the replica by a successor, so that nobody waits for it again. */
  isObsolete(replica: ReplicaId): boolean
}

/** The orphaned intents and the doubts that the strong keys hold. Beyond that, the oldest are forgotten. */
export const MAX_ORPHANED_INTENTS = 1_024
/** The stale records of one kind that a release deals with. Four such batches and its own writes fit a transaction. */
const MAX_REMOVALS = (STATE_MACHINE_LIMITS.maxOperations - 8) / 4

/** Reads and writes the positions, intents and doubts in the strong keys. */
export class LockRecords {
  private recorded = 0
  /**
   * The keys of positions whose writes are lost. They stay in the strong keys, since other locks share them. Each addition
   * removes those whose key is gone.
   */
  private readonly lost = new Set<string>()

  constructor(
    private readonly store: StrongKeys,
    private readonly writes: GuardedWrites,
  ) {}

  /** The positions that the next holder of the lock must wait for, with their keys. */
  positions(lock: string): RecordedPosition[] {
    return this.store.list(positionPrefix(lock)).map(({ key, value }) => ({ key, ...decodePosition(value) }))
  }

  isLost({ key }: RecordedPosition): boolean {
    return this.lost.has(key)
  }

  /** Spares later holders on this server the wait for these writes. */
  markLost({ key }: RecordedPosition): void {
    for (const each of this.lost) if (this.store.get(each) === undefined) this.lost.delete(each)
    this.lost.add(key)
  }

  /** An orphan always warns the next holder, since the interrupted operation may be half done. */
  interruptions(lock: string): Interruptions {
    const { store, writes } = this
    const orphans = this.orphansAt(intentKey(lockPrefix(lock))).slice(0, MAX_REMOVALS)
    // The intent of an earlier version names no replica.
    const interrupted = new Set(orphans.map(({ value }) => Buffer.from(value).toString()))
    const doubted = store.list(doubtKey(lock, '')).map(({ key }) => replicaOfDoubt(key))
    const isOpen = (replica: ReplicaId) => replica !== '' && !writes.isObsolete(replica)
    const doubts = [...interrupted].filter(isOpen).map(
      (replica): Operation => ({
        kind: 'put',
        key: doubtKey(lock, replica),
        value: encodeMessage([lock]),
        lease: 0,
      }),
    )
    const ended = doubted.filter((replica) => !isOpen(replica)).map((replica) => doubtKey(lock, replica))
    return {
      mayLackWrites:
        orphans.length > 0 || doubted.some((replica) => isOpen(replica) && replica !== writes.replica),
      operations: [...removalsOf(orphans.map(({ key }) => key)), ...removalsOf(ended), ...doubts],
    }
  }

  ownDoubt(): KeyValue | undefined {
    return this.store.list(DOUBT_PREFIX).find(({ key }) => replicaOfDoubt(key) === this.writes.replica)
  }

  /** Replaces a doubt about this replica by its position. */
  async answer({ key, modRevision, value }: KeyValue): Promise<void> {
    const { store, writes } = this
    const position = await writes.position()
    if (position.replica !== replicaOfDoubt(key)) return
    const lock = expectString(decodeTuple(value)[0], STATE_MACHINE_LIMITS.maxKeyLength, 'lock_doubt.lock')
    await store.transact({
      // A newer doubt may be about writes that this position does not cover.
      comparisons: [{ key, target: 'mod-revision', operator: '=', operand: modRevision }],
      success: [...removalsOf([key]), ...this.record(lock, position)],
    })
    // Without the barrier, the caller could find the same doubt in the local copy.
    await store.barrier()
  }

  /**
   * Replaces the replica's position. The keys of one replica ascend, and a write deletes only those below its own, so a
   * release that commits late cannot lower the position.
   */
  record(lock: string, position: HolderPosition): Operation[] {
    const from = `${positionPrefix(lock)}${position.replica}/`
    const key = `${from}${ascending(this.store.revision)}-${ascending(++this.recorded)}`
    return [
      { kind: 'delete-range', from, to: key },
      { kind: 'put', key, value: encodePosition(position), lease: 0 },
    ]
  }

  /** Removes the oldest orphans and doubts. Each lost lease can add some. */
  async trim(): Promise<void> {
    const orphans = [...this.orphansAt(INTENT_PREFIX), ...this.store.list(DOUBT_PREFIX)].sort(
      (left, right) => right.createRevision - left.createRevision,
    )
    const surplus = orphans.slice(MAX_ORPHANED_INTENTS).map(({ key }) => key)
    while (surplus.length > 0)
      await this.store.transact({ success: removalsOf(surplus.splice(0, MAX_REMOVALS)) })
  }

  private orphansAt(prefix: string) {
    return this.store.list(prefix).filter(({ key }) => this.store.get(waiterOfIntent(key)) === undefined)
  }
}

/** Deletes as many of the keys as fit into a release. The following holders delete the others. */
export function removalsOf(keys: readonly string[]): Operation[] {
  return keys.slice(0, MAX_REMOVALS).map((key) => ({ kind: 'delete', key }))
}

function replicaOfDoubt(key: string): ReplicaId {
  return key.slice(key.lastIndexOf('/') + 1)
}

function ascending(number: number): string {
  return number.toString(36).padStart(11, '0')
}

function encodePosition({ numbers, replica }: HolderPosition): Uint8Array {
  return encodeMessage([replica, ...numbers.map((row) => [...row])])
}

function decodePosition(value: Uint8Array): HolderPosition {
  const [replica, ...rows] = decodeTuple(value)
  const { maxKeyLength } = STATE_MACHINE_LIMITS
  return {
    replica: expectString(replica, maxKeyLength, 'lock_position.replica'),
    numbers: rows.map((row) => {
      const [partition, number] = expectTuple(row, 2, 'lock_position.row')
      return [
        expectString(partition, maxKeyLength, 'lock_position.partition'),
        expectUint(number, 'lock_position.number'),
      ]
    }),
  }
}
