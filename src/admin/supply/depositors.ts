import { idOfKey } from '../../base/model/items/item-names.js'
import { inSlices } from '../../base/util/slices.js'
import { adminAccess } from '../../node/access/admin.js'
import { ROLLBACK_BY } from '../../node/rollback/core/planner.js'
import { PlanRecords } from '../../node/rollback/plan-records.js'
import type { ServedNode } from '../served-node.js'
import { type Note, notesOnLedgers, notesOnRollbacks } from './notes.js'

const LARGEST_DEPOSITORS = 5
/** The most sums that `node.ledger.sums()` returns at once. */
const SUMS_ASKED = 100_000

export interface Depositor {
  /** Undefined for the operations that name no actor. */
  readonly by: string | undefined
  readonly net: bigint
}

/** Finds the players, or else the actors, with the largest net deposits of each of these item ids, in the ledgers of all servers. */
export async function findDepositors(
  { environment, node }: ServedNode,
  ids: readonly string[],
  range: { readonly sinceMs: number; readonly timeoutMs: number },
): Promise<{ byItem: Map<string, Depositor[]>; notes: Note[] }> {
  // A filter spares the servers most of their lines, but one of 1.0.0 would miss those under a former name.
  const only =
    ids.length === 1 && adminAccess(node).itemNames.former(ids[0]!).length === 0 ? ids[0] : undefined
  const filter = only === undefined ? {} : { item: only, loose: true }
  const ledgers = await node.ledger.sums({ ...range, ...filter, groupBy: ['player'], limit: SUMS_ASKED })
  const nets = new Map(ids.map((id) => [id, new Map<string | undefined, bigint>()]))
  const rollbacks = new Set<string>()
  await inSlices(environment, ledgers.sums, ({ by, item, net }) => {
    const ofItem = nets.get(idOfKey(item))
    if (!ofItem || net === 0n || isTransfer(by)) return
    if (by?.startsWith(ROLLBACK_BY)) rollbacks.add(by.slice(ROLLBACK_BY.length))
    else ofItem.set(by, (ofItem.get(by) ?? 0n) + net)
  })
  const byItem = new Map<string, Depositor[]>()
  for (const [id, ofItem] of nets) {
    const largest: Depositor[] = []
    await inSlices(environment, ofItem, ([by, net]) => {
      if (net > 0n) largest.splice(largest.findLastIndex((other) => other.net >= net) + 1, 0, { by, net })
      largest.splice(LARGEST_DEPOSITORS)
    })
    byItem.set(id, largest)
  }
  const reversed = [...rollbacks].map((id) => ({ id, by: new PlanRecords(node, id).plan()?.selection.by }))
  return { byItem, notes: [...notesOnLedgers(ledgers), ...notesOnRollbacks(reversed)] }
}

/** A transfer makes no items, although one side of a move can be in a ledger before the other. */
function isTransfer(by: string | undefined): boolean {
  return by === 'transfer' || by?.startsWith('transfer:') === true
}
