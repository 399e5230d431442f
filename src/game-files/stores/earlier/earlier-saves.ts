import { InvalidArgumentError } from '../../../base/model/errors.js'
import { contentHash } from '../../../base/util/content-hash.js'
import { armLimit, pause } from '../../../base/util/deadline.js'
import { remember } from '../../../base/util/remember.js'
import { parseSaveMark } from '../../../items/saves/core/save-mark.js'
import type { EarlierSave } from '../../../items/saves/save-archive.js'
import type { SaveMoment } from '../../../items/saves/save-options.js'
import { createRealEnvironment } from '../../../platform/real-environment.js'
import type { SaveSlot, SerialisedSave } from '../save-slot.js'
import type { Retention } from './retention.js'
import { type Copy, newestFirst, type Shelf, ShelfDeniedError } from './shelf.js'

/** As many as a server has sessions. Beyond that, the one that was copied least recently begins its interval anew. */
const MAX_PLAYING = 65_536
/** Copies that would take the waiting ones beyond this size are dropped. */
const MAX_WAITING_CHARACTERS = 64_000_000
/** A logout waits so long for its copy, since the game may end its pool or its process next. */
const LOGOUT_WAIT_MS = 1_000
const COPY_LIMIT_MS = 5_000
const EXPIRE_EVERY_MS = 3_600_000
const EXPIRE_LIMIT_MS = 600_000
const WARN_EVERY_MS = 60_000
const ID_DIGITS = 12

/**
 * Decides which saves are copied, and copies them after they are stored. It makes one copy at a time, so that a shelf which hangs
 * cannot take the connections that the saves need.
 */
export class EarlierSaves {
  private readonly environment = createRealEnvironment()
  /** When the interval of each open session began. A logout removes its entry. */
  private readonly playingSinceMs = new Map<string, number>()
  private tail: Promise<unknown> = Promise.resolve()
  private waitingCharacters = 0
  private expiredAtMs = Number.NEGATIVE_INFINITY
  private warnedAtMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly shelf: Shelf,
    private readonly slotOf: (id: string) => SaveSlot,
    /** Undefined if this store makes no copies. It still reads and deletes those of other servers. */
    private readonly retention: Retention | undefined,
  ) {}

  /** A session has stored a save. It never rejects. */
  async stored(id: string, save: SerialisedSave, { isLast, timeMs }: SaveMoment): Promise<void> {
    const { environment, retention } = this
    if (!retention || !this.isDue(id, { isLast, timeMs }, retention)) return
    const over = new AbortController()
    this.keep(id, copyOf(save, isLast ? 'logout' : 'play', timeMs), retention)
      .catch((error: unknown) => this.warn(`The save of ${id} is stored, but no copy of it was kept`, error))
      .finally(() => over.abort())
    if (isLast) await pause(environment.scheduler, LOGOUT_WAIT_MS, over.signal)
  }

  async keepBeforeRestore(id: string, save: SerialisedSave, timeMs: number): Promise<string> {
    if (!this.retention)
      throw new InvalidArgumentError('a restore needs a store with keepEarlier, so that it can be taken back')
    const copy = copyOf(save, 'restore', timeMs)
    await this.keep(id, copy, this.retention)
    return copy.id
  }

  async read(id: string, signal: AbortSignal): Promise<EarlierSave[]> {
    return newestFirst(await this.shelf.read(id, signal)).flatMap((copy) => {
      try {
        const { mark, reason, state } = JSON.parse(copy.json)
        if (!parseSaveMark(mark) || state === undefined)
          throw new SyntaxError('it lacks its mark or its state')
        return [{ id: copy.id, timeMs: copy.timeMs, reason, mark, state }]
      } catch (error) {
        this.warn(`The earlier save ${copy.id} of ${id} is damaged`, error)
        return []
      }
    })
  }

  /** A store without `keepEarlier` needs no right to the copies, so there a denial is only a warning. */
  async remove(id: string, signal: AbortSignal): Promise<void> {
    this.playingSinceMs.delete(id)
    await this.shelf.trim(id, 0, signal).catch((error: unknown) => {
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

  private async keep(id: string, copy: Copy, { forMs, most }: Retention): Promise<void> {
    if (this.waitingCharacters >= MAX_WAITING_CHARACTERS) throw new Error('too many copies are waiting')
    const add = async (signal: AbortSignal) => {
      await this.shelf.add(id, copy, signal)
      // A deletion may have overtaken this copy.
      const isThere = await this.slotOf(id).read({ signal, needsPrimary: false })
      await this.shelf.trim(id, isThere ? most : 0, signal)
    }
    this.waitingCharacters += copy.json.length
    const adding = this.tail.then(() => this.limited(COPY_LIMIT_MS, add))
    this.tail = Promise.allSettled([adding]).then(() => {
      this.waitingCharacters -= copy.json.length
    })
    await adding
    if (copy.timeMs - this.expiredAtMs < Math.min(EXPIRE_EVERY_MS, forMs)) return
    this.expiredAtMs = copy.timeMs
    this.limited(EXPIRE_LIMIT_MS, (signal) => this.shelf.expire(copy.timeMs - forMs, signal)).catch(
      (error: unknown) => this.warn('Earlier saves that have expired could not be removed', error),
    )
  }

  private limited(timeoutMs: number, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const limit = new AbortController()
    const giveUp = () => limit.abort(new Error(`the store has not answered within ${timeoutMs} ms`))
    return work(limit.signal).finally(armLimit(this.environment.scheduler, { timeoutMs }, giveUp))
  }

  private warn(what: string, error: unknown): void {
    const nowMs = this.environment.clock.monotonicMs()
    if (nowMs - this.warnedAtMs < WARN_EVERY_MS) return
    this.warnedAtMs = nowMs
    this.environment.warn?.(`${what} (${String(error)}). Such warnings come at most once a minute.`)
  }
}

/** A write that is repeated gets the same id. */
function copyOf({ json, mark }: SerialisedSave, reason: EarlierSave['reason'], timeMs: number): Copy {
  const wholeMs = Math.floor(timeMs)
  return {
    id: contentHash(`${reason} ${wholeMs} ${parseSaveMark(mark)?.checkpoint.text}`).slice(0, ID_DIGITS),
    timeMs: wholeMs,
    json: `{"reason":"${reason}","mark":${JSON.stringify(mark)},"state":${json}}`,
  }
}
