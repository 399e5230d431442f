import { jsonSafe } from '../../base/util/json-safe.js'
import {
  isUndone,
  type ScopedChange,
  type ScopedOperation,
} from '../../durable/checkpoints/scoped-operation.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { SaveCorrection } from '../core/save-correction.js'
import type { SaveParts } from '../save-parts.js'
import { MAX_PAGE_CORRECTIONS } from './handover-messages.js'

/** A page of corrections ends once its item texts have this many characters. */
const PAGE_CHARACTERS = 32_768

/** A correction under the item key that the log has, without the item's text. */
export type NetChange = Omit<SaveCorrection, 'text'>

/**
 * Sums what remains of operations into one net change for each caller, storage and item. A compensated withdrawal and
 * the entry of its compensation cancel out. Additions come first, so that a later removal finds their items. The order
 * depends only on the log, which lets an owner send the list in pages even across a restart.
 */
export function netChanges(operations: readonly ScopedOperation[]): NetChange[] {
  return sumChanges(
    operations.filter((operation) => !isUndone(operation)),
    // Only a single deposit is ever undone in part, so `undone` is 0 for anything else.
    ({ deposited, withdrawn }, { undone }) => BigInt(withdrawn) - BigInt(deposited) + BigInt(undone),
  )
}

/** Sums what has been undone of operations, as the player sees it: an undone insertion is an addition. */
export function undoneChanges(operations: readonly ScopedOperation[]): NetChange[] {
  return sumChanges(operations, ({ deposited, withdrawn }, operation) =>
    isUndone(operation) ? BigInt(deposited) - BigInt(withdrawn) : BigInt(operation.undone),
  )
}

/** Sums the tallies of a lost server, in an order that is the same on every server. */
export function netTallies(tallies: readonly NetChange[]): NetChange[] {
  const sums = new Map<string, NetChange>()
  for (const tally of tallies) {
    const key = `${tally.by ?? ''}\n${tally.world ?? ''}\n${tally.storage}\n${tally.item}`
    sums.set(key, { ...tally, amount: tally.amount + (sums.get(key)?.amount ?? 0n) })
  }
  return additionsFirst([...sums.keys()].sort().map((key) => sums.get(key)!))
}

/** Describes as many of the first changes as fit into an answer. */
export function pageOf(
  parts: Pick<SaveParts, 'describeItem'>,
  changes: readonly NetChange[],
): SaveCorrection[] {
  const corrections: SaveCorrection[] = []
  let characters = 0
  for (const change of changes.slice(0, MAX_PAGE_CORRECTIONS)) {
    const correction = describeChange(parts, change)
    corrections.push(correction)
    characters += correction.text.length
    if (characters >= PAGE_CHARACTERS) break
  }
  return corrections
}

/** A change from another server has its text already, which this one may lack if it does not host the world. */
export function describeChange(
  { describeItem }: Pick<SaveParts, 'describeItem'>,
  change: NetChange,
): SaveCorrection {
  return 'text' in change ? (change as SaveCorrection) : jsonSafe({ ...change, ...describeItem(change.item) })
}

function sumChanges(
  operations: readonly ScopedOperation[],
  amountOf: (change: ScopedChange, operation: ScopedOperation) => bigint,
): NetChange[] {
  const sums = new Map<string, { -readonly [Name in keyof NetChange]: NetChange[Name] }>()
  for (const operation of operations) {
    const { by, changes, partition } = operation
    for (const change of changes) {
      const { item, storage } = change
      const key = `${by ?? ''}\n${partition}\n${storage}\n${item}`
      const sum = sums.get(key) ?? { amount: 0n, item, by, storage, world: worldOfPartition(partition) }
      sum.amount += amountOf(change, operation)
      sums.set(key, sum)
    }
  }
  return additionsFirst([...sums.values()])
}

function additionsFirst(all: readonly NetChange[]): NetChange[] {
  return [...all.filter(({ amount }) => amount > 0n), ...all.filter(({ amount }) => amount < 0n)]
}
