/**
 * The cells in which the gist of an undo log outlives its disk. A *tally* says what one container of a save has gained of one item
 * from one storage, since each mark that may be the stored one. It is written in the batch of the move, so whoever holds a move holds its
 * tally too. Each replica has a namespace of its own, which stays the same when an heir copies the cells.
 *
 *     slot, in the partition of the move:   [expiry, tally, tally, …]
 *     each of its tallies:                  [by, storage, item, named, tag, operation, gain, tag, operation, gain, …]
 *     header, in the shared partition:      [expiry, server, world, world, …]
 *     slot or header that nothing needs:    [expiry]
 *
 * `by` is null for none, and true if it is the key of the scope, as it usually is for a player. `named` is null,
 * or `[storage, operation id]` for a move under an id, which has tallies of its own. A storage or a tag is null if the slot's
 * first tally has the same in that position.
 */

import type { WireValue } from '../../base/codec/wire-value.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { contentHash } from '../../base/util/content-hash.js'
import { readQuantity, wireQuantity } from '../../state/codec/delta-codec.js'
import { CellKind, type ObjectValue } from '../../state/model/cell.js'
import { narrowQuantity } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { withoutAlias } from './mark.js'

/** The key of a namespace's header. */
export const HEADER = ''
/** The running time for which a tally waits for its save to be loaded. */
export const TALLY_KEPT_MS = 180 * 24 * 60 * 60 * 1000
const STORAGE = 1
const ITEM = 2
const FIRST_SUM = 4

/** What has followed one mark. */
export interface TalliedSum {
  /** See `tagOf`. */
  readonly tag: number
  /** The operation's number, which a game in another process compares with the position of its save. With 0, every save of the mark lacks the gain. */
  readonly operation: number
  /** What the save lacks. It is negative for an insertion. */
  gain: Quantity
}

export interface MoveTally {
  readonly by: string | true | null
  readonly storage: string
  readonly item: string
  readonly named: readonly [storage: string, operationId: string] | null
  readonly sums: readonly TalliedSum[]
}

/** Says that a replica of this server tallies all moves of its sessions, and in which worlds it has done so. */
export interface TallyHeader {
  readonly namespace: string
  readonly server: string
  readonly worlds: readonly string[]
}

/** Has 48 bits of a hash, since every tally carries it. */
export function namespaceOf(replica: ReplicaId): string {
  return Buffer.from(contentHash(replica), 'hex').toString('base64url', 0, 6)
}

/** Has 52 bits of a hash of the mark. Clocks, incarnations and saves in flight therefore need no rules. */
export function tagOf(mark: string): number {
  return Number.parseInt(contentHash(withoutAlias(mark)).slice(0, 13), 16)
}

/** `first` is the first tally of the slot, unless this one is. */
export function tallyToWire({ by, item, named, storage, sums }: MoveTally, first?: MoveTally): WireValue {
  const fields: WireValue[] = [by, storage === first?.storage ? null : storage, item, named]
  for (const [at, { gain, operation, tag }] of sums.entries())
    fields.push(tag === first?.sums[at]?.tag ? null : tag, operation, wireQuantity(zigzag(gain)))
  return fields
}

export function talliesFromWire(all: readonly (readonly WireValue[])[]): MoveTally[] {
  return all.map((fields) => {
    const orFirst = (at: number) => fields[at] ?? all[0]![at]
    const [by, , item, named] = fields as readonly [MoveTally['by'], unknown, string, MoveTally['named']]
    const sums: TalliedSum[] = []
    for (let at = FIRST_SUM; at < fields.length; at += 3) {
      const gain = unzigzag(readQuantity(fields[at + 2], 'tally.gain'))
      sums.push({ tag: orFirst(at) as number, operation: fields[at + 1] as number, gain })
    }
    return { by, storage: orFirst(STORAGE) as string, item, named, sums }
  })
}

/** The wire has no negative quantities, so the sign goes into the lowest bit. */
function zigzag(gain: Quantity): Quantity {
  if (typeof gain === 'number' && Math.abs(gain) < 2 ** 52) return gain < 0 ? -2 * gain - 1 : 2 * gain
  return narrowQuantity(gain < 0 ? -2n * BigInt(gain) - 1n : 2n * BigInt(gain))
}

function unzigzag(coded: Quantity): Quantity {
  const whole = BigInt(coded)
  return narrowQuantity(whole % 2n === 0n ? whole / 2n : -(whole + 1n) / 2n)
}

/** The headers of all replicas. A former replica's writes may be numbered by a later one, so one namespace can have several. */
export function* headersIn(shared: Partition): IterableIterator<TallyHeader> {
  const { own, table } = shared
  for (const { entries, kind, name } of table.awakeNamespaces()) {
    const entry = kind === CellKind.tally ? entries.get(HEADER) : undefined
    if (entry === undefined) continue
    const values = [
      own.pendingObject(entry),
      ...[...table.cellsOf(entry)].map((row) => table.objectValue(row)),
    ]
    for (const [, server, ...worlds] of values.filter((value) => value !== undefined))
      if (server !== undefined)
        yield { namespace: name, server: server as string, worlds: worlds as string[] }
  }
}

/** The slots of the wanted namespaces, with those that no longer say anything. */
export function* slotsIn(
  partition: Partition,
  isWanted: (namespace: string) => boolean,
): IterableIterator<{
  readonly entry: EntryRow
  readonly namespace: string
  readonly key: string
  readonly tallies: MoveTally[]
}> {
  for (const { entries, kind, name } of partition.table.awakeNamespaces()) {
    if (kind !== CellKind.tally || !isWanted(name)) continue
    for (const [key, entry] of entries)
      if (key !== HEADER)
        yield { entry, namespace: name, key, tallies: talliesFromWire(wiredAt(partition, entry)) }
  }
}

/** Every server asks this at each merge of a slot, so it decodes no sum. */
export function talliedItemsAt(partition: Partition, entry: EntryRow): string[] {
  return wiredAt(partition, entry).map((fields) => fields[ITEM] as string)
}

/** This replica's value of a slot with the present keys of its items, or undefined if it has no value or that would not change. */
export function renamedSlot(
  { own, ownReplica, table }: Partition,
  entry: EntryRow,
  current: (item: string) => string,
): ObjectValue | undefined {
  const row = table.findCell(entry, ownReplica.index)
  const [expiry, ...rest] = own.pendingObject(entry) ?? (row < 0 ? [] : table.objectValue(row))
  const tallies = rest as (readonly WireValue[])[]
  const itemOf = (fields: readonly WireValue[]) => current(fields[ITEM] as string)
  if (tallies.every((fields) => itemOf(fields) === fields[ITEM])) return undefined
  return [expiry!, ...tallies.map((fields) => fields.with(ITEM, itemOf(fields)))] as ObjectValue
}

/** An heir copies a slot only once its writer's last writes are fixed, so any cell of the entry will do. */
function wiredAt({ own, table }: Partition, entry: EntryRow): (readonly WireValue[])[] {
  if (table.keyOf(entry) === HEADER) return []
  const [row] = table.cellsOf(entry)
  const value = own.pendingObject(entry) ?? (row === undefined ? [] : table.objectValue(row))
  return value.slice(1) as (readonly WireValue[])[]
}
