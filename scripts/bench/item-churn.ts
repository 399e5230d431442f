import { setTimeout as sleep } from 'node:timers/promises'
import { CELL_FREEING } from '../../src/mesh/gc/cell-gc-driver.js'
import { inspect } from '../../src/node/inspect.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { snapshotSooner } from '../../src/simulation/run/snapshot-sooner.js'
import { CellKind } from '../../src/state/model/cell.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import type { Benchmark } from './benchmark.js'
import { rounded } from './report.js'
import { digestBytes, diskBytes, stateBytes } from './sizes.js'

const KINDS = 300_000
/** Kinds that are there at the same time. */
const KINDS_AT_ONCE = 5_000
/** So many have come and gone before the first look: from then on caches are full, and all code has run. */
const KINDS_BEFORE = 6 * KINDS_AT_ONCE
/** Virtual time between two passes of a server over its cells, and until all is freed at the latest. */
const PASS_MS = 2_000
const FREED_MS = 600_000
/** Nothing more comes and goes within this time. */
const REST_MS = 5_000
const LISTINGS = 5_000
const COLLECTIONS = 12

/** What an empty storage costs its servers. */
interface Kept {
  /** Of this process, in which all three servers run, without the simulated disks. */
  readonly memory_mb: number
  /** Of all three servers. */
  readonly disk_bytes: number
  /** What a server without data would get, and a snapshot contains. */
  readonly state_bytes: number
  readonly digest_bytes: number
  readonly list_us: number
}

/**
 * Unique items are put in on one server and taken out on another, while a third one is away for half of the run. Runs in
 * virtual time: only what is left counts.
 */
export const itemChurn: Benchmark = {
  description: `${KINDS.toLocaleString('en')} kinds of items that come and go on three servers`,
  defaultSeconds: 1,
  async run({ report }) {
    const original = { ...CELL_FREEING }
    Object.assign(CELL_FREEING, { passMs: PASS_MS })
    const mesh = new TestMesh()
    try {
      const nodes = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
      await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
      await withAbsence(mesh, nodes, 'before', KINDS_BEFORE)
      await freed(mesh, nodes)
      const before = await keptBy(mesh, nodes)
      const most = await withAbsence(mesh, nodes, 'after', KINDS)
      await freed(mesh, nodes)
      const after = await keptBy(mesh, nodes)
      report.line(`${KINDS} kinds came and went, ${KINDS_AT_ONCE} at a time; at most ${most} cells at once`)
      report.rows(
        Object.entries(before).map(([what, value]) => {
          const now = after[what as keyof Kept]
          return [what, `${value} before, ${now} after (${rounded((100 * now) / value - 100, 1)} %)`]
        }),
      )
      const figures = (kept: Kept, when: string) =>
        Object.entries(kept).map(([what, value]) => [`${what}_${when}`, value])
      return Object.fromEntries([
        ['cells_most', most],
        ...figures(before, 'before'),
        ...figures(after, 'after'),
      ])
    } finally {
      Object.assign(CELL_FREEING, original)
      await mesh[Symbol.asyncDispose]()
    }
  },
}

/** The third server is away for half of the run. Returns how many cells there were in the end of that. */
async function withAbsence(
  mesh: TestMesh,
  nodes: readonly MeshNode[],
  name: string,
  kinds: number,
): Promise<number> {
  for (const other of ['a', 'b']) mesh.cut('c', other)
  await comeAndGo(mesh, nodes, `${name}_away`, kinds / 2)
  const most = cellsOf(nodes[0]!)
  mesh.heal()
  await comeAndGo(mesh, nodes, `${name}_back`, kinds / 2)
  return most
}

async function comeAndGo(
  mesh: TestMesh,
  [a, b]: readonly MeshNode[],
  name: string,
  kinds: number,
): Promise<void> {
  const [from, to] = [a!.storage('vault'), b!.storage('vault')]
  for (let first = 0; first < kinds; first += KINDS_AT_ONCE) {
    const items = Array.from({ length: KINDS_AT_ONCE }, (_, place) => `minecraft:${name}_${first + place}`)
    for (const item of items) from.deposit(item, 1)
    await mesh.pass(500)
    const taken = items.map((item) => to.withdraw(item, 1, { mode: 'backed', timeoutMs: 60_000 }))
    await mesh.passUntil(Promise.all(taken), { timeoutMs: 120_000 })
  }
}

/** Waits until no server has a cell or a name of an item. */
async function freed(mesh: TestMesh, nodes: readonly MeshNode[]): Promise<void> {
  const isLeft = () => nodes.some((node) => cellsOf(node) > 0 || namesOf(node) > 0)
  for (let passedMs = 0; isLeft(); passedMs += PASS_MS) {
    if (passedMs >= FREED_MS) throw new Error(`${nodes.map(cellsOf)} cells are left`)
    await mesh.pass(PASS_MS)
  }
}

function cellsOf(node: MeshNode): number {
  const { table } = inspect(node).partitions.get('')!
  let cells = 0
  for (const entry of table.findNamespace(CellKind.counter, 'vault')?.entries.values() ?? [])
    cells += table.cellsOf(entry).length
  return cells
}

function namesOf(node: MeshNode): number {
  const { table } = inspect(node).partitions.get('')!
  return table.findNamespace(CellKind.counter, 'vault')?.entries.size ?? 0
}

async function keptBy(mesh: TestMesh, nodes: readonly MeshNode[]): Promise<Kept> {
  // What the journals hold of the past goes with a snapshot, and the next write begins one.
  const undo = snapshotSooner(1)
  for (const node of nodes) node.storage('vault').deposit('minecraft:dirt', 1)
  await mesh.pass(REST_MS)
  undo()
  for (const node of nodes) node.storage('vault').tryWithdraw('minecraft:dirt', 1)
  await freed(mesh, nodes)
  const [node] = nodes
  let disk = 0
  for (const each of nodes) disk += await mesh.passUntil(diskBytes(each))
  const kept = { disk_bytes: disk, state_bytes: stateBytes(node!), digest_bytes: digestBytes(node!) }
  const list = listUs(node!)
  // Compiled code that has not run lately goes after several collections.
  for (let round = 0; round < COLLECTIONS; round++) {
    globalThis.gc?.()
    await sleep(50)
  }
  const memory = process.memoryUsage().heapUsed + bufferBytes(nodes.map(coreOf))
  return { memory_mb: rounded(memory / 1e6, 1), ...kept, list_us: rounded(list, 2) }
}

/** Of the buffers that can be reached from an object. Those of the simulated disks cannot: their fields are private. */
function bufferBytes(root: object): number {
  const seen = new Set<unknown>([root])
  let bytes = 0
  // What is added to a set is visited, too.
  for (const value of seen) {
    if (value instanceof ArrayBuffer) bytes += value.byteLength
    else if (ArrayBuffer.isView(value)) seen.add(value.buffer)
    else if (typeof value === 'object' && value !== null)
      for (const each of value instanceof Map || value instanceof Set ? value.values() : Object.values(value))
        seen.add(each)
  }
  return bytes
}

/** The fastest of many: what else the machine does takes no part. */
function listUs(node: MeshNode): number {
  let least = Number.POSITIVE_INFINITY
  for (let listing = 0; listing < LISTINGS; listing++) {
    const startMs = performance.now()
    const items = [...node.storage('vault').items()].length
    least = Math.min(least, performance.now() - startMs)
    if (items > 0) throw new Error(`${items} items are listed`)
  }
  return least * 1_000
}
