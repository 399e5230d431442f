import { sameBytes } from '../../../base/util/same-bytes.js'
import { compareHomes, homeOfKeys } from '../../../structure/home/core/home.js'
import type { KeyValue } from '../../../structure/kv/key-value-store.js'
import { EPOCH_REVISIONS } from '../../../structure/kv/limits.js'
import type { StateMachine } from '../../../structure/kv/state-machine.js'

/**
 * The strong key that records when the current epoch began, in milliseconds, and the store's identity at that time.
 */
export const STORE_KEY = 'group/store'
/**
 * The time that servers get to reconnect to a rolled-back store and restore what it lost, before a new epoch begins.
 */
export const BEGIN_AFTER_MS = 2_500
/** Epochs of a new log begin with the hour, counted from here: 2026-01-01. */
const FIRST_HOUR_MS = 1_767_225_600_000
const HOUR_MS = 3_600_000

/**
 * Decides whether the strong keys in a store can be trusted to be the latest. A store that was restarted or replaced
 * may have rolled back, and its identity then differs from the one in its epoch record. Strong operations wait until
 * a server has begun the next epoch there. Pure.
 */
export class StoreEpochs {
  private identity = ''
  /** The revision of an epoch record that is void because the store rolled back without changing its identity. */
  private doubted: number | undefined
  private closedSinceMs: number | undefined

  /** Called when a session begins. A store that reports no identity counts as always the same. */
  connected(identity = 'unnamed'): void {
    if (this.identity !== identity) this.closedSinceMs = undefined
    this.identity = identity
  }

  /**
   * Called when the store's strong keys are older than this server's, or diverge from them. `record` is the local
   * value of `STORE_KEY`.
   */
  wentBack(record: KeyValue | undefined): void {
    this.doubted = record?.modRevision
  }

  /** Strong operations may go on. */
  isOpen(record: KeyValue | undefined): boolean {
    if (!record || record.modRevision === this.doubted) return false
    return readRecord(record).identity === this.identity
  }

  /** Whether all servers have had time to restore lost keys. The wait begins with the first call. */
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
 * Whether `one` prevails over `other`. The later home wins, then the later epoch. Of two epochs that began in the
 * same hour after a total loss, the one that began later wins. Within one epoch the higher revision wins.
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

/** Compares the epoch records themselves, because two masters may begin epochs with the same number. */
export function haveSameEpoch(one: Keys, other: Keys): boolean {
  const [left, right] = [one.get(STORE_KEY), other.get(STORE_KEY)]
  if (!left || !right) return false
  return left.modRevision === right.modRevision && sameBytes(left.value, right.value)
}

type Keys = Pick<StateMachine, 'get' | 'revision'>

/**
 * The first revision of the next epoch, which keeps fencing tokens and versions unique. A server that begins a new
 * log cannot know the epochs of a lost one, so it uses the current hour, which is assumed to exceed them all.
 */
export function nextEpoch(revision: number, wallMs: number): number {
  const hours = Math.floor((wallMs - FIRST_HOUR_MS) / HOUR_MS)
  const least = revision === 0 ? Math.min(Math.max(hours, 0), MAX_FIRST_EPOCH) : 0
  return Math.max(Math.floor(revision / EPOCH_REVISIONS) + 1, least) * EPOCH_REVISIONS
}

/** Caps the first epoch, so that a clock that is far in the future still leaves enough epochs to use. */
const MAX_FIRST_EPOCH = 2 ** 19
