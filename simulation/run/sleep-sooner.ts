import { InvariantViolation, SiloMeshError } from '../../src/base/model/errors.js'
import { DEFAULT_TUNING, type DormancyLimits } from '../../src/base/model/tuning.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { inspect } from '../../src/node/inspect.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { CellTable } from '../../src/state/table/cell-table.js'
import type { Namespace } from '../../src/state/table/namespace.js'
import type { RunOptions } from './options.js'
import type { Run } from './run.js'

const FAR_LATENCY_US = 100_000

/** Limits under which a storage is packed and asleep a moment after each use. */
export const RESTLESS: DormancyLimits = {
  idleMs: 20,
  crowdedIdleMs: 20,
  worthPackingCells: 1,
  crowdedCells: 1_000,
  backlogCells: 10,
  packGrowth: DEFAULT_TUNING.dormancy.packGrowth,
  pauseFactor: 0,
  stopMs: DEFAULT_TUNING.dormancy.stopMs,
  bulkCells: 1,
  unreportedWrites: DEFAULT_TUNING.dormancy.unreportedWrites,
  pageBytes: 32,
}

/** Limits under which the few storages of a run fall asleep between two uses. Undefined lets none sleep. */
export function drawDormancy(random: SeededRandom): DormancyLimits | undefined {
  if (random.chance(0.25)) return undefined
  const idleMs = random.pick([20, 100, 500])
  return {
    idleMs,
    crowdedIdleMs: idleMs,
    worthPackingCells: RESTLESS.worthPackingCells,
    crowdedCells: random.pick([20, 1_000]),
    backlogCells: random.pick([10, 1_000]),
    pauseFactor: random.pick([0, 20]),
    bulkCells: random.pick([1, 1, 4, 256]),
    unreportedWrites: RESTLESS.unreportedWrites,
    pageBytes: random.pick([32, 16_384]),
    stopMs: random.pick([50, RESTLESS.stopMs, RESTLESS.stopMs]),
    // With the few storages of a run, only a rule that merges late lets packs stack.
    packGrowth: random.pick([0, 0.5, RESTLESS.packGrowth]),
  }
}

/** A new server copies 48 pages in a round trip. With the smallest pages, large packs would take minutes on a far link. */
export function withCopiesInTime(options: RunOptions): RunOptions {
  const { dormancy, network } = options
  if (!dormancy || network.maxLatencyUs < FAR_LATENCY_US) return options
  return { ...options, dormancy: { ...dormancy, pageBytes: Math.max(dormancy.pageBytes, 512) } }
}

/**
 * Flips a bit in a block or page of some packs as soon as they are written, which the other copy of those cells must
 * repair. Runs that flip bits at random are spared, since both copies could be hit.
 */
export function damageSomePacks(run: Run): void {
  if (!run.options.dormancy || run.options.faults.some(({ kind }) => kind === 'flip-bit')) return
  const random = run.cluster.kernel.random.fork('damaged packs')
  run.probes.on('storagesPacked', ({ cellBytes: [from, to], file }, server) => {
    if (from === to || !random.chance(0.1)) return
    run.cluster.servers[server]!.machine.disk.get(file).flipBit(
      random.integer(from, to - 1),
      random.integer(0, 7),
    )
    run.coverage.count('dormancy', 'pack damaged')
  })
}

/** Counts what happens to stacks. A new server survives any error in its copy, so a defect there would go unnoticed. */
export function watchStacks(run: Run): void {
  run.probes.on('copyFailed', ({ error }, server) => {
    if (error instanceof SiloMeshError && !(error instanceof InvariantViolation)) return
    run.fail('N1', `a copy of packs has thrown ${error instanceof Error ? error.stack : error}`, server)
  })
  run.probes.on('packsCopied', ({ outcome, problem }, server) => {
    run.coverage.count('dormancy', `copy ${outcome}`)
    // Disks damage packs, but no server writes one that is wrong.
    if (problem?.endsWith('fails its checksum') === false)
      run.fail('N1', `sound packs are refused: ${problem}`, server)
  })
  run.probes.on('storagesPacked', ({ merged, packs }) => {
    if (packs > 1) run.coverage.count('dormancy', merged > 0 ? 'upper packs merged' : 'pack stacked')
    else if (merged > 1) run.coverage.count('dormancy', 'whole stack merged')
  })
}

/** Cuts the power of some servers while they pack at a stop, or write the snapshot that names that pack. */
export function crashSomeStops(run: Run): void {
  const random = run.cluster.kernel.random.fork('crashed stops')
  run.probes.on('packingAtStop', (_, number) => {
    const server = run.cluster.servers[number]!
    // Only a server that a fault holds down is sure to be started again.
    if (!server.heldDown || !random.chance(0.5)) return
    run.cluster.after(random.uniform() * random.pick([2, 10, 50]), () => {
      if (server.state !== 'stopping') return
      server.losePower()
      run.coverage.count('dormancy', 'crash while packing at a stop')
    })
  })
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
