import { Founding } from '../../src/consensus/group/core/founding.js'
import { EndedGroups } from '../../src/consensus/group/ended-groups.js'
import { GroupGuard } from '../../src/consensus/group/group-guard.js'
import { MembershipManager } from '../../src/consensus/group/membership-manager.js'
import type { Mutant } from './mutant.js'

const workload = 'founders'

/** What the guard does in private. */
type Guard = {
  compare(): void
  readonly others: readonly { readonly groupId: string }[]
  endFor(id: string): void
}

const founderDoesNotAsk: Mutant = {
  name: 'a-founder-does-not-ask',
  invariant: 'RAFT-18',
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(Founding.prototype, 'isDue', () => () => true)
  },
}

const neitherGroupEnds: Mutant = {
  name: 'two-groups-go-on-side-by-side',
  invariant: 'RAFT-18',
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(GroupGuard.prototype as unknown as Guard, 'compare', () => () => undefined)
  },
}

const bothGroupsEnd: Mutant = {
  name: 'of-two-groups-both-end',
  invariant: 'RAFT-18',
  alsoInvariants: ['C3', 'RAFT-19'],
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(GroupGuard.prototype as unknown as Guard, 'compare', () => {
      return function (this: Guard) {
        const [other] = this.others
        if (other) this.endFor(other.groupId)
      }
    })
  },
}

const entriesAreDropped: Mutant = {
  name: 'the-entries-of-an-ended-group-are-dropped',
  invariant: 'RAFT-19',
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(EndedGroups.prototype, 'add', () => {
      return async (group, entries) => ({ ...group, entries: entries.length, file: undefined })
    })
  },
}

const forgetfulVoter: Mutant = {
  name: 'a-founder-without-a-disk-keeps-its-vote',
  invariant: 'RAFT-20',
  alsoInvariants: ['C3'],
  withinSeeds: 30,
  workload,
  apply(run) {
    run.override(MembershipManager.prototype, 'heir', () => () => undefined)
    run.override(MembershipManager.prototype, 'next', promoteInstead)
  },
}

/** The successor is promoted, and the founder demoted later: in between, the group is lost with either of them. */
const twoSteps: Mutant = {
  name: 'a-founder-without-a-disk-hands-over-in-two-steps',
  invariant: 'RAFT-18',
  alsoInvariants: ['C3'],
  withinSeeds: 60,
  workload,
  apply(run) {
    run.override(MembershipManager.prototype, 'next', promoteInstead)
  },
}

type Next = MembershipManager['next']

function promoteInstead(original: Next): Next {
  return function (this: MembershipManager, ...given) {
    const change = original.apply(this, given)
    return change?.kind === 'take-over' ? { ...change, kind: 'promote' } : change
  }
}

const demotesTooMany: Mutant = {
  name: 'a-voter-goes-because-another-one-has-returned',
  invariant: 'RAFT-21',
  alsoInvariants: ['RAFT-18', 'C3'],
  withinSeeds: 20,
  workload,
  apply(run) {
    run.override(MembershipManager.prototype, 'next', (original) => {
      return function (this: MembershipManager, status, servers, nowMs) {
        const current = new Set(servers.map(({ replica }) => replica))
        const { voters } = status.configuration
        const other = voters.find((voter) => voter !== status.id && current.has(voter))
        if (other === undefined || voters.every((voter) => current.has(voter)))
          return original.call(this, status, servers, nowMs)
        return { kind: 'demote', node: other }
      }
    })
  },
}

export const founderMutants: readonly Mutant[] = [
  founderDoesNotAsk,
  neitherGroupEnds,
  bothGroupsEnd,
  entriesAreDropped,
  forgetfulVoter,
  twoSteps,
  demotesTooMany,
]
