/**
 * A copy is dated by the clock of its server, so a fresh one looks old to every server whose clock is far ahead of that one. Nobody
 * can tell which of the two is wrong, and they may share nothing but the store. A server that finds copies dated after its own
 * present therefore leaves a note among them, and expiry spares its copies until that note has been there for as long as copies are kept.
 *
 * A note is a row of the history under a reserved save id. Its id is the writer's time, and its date is that of the latest copy.
 */
import { WRONG_FROM_MS } from '../../base/util/checked-clock.js'
import type { ListedCopy, SaveHistory, Timeline } from './save-history.js'

const NOTES_ID = 'silo-mesh:clocks'
/** Those with the latest dates hold the longest, and among those the earliest times spare the most. */
const MAX_NOTES = 16
/** The length of a copy's id, which is all that a table has room for. */
const ID_DIGITS = 12

const writerMsOf = ({ id }: ListedCopy) => Number.parseInt(id, 16)

/** The notes of a store, for the length of one sweep. */
export class ClockNotes {
  constructor(
    private readonly history: SaveHistory,
    private readonly timeline: Timeline,
    private readonly signal: AbortSignal,
  ) {}

  /** Leaves a note if the store has copies from well after `timeMs`, with which this server has just dated one. */
  async noteIfBehind(timeMs: number): Promise<void> {
    const { history, signal } = this
    const latestMs = await this.timeline(Number.MAX_SAFE_INTEGER)
    if (latestMs === undefined || latestMs - timeMs < WRONG_FROM_MS) return
    const id = Math.max(0, timeMs).toString(16).padStart(ID_DIGITS, '0')
    await history.add([{ saveId: NOTES_ID, id, timeMs: latestMs, json: '{}' }], signal)
    const surplus = (await this.list())
      .toSorted((one, other) => other.timeMs - one.timeMs || writerMsOf(one) - writerMsOf(other))
      .slice(MAX_NOTES)
      .map((note) => ({ saveId: NOTES_ID, id: note.id }))
    if (surplus.length > 0) await history.remove(surplus, signal)
  }

  /**
   * The earliest present of any server that has recently been behind this one, by which copies before `beforeMs` have expired.
   * A note that is dated well after `horizonMs` is about a clock that is ahead of both servers, and does not count.
   */
  async earliestPresentMs(horizonMs: number, beforeMs: number): Promise<number> {
    const notes = (await this.list()).filter(({ timeMs }) => timeMs - horizonMs < WRONG_FROM_MS)
    if (notes.length === 0) return Number.POSITIVE_INFINITY
    // A note may be much younger than its date, but it is older than any copy with a later one.
    const latestExpiredMs = (await this.timeline(beforeMs - 1)) ?? 0
    return Math.min(...notes.filter(({ timeMs }) => timeMs >= latestExpiredMs).map(writerMsOf))
  }

  private async list(): Promise<readonly ListedCopy[]> {
    return (await this.history.list([NOTES_ID], this.signal)).get(NOTES_ID) ?? []
  }
}
