/**
 * Corrects an *outdated* save, which a later one has replaced, by the ledger lines that it lacks (invariant U22). It only takes
 * back. Additions would grow with the traffic of a hopper loop, while the matching debts stayed on an empty chest.
 */

import type { ItemHistory } from '../../../base/model/items/item-history.js'
import { firstFew } from '../../../base/util/first-few.js'
import { grouped } from '../../../base/util/grouped.js'
import { type MarkFacts, parseMark } from '../../../durable/checkpoints/mark.js'
import { isLineOf } from '../../../durable/ledger/core/reversals.js'
import type { StoredLine } from '../../../durable/ledger/entry.js'

/** A game has to count each kind, so the deposits of further ones are left to the operator. */
export const MAX_COUNTED_KINDS = 4_096
const MAX_NAME_LENGTH = 80

export type MoveLine = StoredLine & { readonly serverId: string }

/** A line may follow or precede the time from which the ledgers were read, unless its mark or the measured clocks rule that out. */
export type ScopeLine = MoveLine & { readonly mayFollow: boolean; readonly mayPrecede: boolean }

/** A save from which on the lines of its scope are read. */
export interface SaveToRead {
  readonly checkpoint: MarkFacts
  /** A wall time of the checkpoint's server that is no later than the save. */
  readonly sinceMs: number
  /** Whether a session in another process has written it. */
  readonly isOfSession?: boolean
}

/** What the ledgers of all servers have of one scope since a time. */
export interface ScopeLines {
  /** The lines that have changed a storage, oldest first. */
  readonly lines: readonly ScopeLine[]
  /** Why lines of a server may be missing. */
  readonly doubts: readonly Doubt[]
}

export interface Doubt {
  readonly serverId: string
  readonly message: string
  /** The server has not answered, so a later reading may find its lines. */
  readonly isAway?: boolean
}

/** The lines by which operators have rolled moves back or restored storages, and why some may be missing. */
export interface Repairs {
  readonly lines: readonly MoveLine[]
  readonly doubts: readonly Doubt[]
}

/** Whether a save lacks a move, or undefined if the line does not tell. */
export type LineJudge = (line: ScopeLine) => boolean | undefined

/** What a storage has gained of one item from a save, or lost to it if negative. */
export interface StorageMove {
  readonly item: string
  readonly amount: bigint
  readonly storage: string
  readonly world: string | undefined
}

/** The same for all storages together. It names the storage of the item's latest move. */
export interface NetMove extends StorageMove {
  /** One for each storage. Their amounts add up to this one. */
  readonly shares: readonly StorageMove[]
}

export interface TakeBack {
  /** What the save has to give up. */
  readonly taken: readonly StorageMove[]
  /** What only an operator can decide: deposits that the save does not hold, and takes that it lacks. */
  readonly left: readonly StorageMove[]
}

interface SessionSave {
  readonly checkpoint: MarkFacts
  readonly owner: string
  readonly position: number
  readonly line: string
  readonly number: number
}

/**
 * Gives each undo the marks and the place of its original. Loading a save drops the later marks before it undoes their moves, so
 * the undo's own line names the session of the loaded save.
 */
export function placeUndos(lines: readonly ScopeLine[]): ScopeLine[] {
  const idOf = ({ place, serverId }: MoveLine) => `${serverId} ${place!.line} ${place!.operation}`
  const moves = grouped(
    lines.filter(({ place, undoes }) => place && !undoes),
    idOf,
  )
  return lines.map((line) => {
    const { place, undoes } = line
    // A restart can give the number of an operation that was undone to another one.
    const original = undoes && place && moves.get(idOf(line))?.find((move) => isLineOf(move, undoes.timeMs))
    return original
      ? { ...line, marks: original.marks!, place: original.place, mayPrecede: original.mayPrecede }
      : line
  })
}

/**
 * A session begins level with all earlier ones. One with the same number has begun from the same save, so its moves are lacked too,
 * unless the save's own server has reconciled them before it began the save's session.
 * No save knows of an undo in its own session, not even a late one that contains the original.
 */
export function judgeBySession({ checkpoint, line, number, owner, position }: SessionSave): LineJudge {
  return ({ marks, mayFollow, place, serverId, undoes }) => {
    if (place?.line !== line) return undefined
    if (marks?.[0] === checkpoint.text) return undoes !== undefined || place.operation >= position
    if (place.session < number) return false
    const isEarlier =
      serverId === owner &&
      place.operation < position &&
      parseMark(marks![0])!.facts.madeMs < checkpoint.madeMs
    if (!isEarlier) return true
    // A later replica of that name counts its operations and its running time anew.
    return mayFollow ? undefined : false
  }
}

/** The marks of one server follow each other in time. A move of several scopes does not say which save held its items. */
export function judgeByCheckpoint({ madeMs, scope }: MarkFacts): LineJudge {
  return ({ marks, scopes }) => {
    const followed = marks?.map(parseMark).find((mark) => mark?.facts.scope === scope)
    if (!followed) return undefined
    if (followed.facts.madeMs < madeMs) return false
    return scopes?.length === 1 ? true : undefined
  }
}

/** Whether, by the lines of its own server, a save may contain moves that were undone because an earlier one was loaded after it. */
export type AbandonmentJudge = (contained: readonly MoveLine[]) => boolean

/** A session undoes the moves of earlier ones before it begins. */
export function undoneSince(openedMs: number): AbandonmentJudge {
  return (contained) => contained.some(({ timeMs, undoes }) => undoes && Math.floor(timeMs) > openedMs)
}

/** A checkpoint has no wall time, so only a move after a further mark shows that it was made after an undo. */
export function endsWithUndoneMark(contained: readonly MoveLine[]): boolean {
  const undone = contained.findLastIndex(({ undoes }) => undoes)
  if (undone < 0) return false
  const loaded = contained[undone]!.marks!
  return contained.slice(undone).every(({ marks }) => marks!.some((mark) => loaded.includes(mark)))
}

/** A repair does not say whose moves it has reversed, so any in a storage of the lacked lines may have reversed those. */
export function doubtsOfRepairs(lacked: readonly MoveLine[], repairs: readonly MoveLine[]): Doubt[] {
  const places = new Set(lacked.map(placeOf))
  return repairs
    .filter((line) => places.has(placeOf(line)))
    .map(({ by, serverId, storage }) => ({
      serverId,
      message: `${by} has changed storage ${storage}, and does not say whose moves it has reversed`,
    }))
}

/** Sums over all storages and containers, since the items may have gone from one to another. */
export function netMoves(lines: readonly MoveLine[], history: Pick<ItemHistory, 'present'>): NetMove[] {
  const moves = lines.map(({ amount, item, storage, timeMs, type, world }) => ({
    item: history.present(item, timeMs),
    amount: type === 'deposit' ? amount : -amount,
    storage,
    world,
  }))
  return [...grouped(moves, ({ item }) => item).values()]
    .map((ofItem) => ({ ...sumOf(ofItem), shares: [...grouped(ofItem, placeOf).values()].map(sumOf) }))
    .filter(({ amount }) => amount !== 0n)
}

function sumOf(moves: readonly StorageMove[]): StorageMove {
  return { ...moves.at(-1)!, amount: moves.reduce((sum, { amount }) => sum + amount, 0n) }
}

function placeOf({ storage, world = '' }: Pick<MoveLine, 'storage' | 'world'>): string {
  return `${world}\n${storage}`
}

/** The items that a game has to count in its save. */
export function itemsToCount(moves: readonly NetMove[]): string[] {
  return moves.flatMap(({ amount, item }) => (amount > 0n ? [item] : [])).slice(0, MAX_COUNTED_KINDS)
}

export function takeBack(moves: readonly NetMove[], held: ReadonlyMap<string, bigint>): TakeBack {
  const [taken, left]: [StorageMove[], StorageMove[]] = [[], []]
  for (const { shares, ...move } of moves) {
    const most = held.get(move.item) ?? 0n
    const amount = move.amount < most ? move.amount : most
    const rest = amount > 0n ? move.amount - amount : move.amount
    if (amount > 0n) taken.push({ ...move, amount })
    for (const part of spread(rest, shares)) left.push(part)
  }
  return { taken, left }
}

/** No storage is given back more than it has lost, or asked for more than it has gained. The largest come first, which needs the fewest commands. */
function spread(amount: bigint, shares: readonly StorageMove[]): StorageMove[] {
  const sign = amount < 0n ? -1n : 1n
  const parts: StorageMove[] = []
  let rest = sign * amount
  for (const share of shares.toSorted((one, other) => Number(sign * (other.amount - one.amount)))) {
    if (rest === 0n) break
    const size = sign * share.amount < rest ? sign * share.amount : rest
    parts.push({ ...share, amount: sign * size })
    rest -= size
  }
  return parts
}

/** Continues a sentence about the outdated save. */
export function describeTakeBack({ left, taken }: TakeBack): string {
  const [doubled, missing] = [listOf(left, 1n), listOf(left, -1n)]
  return [
    taken.length > 0
      ? `has given up ${listOf(taken, 1n)}, which the storages have got since`
      : 'was loaded unchanged',
    doubled && `it does not hold ${doubled} that it has deposited since, which may exist twice`,
    missing && `it lacks ${missing} that it has taken since, which may be lost`,
  ]
    .filter(Boolean)
    .join('; ')
}

/** Says why the save cannot be corrected, and what the lines that were found have to tell. */
export function describeDoubts(doubts: readonly Doubt[], moves: readonly NetMove[]): string {
  const doubled = listOf(moves, 1n)
  const found =
    doubled && `. By the other lines it has deposited ${doubled} since, which exist twice if it holds them`
  return `ledger lines are missing to correct it: ${listDoubts(doubts)}${found}`
}

export function listDoubts(doubts: readonly Doubt[]): string {
  return firstFew([...new Set(doubts.map(({ message }) => message))], 3)
}

function listOf(moves: readonly StorageMove[], sign: bigint): string {
  const sums = [...grouped(moves, ({ item }) => item).values()].map(sumOf)
  const listed = sums.filter(({ amount }) => sign * amount > 0n)
  return firstFew(listed.map(({ amount, item }) => `${sign * amount} ${item.slice(0, MAX_NAME_LENGTH)}`))
}
