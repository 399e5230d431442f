import type { CellRow, EntryRow } from '../model/rows.js'
import type { ReplicaState } from './partition.js'

/**
 * Observes changes to a partition's cells, for example to scan them in slices while they change. It must not write.
 */
export interface CellWatcher {
  /** A replica is about to get its first cell of this entry. */
  arriving?(entry: EntryRow, state: ReplicaState): void
  /** The cell in this row is about to be overwritten or removed. */
  leaving(row: CellRow): void
  /** The cell in this row has received its new value. */
  entered(row: CellRow): void
  /** The unchanged cell has got this row because its storage woke (1), or is about to lose it to sleep (-1). */
  moved?(row: CellRow, sign: 1 | -1): void
  /** A cell of this replica has joined a dormant storage, without any of the calls above. */
  missed?(state: ReplicaState): void
  /** Everything up to `state.known` has been taken in. */
  advanced(state: ReplicaState): void
  /** Swept cells were removed, or a storage falls asleep. Entries may go next, and the rows be given to other items. */
  swept?(): void
  /** A replica is gone with all its cells; its index may be given to another one. */
  dropped(state: ReplicaState): void
}

/** Forwards each notification to all watchers. There are usually none, so a call costs only an empty loop. */
export class CellWatchers implements CellWatcher {
  private watchers: readonly CellWatcher[] = []

  /** Whether a watcher needs to see each change of an entry, for which its storage must be awake. */
  get areFollowingChanges(): boolean {
    return this.watchers.some(({ arriving }) => arriving !== undefined)
  }

  add(watcher: CellWatcher): void {
    this.watchers = [...this.watchers, watcher]
  }

  delete(watcher: CellWatcher): void {
    this.watchers = this.watchers.filter((other) => other !== watcher)
  }

  arriving(entry: EntryRow, state: ReplicaState): void {
    for (const watcher of this.watchers) watcher.arriving?.(entry, state)
  }

  leaving(row: CellRow): void {
    for (const watcher of this.watchers) watcher.leaving(row)
  }

  entered(row: CellRow): void {
    for (const watcher of this.watchers) watcher.entered(row)
  }

  moved(row: CellRow, sign: 1 | -1): void {
    for (const watcher of this.watchers) watcher.moved?.(row, sign)
  }

  missed(state: ReplicaState): void {
    for (const watcher of this.watchers) watcher.missed?.(state)
  }

  advanced(state: ReplicaState): void {
    for (const watcher of this.watchers) watcher.advanced(state)
  }

  swept(): void {
    for (const watcher of this.watchers) watcher.swept?.()
  }

  dropped(state: ReplicaState): void {
    for (const watcher of this.watchers) watcher.dropped(state)
  }
}
