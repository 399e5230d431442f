/**
 * The cells in which the gist of an undo log outlives its disk. A *tally* says what one container of a save has gained of one item
 * from one storage, since each mark that may be the stored one. It is written in the batch of the move, so whoever holds a move holds its
 * tally too. Each replica has a namespace of its own, which stays the same when an heir copies the cells.
 *
 *     tally, in the partition of the move:  [expiry, by, storage, item, tag, operation, gain, tag, operation, gain, …]
 *     header, in the shared partition:      [expiry, server, world, world, …]
 *     either, once nothing needs it:        [expiry]
 *
 * `by` is null for none, and true if it is the key of the scope, as it usually is for a player.
 */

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
  readonly sums: readonly TalliedSum[]
}

/** Says that a replica of this server tallies all moves of its sessions, and in which worlds it has done so. */
export interface TallyHeader {
  readonly namespace: string
  readonly server: string
  readonly worlds: readonly string[]
}

/** Has 48 bits of a hash, since every tally carries it. */
export function namespaceOf({ ownReplica }: Partition): string {
  return Buffer.from(contentHash(ownReplica.replica), 'hex').toString('base64url', 0, 6)
}

/** Has 52 bits of a hash of the mark. Clocks, incarnations and saves in flight therefore need no rules. */
export function tagOf(mark: string): number {
  return Number.parseInt(contentHash(withoutAlias(mark)).slice(0, 13), 16)
}

export function tallyToValue({ by, item, storage, sums }: MoveTally, expiresAtMs: number): ObjectValue {
  const value: [number, ...ObjectValue[number][]] = [expiresAtMs, by, storage, item]
  for (const { gain, operation, tag } of sums) value.push(tag, operation, wireQuantity(zigzag(gain)))
  return value
}

export function tallyFromValue(value: ObjectValue): MoveTally | undefined {
  if (value.length < FIRST_SUM) return undefined
  const [, by, storage, item] = value as readonly [number, MoveTally['by'], string, string]
  const sums: TalliedSum[] = []
  for (let at = FIRST_SUM; at < value.length; at += 3) {
    const gain = unzigzag(readQuantity(value[at + 2], 'tally.gain'))
    sums.push({ tag: value[at] as number, operation: value[at + 1] as number, gain })
  }
  return { by, storage, item, sums }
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

/** The tallies of the wanted namespaces, with those that no longer say anything. */
export function* talliesIn(
  partition: Partition,
  isWanted: (namespace: string) => boolean,
): IterableIterator<{
  readonly entry: EntryRow
  readonly key: string
  readonly tally: MoveTally | undefined
}> {
  for (const { entries, kind, name } of partition.table.awakeNamespaces()) {
    if (kind !== CellKind.tally || !isWanted(name)) continue
    for (const [key, entry] of entries)
      if (key !== HEADER) yield { entry, key, tally: tallyAt(partition, entry) }
  }
}

/** An heir copies a tally only once its writer's last writes are fixed, so any cell of the entry will do. */
function valueAt({ own, table }: Partition, entry: EntryRow): ObjectValue | undefined {
  if (table.keyOf(entry) === HEADER) return undefined
  const [row] = table.cellsOf(entry)
  return own.pendingObject(entry) ?? (row === undefined ? undefined : table.objectValue(row))
}

function tallyAt(partition: Partition, entry: EntryRow): MoveTally | undefined {
  const value = valueAt(partition, entry)
  return value && tallyFromValue(value)
}

/** Every server asks this at each merge of a tally, so it decodes no sum. */
export function talliedItemAt(partition: Partition, entry: EntryRow): string | undefined {
  return valueAt(partition, entry)?.[FIRST_SUM - 1] as string | undefined
}
