import { Founding } from '../../src/consensus/group/core/founding.js'
import { Keepers } from '../../src/items/keepers/keepers.js'
import { PeerProcesses } from '../../src/mesh/link/peer-processes.js'
import { Presence } from '../../src/mesh/membership/presence.js'
import { Replacements } from '../../src/mesh/membership/replacements.js'
import { ageingMutants } from './ageing.js'
import { backupMutants } from './backups.js'
import { dealMutants } from './deals.js'
import type { Mutant } from './mutant.js'
import { saveMutants } from './saves.js'
import { transferMutants } from './transfers.js'

interface Judging {
  obstacleTo(server: string): string | undefined
}

const common = { workload: 'everything', withinSeeds: 12 } as const

/** A defect that another workload aims at, and that this one must notice too. */
function amidEverything(name: string, invariant: string, ...alsoInvariants: string[]): Mutant {
  const others = [...ageingMutants, ...backupMutants, ...dealMutants, ...saveMutants, ...transferMutants]
  const { apply } = others.find((mutant) => mutant.name === name)!
  return { ...common, name: `${name}-amid-everything`, invariant, alsoInvariants, apply }
}

export const everythingMutants: readonly Mutant[] = [
  amidEverything('an-unclean-save-is-loaded-without-asking-its-server', 'U2', 'U11', 'U13'),
  amidEverything('a-hold-overlooks-unsaved-moves', 'U11'),
  amidEverything('a-hopper-banks-what-an-unstored-deal-has-brought', 'U13'),
  amidEverything('a-transfer-sleeps-through-changes', 'T3'),
  amidEverything('a-retirement-waits-for-a-stopped-member', 'F9'),
  {
    ...common,
    name: 'a-stop-hands-nothing-over',
    invariant: 'P8',
    apply: (run) => run.override(Keepers.prototype, 'handOverAtStop', () => async () => undefined),
  },
  {
    ...common,
    name: 'a-server-without-a-kind-does-not-vote',
    invariant: 'RAFT-18',
    apply: (run) =>
      run.override(
        Presence.prototype as unknown as { areAllEqual(): boolean },
        'areAllEqual',
        () => () => false,
      ),
  },
  {
    ...common,
    name: 'a-server-that-returns-empty-waits-for-an-operator',
    invariant: 'F16',
    apply: (run) => run.override(PeerProcesses.prototype, 'witnessedEnd', () => () => undefined),
  },
  {
    ...common,
    name: 'a-silent-server-is-replaced',
    invariant: 'F16',
    apply: (run) =>
      run.override(Replacements.prototype as unknown as Judging, 'obstacleTo', (obstacleTo) => {
        return function (this: Judging, server) {
          const obstacle = obstacleTo.call(this, server)
          return obstacle?.includes('may have played on') ? undefined : obstacle
        }
      }),
  },
  {
    ...common,
    name: 'nobody-founds-the-group',
    invariant: 'RAFT-18',
    apply: (run) => run.override(Founding.prototype, 'isDue', () => () => false),
  },
]
