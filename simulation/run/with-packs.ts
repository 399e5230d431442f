import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { COPYING } from '../faults/ambushes.js'
import type { Fault } from '../faults/fault.js'
import type { RunOptions } from './options.js'
import { drawDormancy, RESTLESS } from './sleep-sooner.js'

/** In these workloads a server may lose its disk at any time, unless there is a strong group. */
const WITH_WIPES = ['mixed', 'items', 'withdrawals']

/** Maps the names of the workloads that also run with many copies of packs, followed by `+packs`, to those workloads. */
export const PACK_VARIANTS: ReadonlyMap<string, string> = new Map(
  [...WITH_WIPES, 'freeing', 'membership', 'worlds'].map((workload) => [`${workload}+packs`, workload]),
)

/** Lets servers start late or empty beside peers that have packs, and strikes either side of the copies that follow. */
export function withPacks(options: RunOptions, random: SeededRandom): RunOptions {
  const { founder, names, safetyMs, workload } = options
  const faults = [...options.faults]
  const nextId = () => Math.max(-1, ...faults.map(({ id }) => id)) + 1
  const anyServer = () => random.integer(0, names.length - 1)
  const mayWipe = WITH_WIPES.includes(workload) && founder === undefined
  for (let atMs = 2_000; atMs < safetyMs; atMs += random.integer(1_000, 4_000)) {
    if (mayWipe) faults.push({ id: nextId(), atMs, kind: 'wipe', server: anyServer(), forMs: 100 })
    // This one may be the source of that server's copy.
    if (mayWipe && random.chance(0.2))
      faults.push({
        id: nextId(),
        atMs: atMs + random.integer(100, 600),
        kind: 'wipe',
        server: anyServer(),
        forMs: 100,
      })
    if (random.chance(0.5)) continue
    const phase = random.pick(COPYING)
    faults.push({
      id: nextId(),
      atMs,
      kind: 'ambush',
      server: anyServer(),
      phase,
      side: random.pick(['here', 'opposite'] as const),
      blow: random.pick(['cut', 'power', 'slow-disk-then-power'] as const),
      afterMs: random.uniform() * random.pick(phase === 'copyBegun' ? [20, 300] : [2, 30]),
      forMs: random.pick([300, 2_000]),
    } satisfies Fault)
  }
  return {
    ...options,
    variant: 'packs',
    faults,
    freeingMs: Math.min(options.freeingMs, 300),
    dormancy: drawDormancy(random.fork('dormancy')) ?? RESTLESS,
    durability: options.durability.map((choice) => (choice === 'memory' && mayWipe ? 'group' : choice)),
    ...(workload === 'worlds' && { startSpreadMs: Math.floor(safetyMs / 2) }),
  }
}
