import { InvalidArgumentError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import type { CheckedTime } from '../../base/util/checked-clock.js'
import { pause } from '../../base/util/deadline.js'
import { remember } from '../../base/util/remember.js'
import { strictJson } from '../../base/util/strict-json.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { wrapDamaged } from '../../saves/core/save-envelope.js'
import { parseSaveMark } from '../../saves/core/save-mark.js'
import type { SaveMoment } from '../../saves/save-options.js'
import type { EarlierSave, RawSave } from '../../saves/writing/save-archive.js'
import { ClockNotes } from './clock-notes.js'
import { decodeCopy, encodeCopy, type Original } from './copy-format.js'
import { CopyWriter, type Originals } from './copy-writer.js'
import { expiredBefore } from './expiry.js'
import type { Retention } from './retention.js'
import { type SaveHistory, ShelfDeniedError } from './save-history.js'

/** The most sessions whose interval is tracked. Beyond that, the one that was copied least recently begins its interval anew. */
const MAX_PLAYING = 65_536
/** How long a logout waits for its copy, since the game may end its pool or its process next. */
const LOGOUT_WAIT_MS = 1_000
const EXPIRE_EVERY_MS = 3_600_000
const EXPIRE_LIMIT_MS = 600_000
const WARN_EVERY_MS = 60_000

export type EarlierSavesPorts = Pick<Environment, 'clock' | 'scheduler' | 'warn'>

type Save = Pick<Original, 'json' | 'mark' | 'state'>

/** Decides which saves are copied, and has them copied after they are stored. */
export class EarlierSaves {
  /** When the interval of each open session began. A logout removes its entry. */
  private readonly playingSinceMs = new Map<string, number>()
  private readonly writer: CopyWriter | undefined
  private isAwaitedAtStop = false
  private isStopping = false
  /** The time of the latest save, by which copies expire. */
  private present: CheckedTime = { surelyPassedMs: 0, steadyForMs: 0 }
  private expiredAtMs = Number.NEGATIVE_INFINITY
  private expiring: Promise<void> | undefined
  /** Resolves when the copies of all stored saves are kept or have failed, and any sweep that follows them has begun. */
  private keeping: Promise<void> = Promise.resolve()
  private warnedAtMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly environment: EarlierSavesPorts,
    private readonly history: SaveHistory,
    originals: Originals,
    /** Undefined if this store makes no copies. It still reads and deletes those of other servers. */
    private readonly retention: Retention | undefined,
  ) {
    const onUntidy = (error: unknown) =>
      this.warn('Copies of saves are kept, but those that are no longer needed could not be removed', error)
    const surelyPassedMs = () => this.present.surelyPassedMs
    this.writer =
      retention &&
      new CopyWriter(environment.scheduler, history, originals, retention, surelyPassedMs, onUntidy)
  }

  /** See `awaitCopiesAtStop`. */
  awaitAtStop(): (deadline: Promise<void>) => Promise<void> {
    this.isAwaitedAtStop = true
    return async (deadline) => {
      // The pool or the process is about to end, so no further copies expire.
      this.isStopping = true
      const swept = this.keeping.then(() => this.expiring)
      await Promise.race([Promise.all([this.writer?.settled, swept]), deadline])
      const dropped = this.writer?.dropWaiting() ?? 0
      if (dropped === 0) return
      // This warning stands for those of the single copies.
      this.warnedAtMs = this.environment.clock.monotonicMs()
      this.environment.warn?.(
        `The stop had no time left to keep ${dropped} of the earlier saves, so players cannot be restored to those. The saves themselves are not affected. To keep all, log players out before the stop, or use a faster store.`,
      )
    }
  }

  /** Keeps the copies that are due after a session has stored a save. It never rejects. */
  async stored(id: string, save: Save, moment: SaveMoment): Promise<void> {
    const { environment, retention } = this
    if (!retention) return
    const { copies = [], isLast, timeMs } = moment
    const present = moment.checkedTime ?? { surelyPassedMs: Math.floor(timeMs), steadyForMs: 0 }
    this.present = present
    const keeping = copies.map(async ({ reason, ...copy }) =>
      // The stored format has a fixed set of reasons, so the game's own goes into a field of its own.
      this.keep(id, { ...copy, json: strictJson(copy.state), reason: 'play', keptFor: reason }),
    )
    if (this.isDue(id, moment, retention))
      keeping.push(this.keep(id, { ...save, reason: isLast ? 'logout' : 'play', timeMs }))
    if (keeping.length === 0) return
    const over = new AbortController()
    const warn = (error: unknown) =>
      this.warn(`The save of ${id} is stored, but no copy of it was kept`, error)
    const expire = () => this.expireIfDue(Math.floor(timeMs), present, retention)
    const done = Promise.all(keeping.map((kept) => kept.then(expire, warn))).finally(() => over.abort())
    this.keeping = Promise.all([this.keeping, done]).then(() => undefined)
    if (isLast && !this.isAwaitedAtStop) await pause(environment.scheduler, LOGOUT_WAIT_MS, over.signal)
  }

  /** The copy has the mark of the save that replaces it, since every copy needs one. */
  async keepDamaged(
    id: string,
    damaged: RawSave,
    { mark, timeMs }: Pick<Original, 'mark' | 'timeMs'>,
  ): Promise<void> {
    const state = wrapDamaged(damaged)
    await this.keepBeforeRestore(
      id,
      { json: strictJson(state), mark, state, keptFor: 'the damaged save' },
      timeMs,
    )
  }

  async keepBeforeRestore(
    id: string,
    save: Save & Pick<Original, 'keptFor'>,
    timeMs: number,
  ): Promise<string> {
    if (!this.retention)
      throw new InvalidArgumentError('a restore needs a store with keepEarlier, so that it can be taken back')
    return this.keep(id, { ...save, reason: 'restore', timeMs })
  }

  /** Yields the copies newest first, and reads each only then, since all of them together may not fit into memory. */
  async *read(id: string, signal: AbortSignal): AsyncGenerator<EarlierSave> {
    // The copy of a logout that has just resolved may still be on its way.
    if (this.isAwaitedAtStop) await this.writer?.settled
    const copies = (await this.history.list([id], signal)).get(id) ?? []
    const listed = copies.toSorted((one, other) => other.timeMs - one.timeMs)
    const ofOneTime: EarlierSave[] = []
    for (const [index, copy] of listed.entries()) {
      const json = await this.history.read(id, copy, signal)
      try {
        if (json !== undefined) ofOneTime.push(decodeCopy({ id: copy.id, timeMs: copy.timeMs, json }))
      } catch (error) {
        this.warn(`The earlier save ${copy.id} of ${id} is damaged`, error)
      }
      if (listed[index + 1]?.timeMs !== copy.timeMs) yield* ofOneTime.splice(0).sort(newestFirst)
    }
  }

  /** Resolves when the copies that have been asked for are kept or have failed, or when the signal fires. */
  awaitWaiting(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const unlisten = onAbort(signal, resolve)
      void Promise.resolve(this.writer?.settled).then(unlisten).then(resolve)
    })
  }

  /**
   * Removes all copies of a save. A store without `keepEarlier` needs no privileges for them, so there a denial is only
   * a warning.
   */
  async remove(id: string, signal: AbortSignal): Promise<void> {
    this.playingSinceMs.delete(id)
    await this.history.clear(id, signal).catch((error: unknown) => {
      if (this.retention || !(error instanceof ShelfDeniedError)) throw error
      this.warn(`If keepEarlier has ever been used, the earlier saves of ${id} remain`, error)
    })
  }

  private isDue(id: string, { isLast, timeMs }: SaveMoment, { everyMs }: Retention): boolean {
    if (isLast) {
      this.playingSinceMs.delete(id)
      return true
    }
    const sinceMs = this.playingSinceMs.get(id)
    const isDue = sinceMs !== undefined && Math.abs(timeMs - sinceMs) >= everyMs
    if (isDue || sinceMs === undefined) remember(this.playingSinceMs, id, timeMs, MAX_PLAYING)
    return isDue
  }

  /** Resolves to the id of the copy. */
  private async keep(id: string, original: Original): Promise<string> {
    const copy = encodeCopy(original)
    await this.writer!.keep({ ...copy, saveId: id })
    return copy.id
  }

  /** `timeMs` is the date of the copy that has just been kept. */
  private expireIfDue(timeMs: number, present: CheckedTime, retention: Retention): void {
    const { steadyForMs, surelyPassedMs: nowMs } = present
    const { forMs } = retention
    if (Math.abs(timeMs - this.expiredAtMs) < Math.min(EXPIRE_EVERY_MS, forMs)) return
    this.expiredAtMs = timeMs
    this.expiring = withTimeLimit(this.environment.scheduler, EXPIRE_LIMIT_MS, async (signal) => {
      const timeline = await this.history.timeline(signal)
      const notes = new ClockNotes(this.history, timeline, signal)
      // An operator stops a server to correct its clock, so the logouts of a stop need their note too.
      await notes.noteIfBehind(timeMs)
      if (this.isStopping) return
      // However wrong a clock is, it measures ages correctly while it runs steadily.
      const beforeMs = steadyForMs >= forMs ? nowMs - forMs : await expiredBefore(timeline, nowMs, retention)
      if (beforeMs === undefined) return
      // A clock that was corrected only roughly is still behind its own notes.
      const othersBeforeMs = (await notes.earliestPresentMs(nowMs + forMs, beforeMs)) - forMs
      await this.history.expire(Math.min(beforeMs, othersBeforeMs), signal)
    }).catch((error: unknown) => this.warn('Earlier saves that have expired could not be removed', error))
  }

  private warn(what: string, error: unknown): void {
    const nowMs = this.environment.clock.monotonicMs()
    if (nowMs - this.warnedAtMs < WARN_EVERY_MS) return
    this.warnedAtMs = nowMs
    this.environment.warn?.(`${what} (${String(error)}). Such warnings come at most once a minute.`)
  }
}

/** A game may ask for a copy and log out within one millisecond. The marks of one server still have an order then. */
function newestFirst(one: EarlierSave, other: EarlierSave): number {
  if (one.timeMs !== other.timeMs) return other.timeMs - one.timeMs
  const [first, second] = [parseSaveMark(one.mark)!, parseSaveMark(other.mark)!]
  return first.owner === second.owner ? second.checkpoint.madeMs - first.checkpoint.madeMs : 0
}
