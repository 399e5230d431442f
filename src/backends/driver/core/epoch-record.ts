import { sameBytes } from '../../../base/util/same-bytes.js'
import { compareHomes, homeOfKeys } from '../../../consensus/home/core/home.js'
import { clampedTime } from '../../../consensus/kv/clock-revision.js'
import type { KeyValue } from '../../../consensus/kv/key-value-store.js'
import type { StateMachine } from '../../../consensus/kv/state-machine.js'

/**
 * The strong key that records when the current epoch began, in milliseconds, and the store's identity at that time.
 * Its version counts the epochs.
 */
export const STORE_KEY = 'group/store'

/** Stands for the identity of a store that reports none. */
export const UNNAMED = 'unnamed'

export type Keys = Pick<StateMachine, 'get' | 'revision'>

export function readRecord(record: KeyValue | undefined): {
  readonly beganMs: number
  readonly identity: string
} {
  const [began = '', ...identity] = Buffer.from(record?.value ?? [])
    .toString()
    .split(' ')
  return { beganMs: Number(began), identity: identity.join(' ') }
}

/** The record that follows `previous`. Its time is later even on a server whose clock is behind. */
export function nextRecord(previous: KeyValue | undefined, wallMs: number, identity: string): Uint8Array {
  return Buffer.from(`${Math.max(clampedTime(wallMs), readRecord(previous).beganMs + 1)} ${identity}`)
}

/** A name on which all servers that read one log agree, whatever identity each of them sees. */
export function nameOfLog(record: KeyValue): string {
  const { identity } = readRecord(record)
  return identity === UNNAMED ? `log ${record.createRevision}` : identity
}

/** Whether `one` prevails over `other`. The later home wins, then the later epoch, and then the higher revision. */
export function isLater(one: Keys, other: Keys): boolean {
  const beganMs = (keys: Keys) => readRecord(keys.get(STORE_KEY)).beganMs
  const difference = compareHomes(homeOfKeys(one), homeOfKeys(other)) || beganMs(one) - beganMs(other)
  return (difference || one.revision - other.revision) > 0
}

/** Compares the epoch records themselves, because two masters may begin epochs with the same number. */
export function haveSameEpoch(one: Keys, other: Keys): boolean {
  const [left, right] = [one.get(STORE_KEY), other.get(STORE_KEY)]
  if (!left || !right) return false
  return left.modRevision === right.modRevision && sameBytes(left.value, right.value)
}
