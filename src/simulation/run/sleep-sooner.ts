import type { SeededRandom } from '../../base/util/seeded-random.js'
import { inspect } from '../../node/inspect.js'
import { DORMANCY } from '../../state/dormant/limits.js'
import { CellKind } from '../../state/model/cell.js'
import type { CellTable } from '../../state/table/cell-table.js'
import type { Namespace } from '../../state/table/namespace.js'
import type { Run } from './run.js'

export type DormancyLimits = typeof DORMANCY

/** Limits under which the few storages of a run fall asleep between two uses. Undefined lets none sleep. */
export function drawDormancy(random: SeededRandom): DormancyLimits | undefined {
  if (random.chance(0.25)) return undefined
  const idleMs = random.pick([20, 100, 500])
  return {
    idleMs,
    crowdedIdleMs: idleMs,
    worthPackingCells: 1,
    crowdedCells: random.pick([20, 1_000]),
    longTailCells: random.pick([10, 1_000]),
    pauseFactor: random.pick([0, 20]),
    bulkCells: random.pick([1, 1, 4, 256]),
    pageBytes: random.pick([32, 16_384]),
  }
}

/** Applies the limits to all nodes of this process. Returns what undoes it. */
export function sleepSooner(limits: DormancyLimits | undefined): () => void {
  const original = { ...DORMANCY }
  Object.assign(DORMANCY, limits)
  return () => {
    Object.assign(DORMANCY, original)
  }
}

/** Wakes every storage of a table, and returns all its namespaces. */
export function allNamespaces(table: CellTable): Iterable<Namespace> {
  for (let ordinal = 0; ordinal < table.storages.count; ordinal++)
    table.findNamespace(CellKind.counter, table.storages.nameOf(ordinal))
  return table.awakeNamespaces()
}

/** Lets checkers look at the nodes without keeping storages awake, as their constant lookups otherwise would. */
export function withoutWaking<Result>(run: Run, look: () => Result): Result {
  if (!run.options.dormancy) return look()
  const partitions = run.cluster.servers.flatMap(({ node }) =>
    node ? [...inspect(node).partitions.values()] : [],
  )
  const rounds = new Map<Namespace, number>()
  for (const { table } of partitions)
    for (const namespace of table.awakeNamespaces()) rounds.set(namespace, namespace.unusedRounds)
  const result = look()
  for (const { sleepers, table } of partitions)
    for (const namespace of table.awakeNamespaces()) {
      const before = rounds.get(namespace)
      if (before !== undefined) namespace.unusedRounds = before
      else if (sleepers.sleep(namespace)) run.coverage.count('dormancy', 'dormant storage judged')
    }
  return result
}
