import { DefinitionExchange } from '../../src/mesh/gossip/core/definition-exchange.js'
import { Definitions } from '../../src/state/partition/definitions.js'
import type { Mutant } from './mutant.js'

/** The journal gets the cells of a large item without its text: after a crash only a hash is left. */
const definitionLost: Mutant = {
  name: 'definition-lost',
  invariant: 'D6',
  workload: 'items',
  withinSeeds: 10,
  apply(run) {
    run.override(Definitions.prototype, 'takeFresh', (original) => {
      return function (this: Definitions) {
        original.call(this)
        return []
      }
    })
  },
}

const cellsDoNotWait: Mutant = {
  name: 'cells-do-not-wait-for-their-definition',
  invariant: 'D6',
  workload: 'items',
  withinSeeds: 5,
  apply(run) {
    run.override(DefinitionExchange.prototype, 'holds', () => () => false)
  },
}

export const definitionMutants: readonly Mutant[] = [definitionLost, cellsDoNotWait]
