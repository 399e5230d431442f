import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { textOf } from '../run/run.js'
import { hasCode } from './counters.js'
import { Hunt } from './hunt.js'
import { REFUSALS } from './operator-of-keys.js'

export const TIMEOUT_MS = 3_000
const RETRY_MS = 1_000

/** A hunt in which an operator retires servers. */
export abstract class RetiringHunt extends Hunt {
  /** Repeats the request, because a server counts as dead only after a while. The round ends when the tries run out. */
  protected askToRetire(
    at: Server<MeshNode>,
    ask: (node: MeshNode) => Promise<unknown>,
    then: (node: MeshNode) => void,
    tries = Number.POSITIVE_INFINITY,
  ): void {
    const { run } = this
    const again = () => this.after(RETRY_MS, () => this.askToRetire(at, ask, then, tries - 1))
    if (tries === 0) this.endRound()
    else if (at.node === undefined) again()
    else
      run.cluster.within(at, (node) =>
        run.ask(at, 'retire', ask(node), (error) => {
          if (error === undefined) then(node)
          else if (hasCode(error, REFUSALS)) again()
          else run.fail('O2', `retire: ${textOf(error)}`, at.number)
        }),
      )
  }
}
