import { InvalidArgumentError } from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'

/** Events that `SeenEvents` remembers by default: 39 bytes each when saved. */
export const DEFAULT_SEEN_EVENTS = 1_000

/**
 * Deduplicates redelivered events, so that each takes effect once. Save it in the same file or transaction as the
 * events' effects, and the guarantee also holds across a crash. It forgets the oldest events first. After a crash, a
 * named subscriber is redelivered the events that it handled in the last tenth of a second.
 */
export class SeenEvents {
  readonly #ids: Set<string>
  readonly #limit: number

  /**
   * @param saved what `toJSON` gave before the restart
   * @throws InvalidArgumentError
   */
  constructor(saved: readonly string[] = [], limit = DEFAULT_SEEN_EVENTS) {
    if (!Number.isSafeInteger(limit) || limit < 1)
      throw new InvalidArgumentError('limit: a positive whole number of events')
    if (!Array.isArray(saved) || saved.some((id) => typeof id !== 'string'))
      throw new InvalidArgumentError('saved: the list that SeenEvents.toJSON() gives')
    this.#limit = limit
    this.#ids = new Set(saved.slice(-limit))
  }

  /** Remembers the event. Returns false when it was there already. */
  add({ eventId }: Pick<SyncEvent, 'eventId'>): boolean {
    if (this.#ids.has(eventId)) return false
    this.#ids.add(eventId)
    if (this.#ids.size > this.#limit) this.#ids.delete(this.#ids.values().next().value!)
    return true
  }

  /** The ids, oldest first. */
  toJSON(): string[] {
    return [...this.#ids]
  }
}
