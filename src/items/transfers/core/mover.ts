import { CellKind } from '../../../state/model/cell.js'
import type { EntryRow } from '../../../state/model/rows.js'
import { despiteDamage } from '../../../state/packed/damage.js'
import type { Namespace } from '../../../state/table/namespace.js'
import type { RowHolder } from '../../../state/table/row-holders.js'
import { MAX_REMEMBERED } from './candidates.js'
import { DueQueue } from './due-queue.js'
import { type MoverPorts, type Route, TransferRun } from './transfer-run.js'

/** Kinds of items looked at in one slice: about a millisecond, or two when all of them move. */
export const LOOKS_PER_SLICE = 256

/** The progress of a transfer that runs on this server. */
export interface RunProgress {
  readonly state: 'moving' | 'idle' | 'waiting-for-rights' | 'target-full' | 'circling'
  /** Items moved since this server began to run it. */
  readonly moved: bigint
  /** Kinds of items that wait for rights; counted up to `MAX_REMEMBERED`. */
  readonly waiting: number
}

/** A transfer whose target cannot be read moves nothing, and looks again after this time. */
const DAMAGED_TARGET_RETRY_US = 10_000_000

/** A storage that is the source of at least one transfer. */
interface Source {
  readonly runs: Set<TransferRun>
  /** Changed kinds of which its transfers have not been notified yet. */
  readonly changed: Set<EntryRow>
}

/**
 * Moves items along the transfers that this server owns. It is a pure state machine: changes and time come in, and
 * moves and demand for rights go out through its ports.
 *
 * Every move is one batch, backed by this server's own rights. A move is therefore never partial, compensated or
 * duplicated, even if another server also believes that it owns the transfer: two owners can only move different
 * items. Items whose rights are elsewhere wait until the rights arrive (invariants T1, T3).
 *
 * The work per slice is bounded, and a transfer with nothing to move costs nothing until its source changes.
 */
export class Mover implements RowHolder {
  /** The transfers that run here, each removed when it stops. */
  private readonly runs = new Map<string, TransferRun>()
  /** The runs by their source storage, removed with the last run of each. */
  private readonly sources = new Map<Namespace, Source>()
  /** Those of `sources` that have changed, until their runs have been told. */
  private readonly changedSources = new Set<Source>()
  private readonly due = new DueQueue<TransferRun>()

  constructor(private readonly ports: MoverPorts) {}

  /** Starts a transfer, or updates a running one while keeping its rate budget. */
  run(transferId: string, route: Route, nowUs: number, movedBefore = 0n): void {
    const before = this.runs.get(transferId)
    const run = despiteDamage(() => new TransferRun(this.ports, transferId, route, nowUs, before))
    if (run === undefined) {
      this.stop(transferId)
      return
    }
    run.moved = movedBefore
    if (before) this.remove(before)
    this.runs.set(transferId, run)
    const source = this.sourceOf(run.source)
    source.runs.add(run)
    this.due.put(run, nowUs)
  }

  stop(transferId: string): void {
    const run = this.runs.get(transferId)
    if (!run) return
    this.runs.delete(transferId)
    this.remove(run)
  }

  progress(transferId: string): RunProgress | undefined {
    const run = this.runs.get(transferId)
    if (!run) return undefined
    const { moved, waiting } = run
    if (waiting > 0) return { state: run.isTargetFull ? 'target-full' : 'waiting-for-rights', moved, waiting }
    if (run.isCircling) return { state: 'circling', moved, waiting }
    return { state: this.due.atUs(run) === undefined ? 'idle' : 'moving', moved, waiting }
  }

  /** True if no transfer is running, in which case changes need not be reported. */
  get isIdle(): boolean {
    return this.runs.size === 0
  }

  /** Notes that an item has changed. The work is deferred to `step`. */
  changed(entry: EntryRow): void {
    if (this.runs.size === 0) return
    const source = this.sources.get(this.ports.partition.table.namespaceOf(entry))
    if (source) this.note(source, entry)
  }

  /** Like `changed`, but by storage id and item key. */
  changedAt(storage: string, item: string): void {
    if (this.runs.size === 0) return
    const namespace = this.ports.partition.table.findNamespace(CellKind.counter, storage)
    if (!namespace) return
    const source = this.sources.get(namespace)
    const entry = source && namespace.entries.get(item)
    if (entry !== undefined) this.note(source!, entry)
  }

  forget(entry: EntryRow): void {
    const source = this.sources.get(this.ports.partition.table.namespaceOf(entry))
    if (!source) return
    // A set that has overflowed is discarded unread, and its size stands for the changes that it lacks.
    if (source.changed.size <= MAX_REMEMBERED) source.changed.delete(entry)
    if (source.changed.size === 0) this.changedSources.delete(source)
    for (const run of source.runs) run.forget(entry)
  }

  /** Returns when the next step is due, or undefined if not before something changes. */
  nextUs(): number | undefined {
    return this.changedSources.size > 0 ? 0 : this.due.nextUs()
  }

  /** One slice of work. */
  step(nowUs: number): void {
    let looks = 0
    while (looks < LOOKS_PER_SLICE && this.changedSources.size > 0) looks += this.reportChanges(nowUs)
    while (looks < LOOKS_PER_SLICE) {
      const run = this.due.take(nowUs)
      if (run === undefined) return
      const visit = despiteDamage(() =>
        run.visit(nowUs, LOOKS_PER_SLICE - looks, this.sourceOf(run.source).runs),
      )
      if (visit === undefined) {
        run.walk()
        this.due.put(run, nowUs + DAMAGED_TARGET_RETRY_US)
        continue
      }
      looks += visit.looks
      if (visit.nextUs !== undefined) this.due.put(run, visit.nextUs)
    }
  }

  private note(source: Source, entry: EntryRow): void {
    // The set has overflowed, so the transfers will scan the whole source anyway.
    if (source.changed.size > MAX_REMEMBERED) return
    source.changed.add(entry)
    this.changedSources.add(source)
  }

  /**
   * Notifies the transfers of one source of one change. When there were too many changes, they look at the whole
   * source.
   */
  private reportChanges(nowUs: number): number {
    const [source] = this.changedSources
    const { changed, runs } = source!
    const { table } = this.ports.partition
    if (changed.size > MAX_REMEMBERED) {
      changed.clear()
      this.changedSources.delete(source!)
      for (const run of runs) {
        run.walk()
        this.wake(run, nowUs)
      }
      return 1 + runs.size
    }
    const [entry] = changed
    changed.delete(entry!)
    if (changed.size === 0) this.changedSources.delete(source!)
    const item = table.keyOf(entry!)
    for (const run of runs) {
      if (!run.route.matches(item)) continue
      run.mark(entry!)
      this.wake(run, nowUs)
    }
    return 1 + runs.size
  }

  private wake(run: TransferRun, nowUs: number): void {
    const readyUs = run.readyAtUs(nowUs)
    const dueUs = this.due.atUs(run)
    if (dueUs === undefined || readyUs < dueUs) this.due.put(run, readyUs)
  }

  private sourceOf(namespace: Namespace): Source {
    let source = this.sources.get(namespace)
    if (!source) {
      if (this.sources.size === 0) this.ports.partition.table.holders.add(this)
      source = { runs: new Set(), changed: new Set() }
      this.sources.set(namespace, source)
      namespace.keepers += 1
    }
    return source
  }

  private remove(run: TransferRun): void {
    this.due.remove(run)
    const source = this.sources.get(run.source)!
    source.runs.delete(run)
    if (source.runs.size > 0) return
    this.sources.delete(run.source)
    if (this.sources.size === 0) this.ports.partition.table.holders.delete(this)
    run.source.keepers -= 1
    this.changedSources.delete(source)
  }
}
