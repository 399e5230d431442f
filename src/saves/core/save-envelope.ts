/**
 * The format in which a session stores the game's state together with its own data.
 *
 * A *mark* is a position in the undo log of the server that wrote a save, its *owner*. A *take-over* loads the save
 * while the owner is away. Later saves then *carry* the owner's mark, until the owner has undone the moves that
 * followed it.
 */

import { InvalidArgumentError, SaveDamagedError, SaveTooNewError } from '../../base/model/errors.js'
import { type Openings, parseOpenings, withClaim } from './openings.js'
import { parseSaveMark, type SaveMark } from './save-mark.js'

/** A reader drops the fields that it does not know, so a save that carries marks has a format version of its own. */
const PLAIN_VERSION = 1
const CARRYING_VERSION = 2
/** So has a save with the version of the game. A save of this format may carry marks too. */
const WITH_GAME_VERSION = 3
const DAMAGED_VERSION = 0
/** The most marks, each of another absent server, that a save carries. Beyond that it is not taken over again. */
export const MAX_CARRIED_MARKS = 16
const MAX_LOST_INSERTIONS = 1_024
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

/** The part of a debt whose items a lost server has put into a storage, from which a session takes them back. */
export interface LostInsertion {
  readonly text: string
  /** How many may still be taken. */
  amount: bigint
  readonly by: string | undefined
  readonly storage: string
  readonly world: string | undefined
}

/** What a session with an inventory stores as its `state`: the game's own state, and the debts. It is plain JSON. */
export interface SaveEnvelope<State> {
  /** The version of this format, which is 3 with a `gameVersion`, and otherwise 2 while the save carries marks. */
  readonly siloMeshSave: 1 | 2 | 3
  /** The `version` of the game that made the state, unless that is 0. */
  readonly gameVersion?: number
  /** What `snapshot` returned. */
  readonly state: State
  /** The debts, with their amounts as decimal strings. */
  readonly debts: readonly { readonly text: string; readonly amount: string; readonly by?: string }[]
  /** The storages from which debts are paid after a lost disk. Version 0.10.0 drops them, and keeps the debts. */
  readonly lostInsertions?: readonly {
    readonly text: string
    readonly amount: string
    readonly storage: string
    readonly by?: string
    readonly world?: string
  }[]
  /** Set if the session that wrote the save had `takeOverAfterMs`. */
  readonly mayBeTakenOver?: true
  /** The marks of saves that were taken over, and that their owners have yet to reconcile. */
  readonly carried?: readonly string[]
  /** In a player's save, the `identityComponent` of the session that wrote it. A restore goes by it. */
  readonly identityComponent?: string
  /**
   * In a player's save, the number of the session in `openedBy` from which on all deals went to a ledger. A save that 0.8.0
   * has written lacks it.
   */
  readonly dealsSince?: number
  /** In a player's save, the replicas that have lately opened it. It tells a restore whose ledgers it needs. */
  readonly openedBy?: string
}

/** The fields that an operator's restore of a player needs. A save that 0.6.0 has written lacks them. */
export type SupportFacts = Pick<SaveEnvelope<unknown>, 'dealsSince' | 'identityComponent' | 'openedBy'>

export interface TakeOverFacts {
  /** Whether the owner allows a take-over. Only such an owner can handle finding its mark in another server's save. */
  readonly mayBeTakenOver: boolean
  readonly carried: readonly SaveMark[]
}

export function wrapState<State>(
  state: State,
  debts: readonly SaveDebt[],
  { carried, mayBeTakenOver }: TakeOverFacts,
  forSupport: SupportFacts = {},
  gameVersion = 0,
): SaveEnvelope<State> {
  return {
    siloMeshSave: carried.length > 0 ? CARRYING_VERSION : PLAIN_VERSION,
    ...(gameVersion > 0 && { siloMeshSave: WITH_GAME_VERSION, gameVersion }),
    state,
    debts: debts.map(({ amount, by, text }) => ({
      text,
      amount: String(amount),
      ...(by !== undefined && { by }),
    })),
    ...(mayBeTakenOver && { mayBeTakenOver }),
    ...(carried.length > 0 && { carried: carried.map(({ text }) => text) }),
    ...forSupport,
  }
}

/** The field of an envelope that keeps those insertions for which a debt is still open. */
export function lostInsertionsField(
  insertions: readonly LostInsertion[],
  debts: readonly SaveDebt[],
): Pick<SaveEnvelope<unknown>, 'lostInsertions'> {
  const open = insertions.filter(
    ({ amount, text }) => amount > 0n && debts.some((debt) => debt.text === text && debt.amount < 0n),
  )
  const lostInsertions = open.slice(0, MAX_LOST_INSERTIONS).map(({ amount, by, storage, text, world }) => ({
    text,
    amount: String(amount),
    storage,
    ...(by !== undefined && { by }),
    ...(world !== undefined && { world }),
  }))
  return open.length > 0 ? { lostInsertions } : {}
}

/** Skips a damaged entry, whose debt then stays like any other. */
export function lostInsertionsOf(stored: unknown): LostInsertion[] {
  if (!isEnvelope(stored) || !Array.isArray(stored.lostInsertions)) return []
  return stored.lostInsertions
    .filter((each) => isStoredDebt(each) && typeof each.storage === 'string')
    .map(({ amount, by, storage, text, world }) => ({ text, amount: BigInt(amount), by, storage, world }))
}

/** Keeps the content of a damaged save in an envelope of the format 0, which no version loads or restores. */
export function wrapDamaged({
  bytes,
  mark,
}: {
  readonly bytes: Uint8Array
  readonly mark: string | null
}): object {
  const buffer = Buffer.from(bytes)
  const text = buffer.toString()
  const content = Buffer.from(text).equals(buffer) ? { text } : { base64: buffer.toString('base64') }
  return { siloMeshSave: DAMAGED_VERSION, state: { mark, ...content } }
}

export function isKeptAsDamaged(stored: unknown): boolean {
  return isEnvelope(stored) && Number(stored.siloMeshSave) === DAMAGED_VERSION
}

export function gameVersionOf(stored: unknown): number {
  return isEnvelope(stored) && Number.isSafeInteger(stored.gameVersion) ? stored.gameVersion! : 0
}

/** What a game says about the saves that it can read. */
export interface GameVersions {
  readonly version?: number | undefined
  readonly acceptUpToVersion?: number | undefined
}

export function latestReadable({ acceptUpToVersion = 0, version = 0 }: GameVersions): number {
  return Math.max(acceptUpToVersion, version)
}

/** @throws SaveTooNewError */
export function requireReadable(stored: unknown, scope: string, game: GameVersions): void {
  const [written, latest] = [gameVersionOf(stored), latestReadable(game)]
  if (written > latest) throw new SaveTooNewError(scope, written, latest)
}

export function openingsOf(stored: unknown): Openings | undefined {
  return isEnvelope(stored) ? parseOpenings(stored.openedBy) : undefined
}

/** As `openingsOf`, with the session that has only claimed the save, and so is not in its list. */
export function openingsOfSave({
  mark,
  state,
}: {
  readonly mark: SaveMark | undefined
  readonly state: unknown
}): Openings | undefined {
  const listed = openingsOf(state)
  return listed && mark?.isClean === false ? withClaim(listed, mark.owner) : listed
}

/** The JSON of an envelope without its `SupportFacts`, which every login changes. */
export function contentsOf(stored: unknown): string {
  const none = { dealsSince: undefined, identityComponent: undefined, openedBy: undefined }
  return JSON.stringify(isEnvelope(stored) ? { ...stored, ...none } : stored)
}

export function dealsSinceOf(stored: unknown): number | undefined {
  return isEnvelope(stored) && Number.isSafeInteger(stored.dealsSince) ? stored.dealsSince : undefined
}

export function identityComponentOf(stored: unknown): string | undefined {
  return isEnvelope(stored) && typeof stored.identityComponent === 'string'
    ? stored.identityComponent
    : undefined
}

/** Reads the take-over fields and skips damaged ones, since the owner may yet replace the save. `unwrapState` refuses them. */
export function takeOverFactsOf(stored: unknown, scope: string): TakeOverFacts {
  if (!isEnvelope(stored)) return { mayBeTakenOver: false, carried: [] }
  const marks = Array.isArray(stored.carried) ? [...new Set(stored.carried)].map(parseSaveMark) : []
  return {
    mayBeTakenOver: stored.mayBeTakenOver === true,
    carried: marks.filter((mark): mark is SaveMark => mark?.checkpoint.scope === scope && !mark.isClean),
  }
}

/**
 * Opens an envelope. Any other value is a plain state without debts.
 * @throws SaveDamagedError; InvalidArgumentError for an envelope of a later version
 */
export function unwrapState(stored: unknown, scope: string): { state: unknown; debts: SaveDebt[] } {
  if (!isEnvelope(stored)) return { state: stored, debts: [] }
  const { carried, debts, siloMeshSave: version, state } = stored
  if (version > WITH_GAME_VERSION)
    throw new InvalidArgumentError(
      `the save of ${scope} has format ${version}, which a later version of silo-mesh wrote; upgrade this server`,
    )
  const isKnown =
    version === PLAIN_VERSION ||
    version === CARRYING_VERSION ||
    (version === WITH_GAME_VERSION && gameVersionOf(stored) > 0)
  if (!isKnown || state === undefined || !Array.isArray(debts) || !debts.every(isStoredDebt))
    throw new SaveDamagedError(
      scope,
      'its state must be { siloMeshSave: 1, state, debts }, as it was written',
    )
  const carriesMarks =
    version === CARRYING_VERSION || (version === WITH_GAME_VERSION && carried !== undefined)
  if (carriesMarks && takeOverFactsOf(stored, scope).carried.length !== carried?.length)
    throw new SaveDamagedError(scope, 'the marks that it carries are missing or altered')
  return { state, debts: debts.map(({ amount, by, text }) => ({ text, amount: BigInt(amount), by })) }
}

function isEnvelope(stored: unknown): stored is SaveEnvelope<unknown> {
  return typeof stored === 'object' && stored !== null && 'siloMeshSave' in stored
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
