import { DEPARTED_NAMES } from '../../src/mesh/membership/departed-names.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { snapshotSooner } from '../../src/simulation/run/snapshot-sooner.js'
import { TestMesh, type TestNodeOptions } from '../../src/testing/test-mesh.js'
import type { Benchmark } from './benchmark.js'
import { rounded } from './report.js'
import { digestBytes, diskBytes, stateBytes } from './sizes.js'

/**
 * A member is away for the first half of each round. Nothing is dropped meanwhile, and each join loads all replicas. So one
 * absence of 2,500 lives would take hours to play.
 */
const LIVES_A_ROUND = 100
const LIVES = Math.ceil(Number(process.env.SILO_BENCH_LIVES ?? 5_000) / LIVES_A_ROUND) * LIVES_A_ROUND
const NAMES = Math.ceil(LIVES * 0.24)
/** Joins that are timed. The same number runs before, so that all code is compiled. */
const TIMED_LIVES = 40
const ITEMS = Array.from({ length: 1_000 }, (_, number) => `minecraft:item_${number}`)
const OPTIONS = { formerGraceMs: 10_000 }
/** Instead of ten minutes, in which nothing would happen. */
const GRACE_MS = 10_000
const IN_MEMORY = { ...OPTIONS, dataDir: undefined } as unknown as TestNodeOptions
const STEP_MS = 10_000
const IDLE_WITHIN_MS = 4 * 3_600_000

/**
 * Memory-only servers join, deposit and stop, while one of three members is away for half of the run. Runs in virtual time:
 * only what is left counts.
 */
export const churn: Benchmark = {
  description: `${LIVES.toLocaleString('en')} short lives of ${NAMES.toLocaleString('en')} names, next to three servers that stay`,
  defaultSeconds: 1,
  async run({ report }) {
    const original = { ...DEPARTED_NAMES }
    using _restore = { [Symbol.dispose]: () => Object.assign(DEPARTED_NAMES, original) }
    DEPARTED_NAMES.graceMs = GRACE_MS
    await using mesh = new TestMesh()
    const a = await mesh.start('a', { ...OPTIONS, found: 'without-asking' })
    for (const server of ['b', 'c']) await mesh.start(server, OPTIONS)
    for (const item of ITEMS) a.storage('vault').deposit(item, 1)
    await mesh.pass(STEP_MS)
    await joinCpuMs(mesh)
    const before = await measure(mesh, a)
    for (let life = 0; life < LIVES; life++) {
      if (life % LIVES_A_ROUND === 0) mesh.crash('c')
      if (life % LIVES_A_ROUND === LIVES_A_ROUND / 2) await mesh.start('c', OPTIONS)
      await live(mesh, `match-${Math.floor((life * NAMES) / LIVES)}`)
      if ((life + 1) % LIVES_A_ROUND > 0) continue
      report.line(`${life + 1} lives, ${replicasOf(a)} replicas`)
      await idle(mesh, a)
    }
    const after = await measure(mesh, a)
    const { kind } = await mesh.passUntil(
      a.storage('vault').withdraw(ITEMS[0]!, 1 + LIVES + 3 * TIMED_LIVES, { mode: 'backed' }),
    )
    if (kind !== 'backed' || a.storage('vault').quantity(ITEMS[0]!) !== 0n)
      throw new Error('items were lost or doubled')
    const rows = Object.entries(before).map(([what, value]) => ({ what, value, now: after[what]! }))
    report.rows(
      rows.map(({ now, value, what }) => [
        what,
        `${value} before, ${now} after (${rounded((100 * now) / value - 100, 1)} %)`,
      ]),
    )
    return Object.fromEntries(
      rows.flatMap(({ now, value, what }) => [
        [`${what}_before`, value],
        [`${what}_after`, now],
      ]),
    )
  },
}

async function live(mesh: TestMesh, serverId: string): Promise<void> {
  const node = await mesh.start(serverId, IN_MEMORY)
  await mesh.passUntil(node.ready)
  node.storage('vault').deposit(ITEMS[0]!, 1)
  await mesh.pass(500)
  await mesh.passUntil(node.stop())
  // Its process ends, and takes its memory along.
  mesh.crash(serverId)
}

/** The median of a whole life, on all servers together. */
async function joinCpuMs(mesh: TestMesh): Promise<number> {
  const times: number[] = []
  for (let life = 0; life < TIMED_LIVES; life++) {
    const start = process.cpuUsage()
    await live(mesh, 'timed')
    const { system, user } = process.cpuUsage(start)
    times.push((system + user) / 1_000)
  }
  return rounded(times.sort((left, right) => left - right)[TIMED_LIVES / 2]!, 1)
}

async function idle(mesh: TestMesh, node: MeshNode): Promise<void> {
  for (let passedMs = 0; replicasOf(node) > 3 || node.status().retiring.length > 0; passedMs += STEP_MS) {
    if (passedMs > IDLE_WITHIN_MS) throw new Error(`${replicasOf(node)} replicas are left`)
    await mesh.pass(STEP_MS)
  }
}

async function measure(mesh: TestMesh, node: MeshNode): Promise<Record<string, number>> {
  await idle(mesh, node)
  // What the journal holds of the past goes with a snapshot, and the next write begins one.
  const undo = snapshotSooner(1)
  node.storage('vault').deposit(ITEMS[1]!, 1)
  await mesh.pass(STEP_MS)
  undo()
  return {
    state_bytes: stateBytes(node),
    digest_bytes: digestBytes(node),
    snapshot_bytes: await mesh.passUntil(diskBytes(node)),
    join_cpu_ms: await joinCpuMs(mesh),
  }
}

function replicasOf(node: MeshNode): number {
  return Object.keys(node.status().partitions[0]!.versionVector).length
}
