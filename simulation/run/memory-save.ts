import { ConflictError } from '../../src/base/model/errors.js'
import { type SaveDebt, unwrapState } from '../../src/saves/core/save-envelope.js'
import type { SaveStore, StoredSave } from '../../src/saves/save-options.js'

/** One save in a store that all servers share, which answers at once and never fails. */
export class MemorySave<State> {
  stored: StoredSave<State> | undefined

  readonly options = {
    comparesAndSwaps: true,
    read: () => this.stored,
    write: (save, { replaces }) => {
      if ((this.stored?.mark ?? null) !== replaces) throw new ConflictError('the save has been replaced')
      this.stored = save
    },
  } as const satisfies SaveStore<State>

  /** The game's own state, and what its session owes or is owed. */
  get contents(): { state: State; debts: SaveDebt[] } | undefined {
    if (!this.stored) return undefined
    const { debts, state } = unwrapState(this.stored.state, 'a simulated save')
    return { state: state as State, debts }
  }
}

export function sumOfDebts(debts: readonly SaveDebt[]): number {
  return debts.reduce((sum, { amount }) => sum + Number(amount), 0)
}
