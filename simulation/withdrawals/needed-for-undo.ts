import type { NodeInspection } from '../../src/node/inspect.js'

interface Place {
  readonly partition: string
  readonly storage: string
  readonly item: string
}

/**
 * Reads the whole undo log of a server for one item, under all of its names. `least` is what undoing all of it, newest first, takes at the worst
 * moment. `most` is the sum of all deposits, beyond which the server has no reason to keep rights.
 */
export function neededForUndo(node: NodeInspection, place: Place): { least: bigint; most: bigint } {
  let [least, most, balance] = [0n, 0n, 0n]
  const names = node.namesOf(place.item)
  const operations = node.undoableOperations().sort((left, right) => right.number - left.number)
  for (const [index, operation] of operations.entries()) {
    if (operation.partition !== place.partition || operation.isCompensation) continue
    for (const { deposited, item, storage, withdrawn } of operation.changes) {
      if (storage !== place.storage || !names.includes(item)) continue
      most += BigInt(deposited)
      // A final operation stays in the log, but no reconciliation undoes it.
      if (node.isFinal(operation)) continue
      // An operation is listed once for each of its scopes.
      if (operation.undone > 0 || operation === operations[index - 1]) continue
      balance += BigInt(deposited) - BigInt(withdrawn)
      if (balance > least) least = balance
    }
  }
  return { least, most }
}
