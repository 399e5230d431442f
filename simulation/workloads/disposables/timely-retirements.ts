import { coreOf } from '../../../src/node/internals.js'
import { RETIRE_AFTER_MS } from '../../run/for-disposables.js'
import { guestsOf } from '../../run/guests.js'
import type { Run } from '../../run/run.js'

const LOOK_MS = 100
/** Allows for the drift of clocks and for the sampling. */
const SLACK_MS = 500

/** Fails the run if a server is retired before it has been silent for its time within one leader's term. */
export function watchRetirements(run: Run, hasEnded: () => boolean): void {
  /** By the leader's term and the silent server. */
  const silentMs = new Map<string, number>()
  const due = new Set<string>()
  const look = () => {
    if (hasEnded()) return
    run.cluster.after(LOOK_MS, look)
    for (const { node, number } of run.members) {
      if (!node) continue
      const { directory, durableState, view } = coreOf(node)
      const raft = node.raft.view()
      for (const { name } of guestsOf(run)) {
        const replica = directory.get(name)?.replica
        if (replica === undefined || due.has(replica)) continue
        if (durableState.partitions.gone.has(replica))
          run.fail('F12', `${replica} is retired before one leader has missed it for its time`, number)
        if (raft?.leader !== node.identity.serverId) continue
        const key = `${raft.term} ${replica}`
        silentMs.set(key, view.isHeard(name) ? 0 : (silentMs.get(key) ?? 0) + LOOK_MS)
        if (silentMs.get(key)! >= RETIRE_AFTER_MS - SLACK_MS) due.add(replica)
      }
    }
  }
  look()
}
