import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Verdict } from '../../src/saves/hold/core/verdict.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { inStorages, STARTING_ITEMS, savedItems, travellersOf } from '../run/travellers.js'
import { attempt, pauseOf } from './attempt.js'
import { saves, takeOvers } from './saves.js'
import { scatter, type Workload } from './workload.js'

const BACKUPS_A_SECOND = 0.5
const LIMITS_MS = [400, 1_500, 3_000]
/** The share of backups whose command dies before its release. */
const KILLED_SHARE = 0.15
/** The longest time that the dump takes for one save. */
const MOST_READ_MS = 120
/** A hold's timer is a few milliseconds late on purpose. */
const LATE_MS = 50
/** What a healed mesh may still report: nobody lends its saves here, and a server need not host every world. */
const OF_A_HEALED_MESH = new Set(['unreconciled', 'world', 'carried', 'unsaved'])
export const BACKUP_REFUSALS = new Set([
  'NOT_RUNNING',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  'NOT_FOUND',
  'SERVER_RETIRED',
])

/** The servers that have run so far. */
const started = new WeakMap<Run, Set<Server<MeshNode>>>()

/** An operator backs up the mesh and the saves while the travellers of `saves` or `take-overs` play (U11 and U12). */
export const backups: Workload = {
  name: 'backups',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-backups')
    random.pick([saves, takeOvers]).begin(run)
    started.set(run, new Set())
    run.onRunning((server) => started.get(run)!.add(server))
    run.onRunning((server) => run.cluster.within(server, (node) => requireHoldsToEnd(run, server, node)))
    scatter(run, random, BACKUPS_A_SECOND, (_, draw) => {
      const server = draw.pick(run.cluster.servers)
      const limitMs = draw.pick(LIMITS_MS)
      attempt(run, server, 'back up', (node) => backUp(run, server, node, draw, limitMs), BACKUP_REFUSALS)
    })
  },
  finish(run) {
    saves.finish!(run)
    const random = run.cluster.kernel.random.fork('last-backup')
    const server = random.pick(run.members)
    attempt(
      run,
      server,
      'back up a healed mesh',
      async (node) => {
        await pauseOf(node, Math.max(...LIMITS_MS) + LATE_MS)
        const verdict = await backUp(run, server, node, random, 10_000, 0)
        const gap = verdict?.gaps.find(({ kind }) => !OF_A_HEALED_MESH.has(kind))
        if (gap) run.fail('U12', `a healed mesh cannot be held: ${gap.server} ${gap.detail}`, server.number)
      },
      new Set(),
    )
  },
}

/** Counts what a restore would bring back. The saves are read one by one, as those of a folder are. */
async function backUp(
  run: Run,
  server: Server<MeshNode>,
  node: MeshNode,
  random: SeededRandom,
  limitMs: number,
  killedShare = KILLED_SHARE,
): Promise<Verdict | undefined> {
  const { meshHold } = coreOf(node)
  for await (const _ of meshHold.reconcile());
  const strangers = strangersTo(run, node)
  const id = await meshHold.begin(limitMs)
  if (random.chance(killedShare)) return undefined
  const travellers = travellersOf(run)
  const meshTurn = random.integer(0, travellers.length - 1)
  let [saved, stored] = [0, 0]
  for (const [turn, traveller] of travellers.entries()) {
    if (turn === meshTurn) stored = inStorages(node)
    await pauseOf(node, random.uniform() * MOST_READ_MS)
    const { items, owed } = savedItems(traveller)
    saved += items + owed
  }
  const verdict = await meshHold.release(id)
  // Nothing tells a mesh of a server that has yet to reach it, and the manual says that a backup cannot name its moves.
  const known = coreOf(node).view.knownServers()
  const isOverlooked = (each: Server<MeshNode>) => started.get(run)!.has(each) && !known.includes(each.name)
  if (verdict.gaps.length > 0 || strangers.some(isOverlooked)) return verdict
  run.checked('U11')
  const expected = travellers.length * STARTING_ITEMS
  if (saved + stored !== expected)
    run.fail(
      'U11',
      `a backup that is called consistent has ${saved} items in saves and ${stored} in storages, but ${expected} exist`,
      server.number,
    )
  return verdict
}

/** The servers of which neither the copied server nor any that it holds has heard. */
function strangersTo(run: Run, copied: MeshNode): Server<MeshNode>[] {
  const { servers } = run.cluster
  const knownTo = (node: MeshNode) => coreOf(node).view.knownServers()
  const held = servers.flatMap(({ name, node }) => (node && knownTo(copied).includes(name) ? [node] : []))
  const known = new Set(held.flatMap(knownTo))
  return servers.filter(({ name }) => !known.has(name))
}

/** The wait runs in the server's process, so a stall delays it as it does the hold's own timer. */
function requireHoldsToEnd(run: Run, server: Server<MeshNode>, node: MeshNode): void {
  node.on('hold', async ({ limitMs, released }) => {
    const late = pauseOf(node, limitMs + LATE_MS).then(() => pauseOf(node, LATE_MS))
    const hasEnded = await Promise.race([released.then(() => true), late.then(() => false)])
    run.checked('U12')
    if (!hasEnded) run.fail('U12', `a hold has outlasted its limit of ${limitMs} ms`, server.number)
  })
}
