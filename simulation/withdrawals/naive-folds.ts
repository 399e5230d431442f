import { incarnationOfReplica, serverOfReplica } from '../../src/base/model/identity.js'
import { inspect } from '../../src/node/inspect.js'
import { CellKind, type ObjectValue } from '../../src/state/model/cell.js'
import type { CellRow, EntryRow } from '../../src/state/model/rows.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { deltaOf } from '../run/delta-of.js'
import type { Run } from '../run/run.js'

interface NaiveFold {
  readonly successor: string
  readonly last: string
  readonly number: number
}

/** The folds of retired servers whose cells a partition has merged. A successor reuses such a cell before all have heard of the end. */
const merged = new WeakMap<Partition, NaiveFold[]>()

/** Notes those folds for every server. They must outlast a restart, whatever its snapshot has kept of their cells. */
export function rememberFolds(run: Run): void {
  if (run.options.founder === undefined) return
  const byServer = new Map<number, ReadonlyMap<string, Partition>>()
  run.onRunning(({ number }, node) => {
    const { partitions } = inspect(node)
    for (const [name, partition] of partitions) {
      const before = byServer.get(number)?.get(name)
      const isKept = (fold: NaiveFold) => partition.known(fold.successor) >= fold.number
      merged.set(partition, ((before && merged.get(before)) ?? []).filter(isKept))
    }
    byServer.set(number, partitions)
  })
  run.probes.on('deltaMerged', ({ delta, partition: name, replica }, server) => {
    const partition = run.cluster.servers[server]!.node && byServer.get(server)?.get(name)
    if (!partition) return
    for (const { kind, number, value } of deltaOf(delta).cells) {
      if (kind !== CellKind.fold) continue
      const fold = foldOf(value as ObjectValue, replica, number)
      if (fold && serverOfReplica(fold.last) !== serverOfReplica(replica))
        merged.set(partition, [...(merged.get(partition) ?? []), fold])
    }
  })
}

/**
 * All folds recorded in the cells of a partition. Read from the cells, since the product's own view of them may be
 * wrong.
 */
export function naiveFolds(partition: Partition): readonly NaiveFold[] {
  const { table } = partition
  const folds = [...(merged.get(partition) ?? [])]
  for (const entry of table.findNamespace(CellKind.fold, '')?.entries.values() ?? []) {
    for (const cell of table.cellsOf(entry)) {
      const writer = partition.replicaAt(table.replicaOf(cell))
      const fold = foldOf(table.objectValue(cell), writer, table.numberOf(cell))
      if (fold) folds.push(fold)
    }
  }
  // The cell of a fold outlasts its retirement, but a grant that surfaces afterwards goes back to its giver.
  return folds.filter(({ last }) => !partition.folds.gone.isRetired(last))
}

function foldOf([, successor, last]: ObjectValue, writer: string, number: number): NaiveFold | undefined {
  return successor === writer ? { successor, last: String(last), number } : undefined
}

function isCovered(replica: string, last: string): boolean {
  if (serverOfReplica(replica) !== serverOfReplica(last)) return false
  return incarnationOfReplica(replica) <= incarnationOfReplica(last)
}

/**
 * The replica that holds what `replica` had under an entry: the latest successor whose cell there is above its fold.
 */
export function naiveHolder(
  partition: Partition,
  entry: EntryRow,
  replica: string,
  folds = naiveFolds(partition),
): string {
  const { table } = partition
  // A successor may have been folded in turn, by a later replica or by another server.
  const holders = new Set([replica])
  for (const holder of holders) {
    for (const { successor, last, number } of folds) {
      if (!isCovered(holder, last)) continue
      for (const cell of table.cellsOf(entry)) {
        const writer = partition.replicaAt(table.replicaOf(cell))
        // A page of grants may arrive before the cell that it continues.
        if (table.pages.of(cell) > 0) continue
        if (writer === successor && table.numberOf(cell) > number) holders.add(successor)
      }
    }
  }
  return [...holders].at(-1)!
}

/** Whether a counter cell is part of a successor's cell, and so counts there. */
export function isIncluded(partition: Partition, cell: CellRow, folds = naiveFolds(partition)): boolean {
  const { table } = partition
  const replica = partition.replicaAt(table.replicaOf(cell))
  // The cells of a retired server go in slices, and the cell of its fold may name the next one by then. Its unsent writes
  // are in no successor's cell, and count until they go.
  if (partition.folds.gone.has(replica) && !partition.replica(replica)) return !partition.folds.counts(cell)
  if (folds.length === 0) return false
  return naiveHolder(partition, table.entryOf(cell), replica, folds) !== replica
}
