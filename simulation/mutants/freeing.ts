import { CellZeroing } from '../../src/state/partition/cell-zeroing.js'
import type { Mutant } from './mutant.js'

type Methods = Record<string, (...args: never[]) => unknown>

export const freeingMutants: readonly Mutant[] = [
  {
    // Frees a cell as soon as the total is zero, although the entry's other cells still count items.
    name: 'freed-too-early',
    invariant: 'W13',
    alsoInvariants: ['C1', 'A1', 'S1', 'W3', 'W4', 'W9', 'W16', 'C2'],
    withinSeeds: 4,
    workload: 'freeing',
    apply: (run) => {
      run.override(
        CellZeroing.prototype,
        'isRemovable',
        () =>
          function (this: CellZeroing, row) {
            const { table } = this as unknown as {
              table: { entryOf(row: number): number; total(entry: number): number }
            }
            return table.total(table.entryOf(row)) === 0
          },
      )
    },
  },
  {
    // Each server frees only the items that were both deposited and withdrawn there.
    name: 'nothing-is-passed',
    invariant: 'M2',
    withinSeeds: 2,
    workload: 'freeing',
    apply: (run) => {
      run.override(CellZeroing.prototype as unknown as Methods, 'isDue', () => () => false)
    },
  },
]
