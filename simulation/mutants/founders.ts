import { Founding } from '../../src/consensus/group/core/founding.js'
import { EndedGroups } from '../../src/consensus/group/ended-groups.js'
import { GroupGuard, type GroupGuardOptions } from '../../src/consensus/group/group-guard.js'
import { MemberCount } from '../../src/consensus/group/member-count.js'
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

type Choosing = { readonly options: GroupGuardOptions; takePartInChoice(): boolean }

const dissentIsIgnored: Mutant = {
  name: 'a-candidate-founds-although-a-peer-nominates-another',
  invariant: 'RAFT-18',
  withinSeeds: 20,
  workload: 'self-founding',
  apply(run) {
    run.override(GroupGuard.prototype as unknown as Choosing, 'takePartInChoice', (original) => {
      return function (this: Choosing) {
        const { choice, strong } = this.options
        const current = choice.current()
        return original.call(this) || (current?.kind === 'nominated' && current.nominee === strong.replica)
      }
    })
  },
}

/** Each side of a split then chooses among the servers that it reaches. */
const silenceIsConsent: Mutant = {
  name: 'a-silent-peer-agrees-to-any-founder',
  invariant: 'RAFT-18',
  withinSeeds: 20,
  workload: 'self-founding',
  apply(run) {
    run.override(Founding.prototype, 'isDue', (original) => {
      return function (this: Founding, view) {
        const isChosen = view.isChosen || view.unheard.length > 0
        return original.call(this, {
          ...view,
          isChosen: isChosen && view.advertisements.size > 0,
          unheard: [],
        })
      }
    })
  },
}

const sizeAloneDecides: Mutant = {
  name: 'a-group-in-use-yields-to-a-larger-one',
  invariant: 'RAFT-18',
  withinSeeds: 8,
  workload: 'self-founding',
  apply(run) {
    const original = Object.getOwnPropertyDescriptor(MemberCount.prototype, 'isInUse')!
    Object.defineProperty(MemberCount.prototype, 'isInUse', { get: () => false })
    run.atCleanUp(() => Object.defineProperty(MemberCount.prototype, 'isInUse', original))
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
  dissentIsIgnored,
  silenceIsConsent,
  sizeAloneDecides,
]
