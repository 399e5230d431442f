import { ContainerStock } from '../../src/items/containers/container-rules.js'
import { GuardedContainer } from '../../src/items/containers/guarded-container.js'
import { HeldLines } from '../../src/items/storage/held-lines.js'
import { Containers } from '../../src/node/api/containers.js'
import type { Mutant } from './mutant.js'

const common = { invariant: 'T4', withinSeeds: 60, workload: 'containers' }

export const containerMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-container-ignores-its-stock-level',
    invariant: 'T6',
    apply(run) {
      run.override(ContainerStock.prototype, 'movable', () => () => Number.POSITIVE_INFINITY)
    },
  },
  {
    ...common,
    name: 'a-container-moves-items-outside-its-save',
    apply(run) {
      run.override(Containers.prototype, 'attach', (original) => {
        return function (container, options) {
          return original.call(this, container, { ...options, scope: null })
        }
      })
    },
  },
  {
    ...common,
    name: 'a-callback-that-throws-is-taken-to-have-moved-nothing',
    apply(run) {
      run.override(GuardedContainer.prototype, 'attempt', (original) => {
        return function (...move) {
          const moved = original.apply(this, move)
          return moved.error === undefined ? moved : { ...moved, amount: 0 }
        }
      })
    },
  },
  {
    ...common,
    name: 'a-sum-includes-moves-that-its-save-lacks',
    invariant: 'G7',
    replaceOptions: () => ({ withoutBatching: [] }),
    apply(run) {
      run.override(HeldLines.prototype, 'sumBelow', (original) => {
        return function (scope) {
          original.call(this, scope, Number.POSITIVE_INFINITY)
        }
      })
    },
  },
]
