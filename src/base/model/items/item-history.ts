import { type EndedRename, type ItemNames, idOfKey } from './item-names.js'

/** Follows an item through the renames since some time, including those that have ended and freed its id for another. */
export class ItemHistory {
  /** The end of the latest rename that has ended, or 0. Present keys are valid as of this time. */
  readonly asOfMs: number
  /** The ended renames that concern an id, for each id that was asked about. */
  private readonly ends = new Map<string, readonly EndedRename[]>()

  constructor(
    private readonly names: ItemNames,
    /** Oldest first. */
    private readonly ended: readonly EndedRename[],
  ) {
    this.asOfMs = ended.at(-1)?.endedAtMs ?? 0
  }

  /** Whether all lines since that time have their items' present keys. */
  isUnchangedSince(timeMs: number): boolean {
    return this.names.isEmpty && this.asOfMs <= timeMs
  }

  /** The present key of the item that had this key at that time. */
  present(key: string, timeMs = this.asOfMs): string {
    return this.names.current(this.throughEnded(key, timeMs, this.asOfMs))
  }

  /** Applies the renames that ended after one time and by another. */
  throughEnded(key: string, afterMs: number, untilMs: number): string {
    if (afterMs >= untilMs) return key
    const next = this.endsOf(idOfKey(key)).find(({ endedAtMs }) => endedAtMs > afterMs)
    if (!next || next.endedAtMs > untilMs) return key
    return this.throughEnded(next.names.current(key), next.endedAtMs, untilMs)
  }

  private endsOf(id: string): readonly EndedRename[] {
    if (!this.ends.has(id))
      this.ends.set(
        id,
        this.ended.filter(({ names }) => names.current(id) !== id),
      )
    return this.ends.get(id)!
  }
}
