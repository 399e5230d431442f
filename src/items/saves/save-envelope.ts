import { InvalidArgumentError, SaveDamagedError } from '../../base/model/errors.js'

const VERSION = 1
const WHOLE_NUMBER = /^-?\d{1,160}$/

/** Items that are still to be given to an inventory, or taken from it. */
export interface SaveDebt {
  /** The item's canonical text. */
  readonly text: string
  /** Positive: the inventory is owed so many, and had no space. Negative: it owes so many, and did not have them. */
  readonly amount: bigint
  /** The name of the container, if the save has several. */
  readonly by: string | undefined
}

/** What a session with an inventory stores as its `state`: the game's own state, and the debts. It is plain JSON. */
export interface SaveEnvelope<State> {
  /** The version of this format. */
  readonly siloMeshSave: 1
  /** What `snapshot` returned. */
  readonly state: State
  /** The debts, with their amounts as decimal strings. */
  readonly debts: readonly { readonly text: string; readonly amount: string; readonly by?: string }[]
}

export function wrapState<State>(state: State, debts: readonly SaveDebt[]): SaveEnvelope<State> {
  return {
    siloMeshSave: VERSION,
    state,
    debts: debts.map(({ amount, by, text }) => ({
      text,
      amount: String(amount),
      ...(by !== undefined && { by }),
    })),
  }
}

/**
 * Opens an envelope. Any other value is a plain state without debts.
 * @throws SaveDamagedError; InvalidArgumentError for an envelope of a later version
 */
export function unwrapState(stored: unknown, scope: string): { state: unknown; debts: SaveDebt[] } {
  if (typeof stored !== 'object' || stored === null || !('siloMeshSave' in stored))
    return { state: stored, debts: [] }
  const { debts, siloMeshSave: version, state } = stored as SaveEnvelope<unknown>
  if (version > VERSION)
    throw new InvalidArgumentError(
      `the save of ${scope} has format ${version}, which a later version of silo-mesh wrote; upgrade this server`,
    )
  if (version !== VERSION || state === undefined || !Array.isArray(debts) || !debts.every(isStoredDebt))
    throw new SaveDamagedError(
      scope,
      'its state must be { siloMeshSave: 1, state, debts }, as it was written',
    )
  return { state, debts: debts.map(({ amount, by, text }) => ({ text, amount: BigInt(amount), by })) }
}

function isStoredDebt(debt: Partial<Record<keyof SaveDebt, unknown>> | null): boolean {
  const { amount, by = '', text } = debt ?? {}
  return (
    typeof text === 'string' &&
    typeof by === 'string' &&
    typeof amount === 'string' &&
    WHOLE_NUMBER.test(amount)
  )
}
