import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import type { Run } from '../../run/run.js'
import { attempt } from '../attempt.js'
import { TIMEOUT_MS } from '../come-about.js'
import { beginAgain, restartWhenRetired } from '../membership.js'
import { REFUSALS } from '../operator-of-keys.js'

const RETRY_MS = 1_000
const AWAY_MS = 2_000
/** Any four seeds in a row try every fate. */
const FATES = ['is retired', 'stays', 'departs', 'stays'] as const

/** In some storms the last server departs, or loses its power and is retired. It then comes back as a new server. */
export function planRetirement(run: Run, random: SeededRandom): void {
  const { cluster, members, options } = run
  const server = members.at(-1)!
  const untilUs = run.nowUs + options.safetyMs * 1_000
  const fate = FATES[options.seed % FATES.length]
  if (fate === 'stays') return
  run.onRunning((started, node) => restartWhenRetired(run, started, node))
  cluster.after(random.integer(3_000, options.safetyMs / 2), () => {
    if (fate === 'departs') return depart(run, server)
    server.heldDown = true
    server.losePower()
    retire(run, server, untilUs)
  })
}

function depart(run: Run, server: Server<MeshNode>): void {
  const leave = async (node: MeshNode) => {
    await node.stop({ depart: true })
    run.coverage.count('factory', 'departure')
    beginAgain(run, server)
    run.cluster.after(AWAY_MS, () => server.start())
  }
  attempt(run, server, 'leave', leave, REFUSALS)
}

/** Repeats the request, because a server counts as dead only after a while. */
function retire(run: Run, server: Server<MeshNode>, untilUs: number): void {
  if (!server.heldDown || run.nowUs > untilUs) return
  const ask = async (node: MeshNode) => {
    await node.members.retire([server.name], { timeoutMs: TIMEOUT_MS })
    run.coverage.count('factory', 'retirement')
    server.heldDown = false
    run.cluster.after(AWAY_MS, () => server.start())
  }
  attempt(run, run.members[0]!, 'retire', ask, REFUSALS)
  run.cluster.after(RETRY_MS, () => retire(run, server, untilUs))
}
