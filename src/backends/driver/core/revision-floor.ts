import { clampedTime, clockRevision, REVISIONS_PER_MS } from '../../../consensus/kv/clock-revision.js'
import { type Keys, readRecord, STORE_KEY } from './epoch-record.js'

/** A raise leads to one of these steps, which are 55 ms apart on the clock. */
const STEP = 2 ** 16
/**
 * Consecutive epochs use different parts of each step. An old and a new master both follow the clock while they run
 * side by side, and would otherwise issue the same revisions.
 */
export const LANES = 4

/**
 * Keeps revisions, and so fencing tokens, growing in a store that may lose writes without a sign (B2). The revision is
 * a hybrid logical clock: before it appends, a server raises it to the wall clock, and to the highest revision that it
 * has seen in any history. What the store has lost was issued at an earlier time, and is therefore lower. Pure.
 */
export class RevisionFloor {
  /** The highest revision of a history that has been replaced. */
  private highest = 0

  remember(revision: number): void {
    this.highest = Math.max(this.highest, revision)
  }

  /** Whether the store must be raised even if nothing else is to be written. */
  isAbove({ revision }: Keys): boolean {
    return this.highest > revision
  }

  /** The revision to raise the store to before a write, or undefined if it is within a step of the clock. */
  beforeWrite(keys: Keys, wallMs: number): number | undefined {
    const due = dueAt(keys, wallMs)
    if (!this.isAbove(keys) && due - keys.revision < STEP) return undefined
    return laneAbove(Math.max(due, this.highest), keys.get(STORE_KEY)?.version ?? 0)
  }

  /** The revision with which the next epoch begins. */
  beforeEpoch(keys: Keys, wallMs: number): number {
    const least = Math.max(dueAt(keys, wallMs), this.highest, keys.revision)
    return laneAbove(least, (keys.get(STORE_KEY)?.version ?? 0) + 1)
  }
}

/**
 * The revision that the clock asks for. Keys can be far ahead of the clock, as after a move. They then advance at half
 * its rate, which still orders their revisions by time and lets the clock catch up.
 */
function dueAt(keys: Keys, wallMs: number): number {
  const record = keys.get(STORE_KEY)
  if (!record) return clockRevision(wallMs)
  const elapsedMs = clampedTime(wallMs) - clampedTime(readRecord(record).beganMs)
  return Math.max(clockRevision(wallMs), record.modRevision + (elapsedMs * REVISIONS_PER_MS) / 2)
}

/** The lane that a revision lies in: the number of its epoch, modulo `LANES`. */
export function laneOf(revision: number): number {
  return Math.floor((revision % STEP) / (STEP / LANES))
}

function laneAbove(revision: number, epoch: number): number {
  const lane = (epoch % LANES) * (STEP / LANES)
  return (Math.floor((revision - lane) / STEP) + 1) * STEP + lane
}
