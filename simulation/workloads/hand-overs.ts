import { HandOverFailedError } from '../../src/base/model/errors.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Run } from '../run/run.js'
import { attempt } from './attempt.js'

const handedOver = new WeakSet<MeshNode>()

/** Such a node is no keeper any more. */
export function hasHandedOver(node: MeshNode): boolean {
  return handedOver.has(node)
}

/** In a run with keepers, an operator has a few servers hand over everything, and interrupts some of them. */
export function orderHandOvers(run: Run): void {
  const { cluster, options } = run
  // After a hand-over a server is no keeper until its next start, and the upkeep needs both of its keepers.
  if (!options.keepers || ['keeper-upkeep', 'keeper-retirement'].includes(options.workload)) return
  const random = cluster.kernel.random.fork('hand-overs')
  for (let count = random.integer(0, 2); count > 0; count--) {
    const server = random.pick(run.members)
    const atMs = random.integer(0, options.safetyMs)
    const interruption = new AbortController()
    cluster.after(atMs, () =>
      attempt(run, server, 'hand-over', async (node) => {
        try {
          await node.handOver({ signal: interruption.signal })
          handedOver.add(node)
          run.coverage.count('keepers', 'hand-over completed')
        } catch (error) {
          if (!(error instanceof HandOverFailedError)) throw error
        }
      }),
    )
    if (random.chance(0.3)) cluster.after(atMs + random.integer(1, 50), () => interruption.abort())
  }
}
