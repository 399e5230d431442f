import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Gap } from '../../../src/saves/hold/core/verdict.js'
import { bankedOn, miscount } from '../../checkers/deals-whole.js'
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
  const wrong = miscount(run, banked)
  const { gaps } = await meshHold.release(id)
  if (gaps.length > 0 || !knowsAll) return gaps
  run.checked('U11')
  if (wrong) run.fail('U11', `a backup that is called consistent has ${wrong}`, undefined)
  return gaps
}
