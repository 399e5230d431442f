import type { ReplicaId } from '../../base/model/identity.js'
import type { ForgeryFinding } from '../../mesh/gossip/core/signed-sum.js'
import { CellKind } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import { despiteDamage } from '../../state/packed/damage.js'
import { CellSums, type ReplicaSum } from '../../state/partition/cell-sums.js'
import type { Wanted } from '../../state/partition/dormant/dormant-cells.js'
import { visitCounters } from '../../state/partition/dormant/scans.js'
import type { Partition } from '../../state/partition/partition.js'
import { CellScan } from './cell-scan.js'
import { type AuditSources, ItemAuditor, type ItemSums, judgeItem } from './item-sums.js'
import { type Spender, spendersOf } from './spenders.js'

/** The most unbalanced items of each sort that a report names. Further ones are only counted. */
export const MAX_ITEMS_NAMED = 20

/** A replica in a partition. */
export interface Place {
  readonly partition: string
  readonly replica: ReplicaId
}

/** An item of which more was taken than there was, and who took it. */
export interface OverdrawnItem extends ItemSums {
  readonly spenders: readonly Spender[]
}

/** What a server finds in its own books. */
export interface OwnVerdict {
  readonly items: number
  readonly wrongCount: number
  readonly wrong: readonly ItemSums[]
  readonly overdrawnCount: number
  readonly overdrawn: readonly OverdrawnItem[]
  /** Replicas whose cells are not what their checksum says. */
  readonly altered: readonly Place[]
  readonly forgeries: readonly ForgeryFinding[]
}

/**
 * One server's check of its own state, done in slices. It verifies each item's totals and recomputes the checksums
 * of the cells. Close it, or it keeps watching the partitions forever.
 */
export class Survey {
  private readonly sums: ReadonlyMap<string, CellSums>
  private readonly entries: IterableIterator<[Partition, EntryRow]>
  private itemsDone = false
  private items = 0
  private wrongCount = 0
  private readonly wrong: ItemSums[] = []
  /** The items that were overdrawn at every check so far. Beyond 1,000, further ones are only counted. */
  private readonly overdrawn = new Map<Partition, Set<Pick<ItemSums, 'storage' | 'item'>>>()
  private overdrawnCount = 0
  private scan: CellScan | undefined

  constructor(private readonly sources: AuditSources) {
    const { partitions } = sources
    this.sums = new Map([...partitions].map(([name, partition]) => [name, new CellSums(partition)]))
    this.entries = counterEntries(partitions.values())
  }

  close(): void {
    for (const sums of this.sums.values()) sums.close()
  }

  /** Everything has been looked at once; the sums are exact from now on. */
  get isComplete(): boolean {
    return this.itemsDone
  }

  /** How many cells and items have been looked at, of about how many. */
  get progress(): { readonly done: number; readonly total: number } {
    let done = this.items
    let total = 0
    for (const sums of this.sums.values()) {
      const { sleepers, table } = sums.partition
      done += sums.cellsCounted
      total += table.cellEntry.length + table.entryCount + sleepers.cells.sleepingCells
    }
    return { done, total }
  }

  /** Checks up to `rows` cells or items. Returns whether work remains. */
  work(rows: number): boolean {
    for (const sums of this.sums.values()) {
      if (sums.isComplete) continue
      sums.walk(rows)
      return true
    }
    despiteDamage(() => (this.itemsDone ? this.scan?.work(rows) : this.lookAtItems(rows)))
    return !this.itemsDone || this.scan?.isComplete === false
  }

  /** Per partition that this server hosts. */
  currentSums(): ReadonlyMap<string, readonly ReplicaSum[]> {
    return new Map([...this.sums].map(([name, sums]) => [name, sums.current()]))
  }

  /** Per partition the replicas of which anything is known or missing here. */
  *replicas(): IterableIterator<[partition: string, replicas: ReplicaId[]]> {
    for (const [name, { partition }] of this.sums) {
      const states = partition.replicas().filter(({ horizon }) => horizon > 0)
      yield [name, states.map(({ replica }) => replica)]
    }
  }

  sumsOf(partition: string): CellSums | undefined {
    return this.sums.get(partition)
  }

  /**
   * Starts listing the cells of some buckets, which `work` continues. Repeating the same request returns the scan in
   * progress.
   */
  list(place: Place, buckets: readonly number[]): CellScan | undefined {
    const partition = this.sources.partitions.get(place.partition)
    if (!partition) return undefined
    if (!this.scan?.isOf(partition, place.replica, buckets))
      this.scan = new CellScan(partition, place.replica, buckets)
    return this.scan
  }

  /** Items that were overdrawn are looked at again by each call. */
  verdict(): OwnVerdict {
    const overdrawn: OverdrawnItem[] = []
    for (const [partition, items] of this.overdrawn) {
      const auditor = new ItemAuditor(this.sources, partition)
      for (const named of items) {
        const storage = despiteDamage(() => partition.table.findNamespace(CellKind.counter, named.storage))
        const entry = storage?.entries.get(named.item)
        const sums = entry === undefined ? undefined : auditor.look(entry)
        if (entry === undefined || sums === undefined || judgeItem(sums) !== 'overdrawn') {
          items.delete(named)
          this.overdrawnCount -= 1
        } else if (overdrawn.length < MAX_ITEMS_NAMED) {
          const undecided = this.sources.undecided(partition, entry)
          overdrawn.push({ ...sums, spenders: spendersOf(partition, entry, undecided) })
        }
      }
    }
    const altered: Place[] = []
    for (const [partition, sums] of this.sums) {
      const { cells } = sums.partition.sleepers
      // Dormant cells that cannot be read have ended the check of the items early.
      const found = cells.layers.isDamaged ? cells.liveWriters().map(({ state }) => state) : sums.altered()
      for (const { replica } of found) altered.push({ partition, replica })
    }
    const { items, overdrawnCount, wrong, wrongCount } = this
    return {
      items,
      wrongCount,
      wrong,
      overdrawnCount,
      overdrawn,
      altered,
      forgeries: this.sources.forgeries?.() ?? [],
    }
  }

  private lookAtItems(rows: number): void {
    let auditor: ItemAuditor | undefined
    let of: Partition | undefined
    for (let looked = 0; looked < rows; looked++) {
      const next = this.entries.next()
      if (next.done) {
        this.itemsDone = true
        return
      }
      const [partition, entry] = next.value
      if (of !== partition) auditor = new ItemAuditor(this.sources, partition)
      of = partition
      this.items += 1
      if (!auditor!.fitsPlainly(entry)) this.note(auditor!.look(entry), partition)
    }
  }

  private note(sums: ItemSums, partition: Partition): void {
    const verdict = judgeItem(sums)
    if (verdict === 'wrong') {
      this.wrongCount += 1
      if (this.wrong.length < MAX_ITEMS_NAMED) this.wrong.push(sums)
    } else if (verdict === 'overdrawn') {
      this.overdrawnCount += 1
      const items = this.overdrawn.get(partition) ?? new Set()
      if (items.size < MAX_OVERDRAWN_FOLLOWED) this.overdrawn.set(partition, items.add(sums))
    }
  }
}

/** How many overdrawn items per partition are rechecked for the verdict. */
const MAX_OVERDRAWN_FOLLOWED = 1000

/**
 * Every item of every storage, except in the dormant storages that are not `wanted`. What is added meanwhile is visited
 * as well. An entry is valid until the end of the turn. @throws StorageDamagedError
 */
export function* counterEntries(
  partitions: Iterable<Partition>,
  wanted?: Wanted,
): IterableIterator<[Partition, EntryRow]> {
  for (const partition of partitions)
    for (const { entries } of visitCounters(partition, wanted))
      for (const entry of entries.values()) yield [partition, entry]
}
