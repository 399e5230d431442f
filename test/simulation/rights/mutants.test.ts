import t from 'tap'
import { MUTANTS } from '../../../simulation/mutants/all.js'
import { type Override, override } from '../../../simulation/override.js'
import { EXCUSES } from '../../../simulation/rights/excuses.js'
import { explore, kindOf } from '../../../simulation/rights/explore.js'
import { play } from '../../../simulation/rights/play.js'
import type { Run } from '../../../simulation/run/run.js'
import { HeardRetirements } from '../../../src/consensus/group/core/heard-retirements.js'
import { LateLoans } from '../../../src/mesh/membership/core/late-loans.js'
import { Retiring } from '../../../src/mesh/membership/core/retiring.js'
import { FormerWritesBarrier } from '../../../src/mesh/membership/former-writes-barrier.js'
import { MemberDirectory } from '../../../src/mesh/membership/members.js'
import { MeshView } from '../../../src/mesh/membership/mesh-view.js'
import { Retirements } from '../../../src/mesh/membership/retirements.js'

const MAX_HISTORIES = 10_000

/** These mutants of the simulator use nothing of a run but `override`. */
const OF_SIMULATOR = [
  'a-fold-counts-twice',
  'a-fold-leaves-out-a-replica',
  'grants-to-folded-replicas-are-lost',
  'a-fold-asks-nobody',
  'rights-of-former-incarnations-are-not-claimed',
  'two-servers-take-one-over',
]

const DEFECTS: Record<string, (override: Override) => void> = {
  ...Object.fromEntries(
    OF_SIMULATOR.map((name) => [
      name,
      (override: Override) => MUTANTS.find((mutant) => mutant.name === name)!.apply({ override } as Run),
    ]),
  ),
  'a-claim-precedes-its-announcement': (override) =>
    override(FormerWritesBarrier.prototype, 'unaware', () => () => []),
  'a-claimant-is-passed-over': (override) =>
    override(
      Retirements.prototype as unknown as { appointsClaimant(): boolean },
      'appointsClaimant',
      () => () => false,
    ),
  'an-heir-merges-a-late-loan': (override) => override(LateLoans.prototype, 'holdsBack', () => () => false),
  'an-heir-awaits-refused-writes': (override) =>
    override(Retiring.prototype, 'finalNumber', () => () => Number.POSITIVE_INFINITY),
  'a-stranger-may-borrow': (override) => override(MeshView.prototype, 'hasWritten', () => () => true),
  'a-start-forgets-its-standing-report': (override) =>
    override(MemberDirectory.prototype, 'get', (get) => {
      return function (this: MemberDirectory, server) {
        const record = get.call(this, server)
        return record && { ...record, mayHaveReport: false }
      }
    }),
  'a-replacement-borrows-beside-an-inherited-report': (override) =>
    override(MeshView.prototype, 'mayBeOverlooked', () => () => false),
  'a-claim-precedes-the-member-list': (override) =>
    override(FormerWritesBarrier.prototype, 'areOthersHere', () => () => true),
  'a-claim-ignores-advertised-retirements': (override) =>
    override(HeardRetirements.prototype, 'areApplied', () => () => true),
}

for (const [name, apply] of Object.entries(DEFECTS))
  t.test(`the explorer catches ${name}`, async (t) => {
    const undos: (() => void)[] = []
    apply((target, method, replace) => void undos.unshift(override(target, method, replace)))
    const { findings, histories } = await explore({ seed: 1, histories: MAX_HISTORIES }).finally(() => {
      for (const undo of undos) undo()
    })
    t.equal(findings.length, 1, `${findings.map(kindOf)} in history ${histories}`)
    for (const { history } of findings) {
      const { failure } = await play(() => history, { excuses: EXCUSES })
      t.equal(failure, undefined, 'that history is right without the defect')
    }
  })
