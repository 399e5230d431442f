import { sameBytes } from '../../../base/util/same-bytes.js'
import { compareHomes, homeOfKeys } from '../../../structure/home/core/home.js'
import type { KeyValue } from '../../../structure/kv/key-value-store.js'
import { EPOCH_REVISIONS } from '../../../structure/kv/limits.js'
import type { StateMachine } from '../../../structure/kv/state-machine.js'

/** Among the strong keys: when the present epoch began, in milliseconds, and the name that the store had then. */
export const STORE_KEY = 'group/store'
/** Servers that have more than a store which went back connect within this time, and put it back. */
export const BEGIN_AFTER_MS = 2_500
/** Epochs of a new log begin with the hour, counted from here: 2026-01-01. */
const FIRST_HOUR_MS = 1_767_225_600_000
const HOUR_MS = 3_600_000

/**
 * Whether the strong keys in a store are the latest ones. A store that was restarted or replaced may have gone back. It then has
 * another name than in its own record. Strong operations wait until a server has begun the next epoch there. Message and
 * time in, decisions out.
 */
export class StoreEpochs {
  private identity = ''
  /** Revision of the record that does not count any more: the store has gone back without another name. */
  private doubted: number | undefined
  private closedSinceMs: number | undefined

  /** A session has begun. A store without a name of its own is always the same. */
  connected(identity = 'unnamed'): void {
    if (this.identity !== identity) this.closedSinceMs = undefined
    this.identity = identity
  }

  /** The store has fewer strong keys than this server, or others. `record` is what this server has of `STORE_KEY`. */
  wentBack(record: KeyValue | undefined): void {
    this.doubted = record?.modRevision
  }

  /** Strong operations may go on. */
  isOpen(record: KeyValue | undefined): boolean {
    if (!record || record.modRevision === this.doubted) return false
    return readRecord(record).identity === this.identity
  }

  /** Whether all that can put something back have had the time for it. The wait begins with the first call. */
  isDue(nowMs: number): boolean {
    this.closedSinceMs ??= nowMs
    return nowMs - this.closedSinceMs >= BEGIN_AFTER_MS
  }

  /** What to write for the next epoch. */
  record(wallMs: number): Uint8Array {
    return Buffer.from(`${Math.floor(wallMs)} ${this.identity}`)
  }

  begun(): void {
    this.closedSinceMs = undefined
  }
}

function readRecord(record: KeyValue | undefined): { readonly beganMs: number; readonly identity: string } {
  const [began = '', ...identity] = Buffer.from(record?.value ?? [])
    .toString()
    .split(' ')
  return { beganMs: Number(began), identity: identity.join(' ') }
}

/**
 * Which of two states of the strong keys goes on: that of the later home, and then of the later epoch.
 * Of two that began in the same hour after everything was lost,
 * it is the one that began later. Within one epoch the higher revision counts.
 */
export function isLater(one: Keys, other: Keys): boolean {
  const epochOf = ({ revision }: Keys) => Math.floor(revision / EPOCH_REVISIONS)
  const beganMs = (keys: Keys) => readRecord(keys.get(STORE_KEY)).beganMs
  const difference =
    compareHomes(homeOfKeys(one), homeOfKeys(other)) ||
    epochOf(one) - epochOf(other) ||
    beganMs(one) - beganMs(other)
  return (difference || one.revision - other.revision) > 0
}

/** Two masters may begin epochs of the same number. Their records differ. */
export function haveSameEpoch(one: Keys, other: Keys): boolean {
  const [left, right] = [one.get(STORE_KEY), other.get(STORE_KEY)]
  if (!left || !right) return false
  return left.modRevision === right.modRevision && sameBytes(left.value, right.value)
}

type Keys = Pick<StateMachine, 'get' | 'revision'>

/**
 * Later revisions are above this one, so no fencing token and no version is given out twice. Who begins a new log cannot know which
 * epochs a lost one had: the hour is later than any of them.
 */
export function nextEpoch(revision: number, wallMs: number): number {
  const hours = Math.floor((wallMs - FIRST_HOUR_MS) / HOUR_MS)
  const least = revision === 0 ? Math.min(Math.max(hours, 0), MAX_FIRST_EPOCH) : 0
  return Math.max(Math.floor(revision / EPOCH_REVISIONS) + 1, least) * EPOCH_REVISIONS
}

/** A clock that is wrong by a century leaves as many epochs as it takes. */
const MAX_FIRST_EPOCH = 2 ** 19
