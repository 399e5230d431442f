import { StrongGroup } from '../../src/consensus/group/strong-group.js'
import type { Run } from '../run/run.js'
import type { Mutant } from './mutant.js'

/** No member of the run says that its disk may be an older copy. */
export function everyVoterCounts(run: Run): void {
  run.override(StrongGroup.prototype, 'start', (original) => {
    return function (this: StrongGroup, node, entry) {
      original.call(this, node, entry)
      this.confirm()
    }
  })
}

const HUNT = { workload: 'older-copy-hunt', withinSeeds: 20 }

/** A voter whose disk may be an older copy votes and acknowledges like any other. */
const nobodyConfirms: Mutant = {
  ...HUNT,
  name: 'a-voter-from-an-older-copy-counts-at-once',
  invariant: 'RAFT-11',
  alsoInvariants: ['RAFT-2', 'RAFT-5', 'RAFT-10', 'RAFT-12', 'RAFT-13', 'RAFT-14'],
  apply: everyVoterCounts,
}

export const olderCopyMutants: readonly Mutant[] = [nobodyConfirms]
