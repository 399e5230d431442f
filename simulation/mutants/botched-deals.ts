import { DealCheck } from '../../src/saves/groups/deal-check.js'
import { SessionInventory } from '../../src/saves/inventory/session-inventory.js'
import type { Mutant } from './mutant.js'

const common = { invariant: 'U18', workload: 'cheats', withinSeeds: 2 } as const

export const botchedDealMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'half-of-a-failed-deal-is-stored',
    apply: (run) => run.override(DealCheck.prototype, 'hasChangedState', () => () => false),
  },
  {
    ...common,
    name: 'a-refused-deal-ends-its-sessions',
    apply: (run) => run.override(DealCheck.prototype, 'hasChangedState', () => () => true),
  },
  {
    ...common,
    name: 'a-deal-overdraws-a-count',
    apply: (run) => run.override(DealCheck.prototype, 'requireNoOverdraft', () => () => {}),
  },
  {
    ...common,
    name: 'an-ended-session-keeps-its-live-items',
    apply: (run) => run.override(SessionInventory.prototype, 'clear', () => () => {}),
  },
]
