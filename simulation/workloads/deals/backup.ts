import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { namespaceOf } from '../../../src/durable/checkpoints/tally-cells.js'
import { SHARED_PARTITION } from '../../../src/durable/commit/partitions.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { parseSaveMark } from '../../../src/saves/core/save-mark.js'
import { talliedChanges } from '../../../src/saves/handover/lost-logs.js'
import type { Gap } from '../../../src/saves/hold/core/verdict.js'
import { bankedOn, miscount } from '../../checkers/deals-whole.js'
import { type Counts, dealersOf } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'

const MOST_DUMP_MS = 200

/** Counts the storages and, a little later, the saves under one hold. A backup without gaps must have every item once (U11). */
export async function backUp(
  run: Run,
  node: MeshNode,
  limitMs: number,
  random: SeededRandom,
): Promise<readonly Gap[]> {
  const { meshHold, view } = coreOf(node)
  for await (const _ of meshHold.reconcile());
  // Nothing tells a server of another that has yet to reach it, and the manual says that a backup cannot name its moves.
  const knowsAll = run.members.every(
    (server) => server.node === node || view.knownServers().includes(server.name),
  )
  const id = await meshHold.begin(limitMs)
  const banked = bankedOn(node)
  await pauseOf(node, random.uniform() * MOST_DUMP_MS)
  const wrong = miscount(run, withLostMoves(run, node, banked))
  const { gaps } = await meshHold.release(id)
  if (gaps.length > 0 || !knowsAll) return gaps
  run.checked('U11')
  if (wrong) run.fail('U11', `a backup that is called consistent has ${wrong}`, undefined)
  return gaps
}

/** A backup also holds the tallies of a lost disk, by which a save is corrected at its next load. Those of a running replica do not count. */
function withLostMoves(run: Run, node: MeshNode, banked: Counts): Counts {
  const running = new Set(
    run.members.flatMap((each) => (each.node ? namespaceOf(each.node.status().replica) : [])),
  )
  const shared = coreOf(node).partition(SHARED_PARTITION)!
  const counts = { ...banked }
  for (const { mark } of dealersOf(run).rows.values())
    for (const { amount, item } of talliedChanges(shared, parseSaveMark(mark)!, (name) => !running.has(name)))
      counts[item] = (counts[item] ?? 0) + Number(amount)
  return counts
}
