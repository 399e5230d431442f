import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { MOVING_WORLD } from '../run/for-worlds.js'
import { type Run, textOf } from '../run/run.js'
import { attempt } from './attempt.js'
import { counters } from './counters.js'
import { strong } from './strong.js'
import type { Workload } from './workload.js'

const MOVE_EVERY_MS = 1_000
const ANCHOR_EVERY_MS = 200
const TIMEOUT_MS = 4_000
/** Blocks a side: so few that anchors meet. */
const AREA = 4
/** The world stays as it was, or the server has it and its data is on the way. */
export const WORLD_REFUSALS = new Set([
  'NO_QUORUM',
  'OUTCOME_UNKNOWN',
  'OVERLOADED',
  'NOT_RUNNING',
  'NOT_LOADED',
  'CONFLICT',
  'WORLD_NOT_HOSTED',
  'READ_LEVEL_NOT_REACHED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'NOT_FOUND',
  'ABORTED',
])

/** Deposits and withdrawals as in `counters`, while servers take in a world and drop it, and anchors come and go. */
export const worlds: Workload = {
  name: 'worlds',
  finishMs: 65_000,
  begin(run) {
    counters.begin(run)
    const random = run.cluster.kernel.random.fork('workload-worlds')
    repeat(run, random.fork('moves'), MOVE_EVERY_MS, move)
    repeat(run, random.fork('anchors'), ANCHOR_EVERY_MS, changeAnchor)
  },
  /**
   * Every server of a healed mesh takes a strong write, so all are in the strong group. One of them can host the world,
   * which still has all that was put in (C1).
   */
  finish(run) {
    strong.finish?.(run)
    const server = run.cluster.servers[0]!
    run.cluster.within(server, (node) => {
      run.ask(server, 'last add', node.worlds.add(MOVING_WORLD), (error) => {
        run.checked('H2')
        if (error !== undefined) run.fail('H2', `add to a healed mesh: ${textOf(error)}`, server.number)
      })
    })
  },
}

type Act = (node: MeshNode, draw: SeededRandom) => Promise<unknown>

/** Does it again and again, on any server, while anything may fail. */
export function repeat(run: Run, random: SeededRandom, everyMs: number, act: Act): void {
  const count = Math.floor(run.options.safetyMs / everyMs)
  for (let number = 0; number < count; number++) {
    const draw = random.fork(number)
    run.cluster.after((number + draw.uniform()) * everyMs, () => {
      const server: Server<MeshNode> = draw.pick(run.cluster.servers)
      attempt(run, server, act.name, (node) => act(node, draw), WORLD_REFUSALS)
    })
  }
  run.plannedEvents += count
}

function move({ worlds: hosted }: MeshNode, draw: SeededRandom): Promise<void> {
  return moveWorld(hosted, MOVING_WORLD, draw)
}

/** Takes a world in, or drops it. */
export function moveWorld(hosted: MeshNode['worlds'], world: string, draw: SeededRandom): Promise<void> {
  const options = { timeoutMs: draw.pick([500, TIMEOUT_MS]) }
  return hosted.list().includes(world) ? hosted.drop(world, options) : hosted.add(world, options)
}

async function changeAnchor({ anchors }: MeshNode, draw: SeededRandom): Promise<void> {
  const [x, y, z] = [0, 0, 0].map(() => draw.integer(0, AREA - 1)) as [number, number, number]
  const place = { world: draw.pick([MOVING_WORLD, 'overworld']), position: { x, y, z } }
  const { entries } = await anchors.list()
  const options = { timeoutMs: TIMEOUT_MS }
  const some = entries.length > 0 ? draw.pick(entries) : undefined
  const act = draw.integer(0, 3)
  if (some === undefined || act > 1) await anchors.create({ ...place, storage: 'vault' }, options)
  else if (act === 1) await anchors.update(some.id, place, options)
  else await anchors.delete(some.id, options)
}
