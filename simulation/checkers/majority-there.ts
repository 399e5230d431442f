import { majority } from '../../src/consensus/raft/quorum.js'
import { inspect } from '../../src/node/inspect.js'
import type { Run } from '../run/run.js'
import { strongOf } from '../strong/access.js'
import type { Checker } from './checker.js'

interface Seen {
  readonly group: string
  readonly voters: readonly string[]
  /** Voters that the leader knew to exist no more. */
  readonly gone: ReadonlySet<string>
}

/**
 * A change of the membership leaves a majority that can answer (RAFT-21). A replica whose server writes as another one
 * never answers again, however recently it did.
 */
export function majorityThere(run: Run): Checker {
  const seen = new Map<number, Seen>()
  return {
    invariants: ['RAFT-21'],
    observe() {
      if (run.options.founder === undefined) return
      for (const { node, number } of run.members) {
        const raft = node && strongOf(node).status()?.raft
        if (raft?.role !== 'leader') {
          seen.delete(number)
          continue
        }
        const { isSuperseded, strongGroup: group } = inspect(node!)
        const { voters } = raft.configuration
        const before = seen.get(number)
        if (before?.group === group && before.voters.join() !== voters.join()) {
          run.checked('RAFT-21')
          if (canDecide(before.voters, before.gone) && !canDecide(voters, before.gone))
            run.fail('RAFT-21', `${voters.join(', ')} cannot decide: ${[...before.gone].join()} gone`, number)
        }
        seen.set(number, { group, voters, gone: new Set(voters.filter((voter) => isSuperseded(voter))) })
      }
    },
  }
}

function canDecide(voters: readonly string[], gone: ReadonlySet<string>): boolean {
  return voters.filter((voter) => !gone.has(voter)).length >= majority(voters.length)
}
