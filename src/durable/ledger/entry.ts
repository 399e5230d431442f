import { InvalidArgumentError } from '../../base/model/errors.js'
import { endOfItemId } from '../../base/model/items/item-id.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { MovePlace } from './core/move-place.js'
import { isWithin, type Origin, type RunRanges } from './core/spans.js'
import type { UnsureMoves } from './core/unsure.js'

/** Longest text that says who did something. */
export const MAX_ACTOR_LENGTH = 128
/** How the actor of `restore-storage` begins. The time of the backup follows, and a loose search finds it without that. */
export const RESTORE_BY = 'restore:'
/** How the actor of a rollback begins. Its id follows, and a loose search finds it without that. */
export const ROLLBACK_BY = 'rollback:'
/** The actors by which an operator reverses the moves of others. Their lines name no scope. */
export const REPAIRS_BY = [RESTORE_BY, ROLLBACK_BY]

/** One operation on this server, or its refusal. A batch or a transfer's move is several lines. */
export interface LedgerLine {
  /** The kind of operation. A 'settlement' line records a state change of a provisional withdrawal. */
  readonly type: 'deposit' | 'withdraw' | 'settlement'
  /** When it was done, wall time of this server. */
  readonly timeMs: number
  /** Id of the storage. */
  readonly storage: string
  /** The storage's world, or undefined for a shared storage. */
  readonly world: string | undefined
  /** Canonical item key. */
  readonly item: string
  /** How many items. */
  readonly amount: bigint
  /**
   * The actor that the caller gave as `by`. For a transfer's move it is `transfer:` followed by the transfer's id.
   */
  readonly by: string | undefined
  /** Who has made this move in the save of an offline player, through `node.players` or its commands. */
  readonly operator?: string
  /** The operation id that the caller gave. */
  readonly operationId: string | undefined
  /** The withdrawal's id, on the lines of a provisional withdrawal and its settlement. */
  readonly withdrawalId: string | undefined
  /** Whether a successful withdrawal was backed or provisional. Undefined on other lines. */
  readonly kind: 'backed' | 'provisional' | undefined
  /**
   * A number shared by the lines of one batch or move, and unique within one run of the server. It is 0 for other
   * lines.
   */
  readonly group: number
  /**
   * The result of the operation:
   * - 'durable': it succeeded, and was in this server's journal when the line was written.
   * - 'confirmed', 'compensated', 'kept', 'parked': the new state of a provisional withdrawal.
   * - 'refused': nothing happened; see `code`.
   * - 'restored': a player's restore has created these items in the inventory of the player in `scopes`, or with the type 'withdraw' has
   *   removed them there. No storage has changed, and `storage` is empty.
   * - 'dealt': deals with `partners` have brought these items to the player in `scopes`, or with the type 'withdraw' have taken them
   *   away. `storage` is empty here too. Only a search with `deals` gives this outcome and the next.
   * - 'undone': no save has stored those deals. The line repeats theirs, with the time of the reconciliation.
   */
  readonly outcome:
    | 'durable'
    | 'confirmed'
    | 'compensated'
    | 'kept'
    | 'parked'
    | 'refused'
    | 'restored'
    | 'dealt'
    | 'undone'
  /** Code of the error with which it was refused. */
  readonly code: string | undefined
  /** On the lines of an undo: the actor and the time of the operation that a save has forgotten. */
  readonly undoes?: { readonly by: string | undefined; readonly timeMs: number }
  /**
   * The scopes that the operation named, such as `player:steve` or `world:overworld`. An undo has those of the operation
   * that it reverses. Lines that a version before 0.6.0 wrote have none.
   */
  readonly scopes?: readonly string[]
  /**
   * For each of those scopes that had a checkpoint on this server, the mark that the operation follows: the latest one whose
   * save does not contain the operation. Settlements have none.
   */
  readonly marks?: readonly string[]
  /** On the line of a deal, the scopes of up to 16 other players and chunks that took part. */
  readonly partners?: readonly string[]
}

/** Marks a place where ledger lines are missing. */
export interface LedgerGap {
  /** Distinguishes a gap from a line. */
  readonly type: 'gap'
  /** When it was noticed, wall time of this server. */
  readonly timeMs: number
  /** The earliest time that a missing line may have. The gap of a crash has it on a server with `batchContainers`, and so may a damage. */
  readonly sinceMs?: number
  /**
   * Why lines are missing:
   * - 'crash': the process did not stop cleanly, so its last lines may be lost.
   * - 'overload': lines arrived faster than they could be written.
   * - 'disk': the disk refused them.
   * - 'damage': part of the file is unreadable.
   * - 'journal': it is unknown whether their operations became durable.
   * - 'removed': they were older than the retention period.
   * - 'off': the server has run without a ledger, or has ended while that could not be written.
   * - 'restore': the data directory is a backup or a copy, which lacks what the server wrote later.
   */
  readonly reason: 'crash' | 'overload' | 'disk' | 'damage' | 'journal' | 'removed' | 'off' | 'restore'
  /** The number of missing lines, or undefined if it is unknown. */
  readonly missing: number | undefined
}

/** One entry of the ledger: a line, or a gap where lines are missing. */
export type LedgerEntry = LedgerLine | LedgerGap

/** One of the moves in a sum. */
export type Move = Pick<LedgerLine, 'amount' | 'timeMs'>

/** What a store knows of an entry beyond what readers are given. */
interface Stored {
  /** On a sum, its moves in the order of their times. The sum has the time of the first. See `summed-lines.ts`. */
  readonly moves?: readonly Move[] | undefined
  /** The packed data of a large item that was withdrawn or dealt. */
  readonly definition?: string | undefined
  /** Set in a keeper's copy, and for a rollback. */
  readonly origin?: Origin | undefined
  /** On the move of a session in another process, and on its undo. */
  readonly place?: MovePlace | undefined
  /** On a gap, the moves whose undos may be among its lines. That of a crash also has the moves of sessions in other processes that have no line. */
  readonly unsure?: readonly UnsureMoves[] | undefined
}

export type StoredLine = LedgerLine & Stored
export type StoredEntry = LedgerEntry & Stored

/** The entry as readers are given it. */
export function shownEntry(stored: StoredEntry): LedgerEntry {
  if ((stored.definition ?? stored.origin ?? stored.unsure ?? stored.place) === undefined) return stored
  const { definition: _, origin: __, unsure: ___, place: ____, ...entry } = stored
  return entry
}

/** What lines are summed by. 'player' is like 'by', except that a line with a player's scope counts for that player. */
export type LedgerGroup = 'by' | 'player' | 'item' | 'storage'

export const LEDGER_GROUPS: readonly LedgerGroup[] = ['by', 'player', 'item', 'storage']

/**
 * What was deposited and withdrawn in one group of lines. Refused operations do not count, and an undo or a compensation
 * is subtracted from the sum of the original actor.
 */
export interface LedgerSum {
  /** The actor. Undefined for lines without one, and unless the sums are grouped by actor. */
  readonly by: string | undefined
  /** Undefined unless the sums are grouped by storage. */
  readonly storage: string | undefined
  /** The storage's world, or undefined for a shared storage. */
  readonly world: string | undefined
  /** Canonical item key. Different items are never added up. */
  readonly item: string
  /** How many items went in. */
  readonly deposited: bigint
  /** How many items came out. */
  readonly withdrawn: bigint
  /** `deposited` minus `withdrawn`. */
  readonly net: bigint
}

/** Selects ledger entries. Gaps match any item, storage or actor, because their contents are unknown. */
export interface LedgerFilter {
  readonly item?: string | undefined
  /** The other keys that `item` has or has had by a rename, which match as it does. `withItemTest` adds them. */
  readonly itemAliases?: readonly string[] | undefined
  /** See `ItemSearch`. It takes effect through `matchesItem`, which `withItemTest` adds. */
  readonly pattern?: string | undefined
  readonly matchesItem?: (key: string, definition: string | undefined) => boolean
  readonly storage?: string | undefined
  /** Makes `storage` name just one, even in a loose search: that of this world, or with the empty text the shared one. */
  readonly world?: string | undefined
  readonly by?: string | undefined
  /** The key of a scope, which always matches exactly. */
  readonly scope?: string | undefined
  /** Wall time. */
  readonly sinceMs?: number | undefined
  /** Wall time, exclusive. */
  readonly untilMs?: number | undefined
  /** See `LedgerOptions.loose`. */
  readonly loose?: boolean | undefined
  /** See `LedgerOptions.exactBy`. */
  readonly exactBy?: boolean | undefined
  /** See `LedgerOptions.exactItem`. */
  readonly exactItem?: boolean | undefined
  /** Whether `by` also finds the undos of that actor's operations. A loose search always does. */
  readonly withUndos?: boolean | undefined
  /** Whether the lines of deals match too. */
  readonly deals?: boolean | undefined
  /** Among a keeper's copies, only the entries in these ranges. */
  readonly ranges?: RunRanges | undefined
  /** Only lines that hold the definition of a large item with one of these hashes. */
  readonly definitions?: readonly string[] | undefined
}

/** The fields of a line that a filter looks at. */
type SearchedLine = Pick<
  LedgerLine,
  'type' | 'timeMs' | 'item' | 'storage' | 'by' | 'undoes' | 'scopes' | 'partners'
> & { readonly world?: string | undefined }

/** Whether a line or a sum is of a namesake of the one storage that the filter names. */
export function isOfNamesake(
  { storage, world = '' }: { readonly storage?: string | undefined; readonly world?: string | undefined },
  filter: LedgerFilter,
): boolean {
  return filter.world !== undefined && (storage !== filter.storage || world !== filter.world)
}

/**
 * Whether a sum is of another item or actor than the one that a loose filter means exactly. A server of 1.0.0 sends such sums.
 * The sum of a player may hold the lines of any actor, so only a name that resembles the wanted one tells against it.
 */
export function isOfLookalike({ by, item }: Pick<LedgerSum, 'by' | 'item'>, filter: LedgerFilter): boolean {
  if (filter.exactItem && !isExactItem(item, filter)) return true
  if (!filter.exactBy || filter.by === undefined || by === undefined) return false
  return by !== filter.by && folded(by) === folded(filter.by)
}

/** Whether a line has the item and the actor that a loose filter means exactly. */
export function hasExactNames(line: SearchedLine, filter: LedgerFilter): boolean {
  if (filter.exactItem && !isExactItem(line.item, filter)) return false
  return !filter.exactBy || filter.by === undefined || actorsOf(line).includes(filter.by)
}

function isExactItem(key: string, { item, itemAliases }: LedgerFilter): boolean {
  return item === undefined || key === item || itemAliases?.includes(key) === true
}

/** A gap belongs to every time range in which it may hide a line. */
export function earliestMsOf(entry: SearchedLine | LedgerGap): number {
  return entry.type === 'gap' ? Math.min(entry.timeMs, entry.sinceMs ?? entry.timeMs) : entry.timeMs
}

/** A sum belongs to every time range in which it may have a move. */
export function latestMsOf({ moves, timeMs }: Pick<StoredEntry, 'moves' | 'timeMs'>): number {
  return moves?.at(-1)?.timeMs ?? timeMs
}

export function passes(entry: (SearchedLine | LedgerGap) & Stored, filter: LedgerFilter): boolean {
  const { storage, by, scope, sinceMs, untilMs, loose, withUndos } = filter
  if (sinceMs !== undefined && latestMsOf(entry) < sinceMs) return false
  if (untilMs !== undefined && earliestMsOf(entry) >= untilMs) return false
  if (filter.ranges && entry.origin && !isWithin(entry.origin, filter.ranges)) return false
  if (entry.type === 'gap') return filter.definitions === undefined
  if (isOfNamesake(entry, filter)) return false
  if (entry.partners && !wantsDeals(filter)) return false
  if (filter.definitions && !(entry.definition && filter.definitions.includes(definitionHash(entry.item)!)))
    return false
  if (filter.matchesItem?.(entry.item, entry.definition) === false) return false
  if (scope !== undefined && !entry.scopes?.includes(scope)) return false
  if (loose) return hasExactNames(entry, filter) && matchesLoosely(entry, filter)
  if (!isExactItem(entry.item, filter)) return false
  if (storage !== undefined && entry.storage !== storage) return false
  return by === undefined || entry.by === by || (withUndos === true && entry.undoes?.by === by)
}

function matchesLoosely(line: SearchedLine, filter: LedgerFilter): boolean {
  return SEARCHED_FIELDS.every((field) => {
    if (filter[field] === undefined) return true
    const terms = searchTerms(line, field)
    return namesWanted(filter, field).some((name) => terms.includes(folded(name)))
  })
}

/** The names of which a line must have one in that field. There is none if the filter leaves the field open. */
export function namesWanted(
  filter: LedgerFilter,
  field: (typeof SEARCHED_FIELDS)[number] | 'scope',
): string[] {
  const name = filter[field]
  if (name === undefined) return []
  return field === 'item' ? [name, ...(filter.itemAliases ?? [])] : [name]
}

/** The text of a large item may survive only in the line of a deal. */
function wantsDeals({ deals, definitions }: LedgerFilter): boolean {
  return deals === true || definitions !== undefined
}

export const SEARCHED_FIELDS = ['item', 'storage', 'by'] as const

/** Drops case, and the quotes that an item id has if it contains capitals. */
export function folded(name: string): string {
  return name.toLowerCase().replaceAll('"', '')
}

/**
 * The folded texts under which a loose search finds a line: an item also by its id, and an actor also without its prefix. The
 * players among its scopes count as actors, because `by` may name one of a player's bags.
 */
export function searchTerms(line: SearchedLine, field: (typeof SEARCHED_FIELDS)[number]): string[] {
  const { item, storage } = line
  if (field === 'storage') return [folded(storage)]
  if (field === 'item') return termsOf(item, item.slice(0, endOfItemId(item)))
  return actorsOf(line).flatMap(actorTerms)
}

function actorsOf({ by, scopes = [], undoes }: SearchedLine): string[] {
  return [by, undoes?.by, ...scopes.filter(isPlayer)].filter((actor) => actor !== undefined)
}

/** The player whose save holds the other side of a line, or else its actor. An undo counts for the operation that it reverses. */
export function playerOf(line: Pick<LedgerLine, 'by' | 'scopes' | 'undoes'>): string | undefined {
  const players = line.scopes?.filter(isPlayer) ?? []
  return players.length === 1 ? players[0] : (line.undoes ?? line).by
}

function isPlayer(scope: string): boolean {
  return scope.startsWith('player:')
}

export function actorTerms(by: string): string[] {
  const terms = termsOf(by, by.slice(by.indexOf(':') + 1))
  return [...terms, ...REPAIRS_BY.filter((prefix) => by.startsWith(prefix))]
}

function termsOf(whole: string, part: string): string[] {
  return part === whole ? [folded(whole)] : [folded(whole), folded(part)]
}

/** @throws InvalidArgumentError unless 1 to 128 characters of well-formed text without control characters. */
export function checkActor(by: unknown): string {
  const isText = typeof by === 'string' && by.length > 0 && by.length <= MAX_ACTOR_LENGTH
  // biome-ignore lint/suspicious/noControlCharactersInRegex: that is what is looked for
  if (isText && !/[\u0000-\u001f\u007f]|\p{Surrogate}/u.test(by)) return by
  throw new InvalidArgumentError(
    `by: 1 to ${MAX_ACTOR_LENGTH} characters of well-formed text, like "player:steve"`,
  )
}
