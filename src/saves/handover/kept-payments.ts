import { flagOfScope } from '../../base/model/advised-commands.js'
import { firstFew } from '../../base/util/first-few.js'
import { remember } from '../../base/util/remember.js'
import { shellWord } from '../../base/util/shell-word.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { Handover } from '../core/handover.js'
import type { SaveCorrection } from '../core/save-correction.js'
import type { SaveDebt } from '../core/save-envelope.js'
import type { SaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'

/** The most saves whose corrections wait to be stored. The oldest is forgotten first. */
const MAX_REMEMBERED = 16_384
/** More commands or takes would not fit into a report. The log has all of them. */
const MAX_LISTED = 5

/**
 * Tells the operator of a player's insertions that a lost disk has kept from being undone. Each may have paid for something in the state, which
 * the stored save lacks, and only the game knows that. Takes and the machines of chunks pay for nothing, and are not reported.
 */
export class KeptPayments {
  /** By the checkpoint of a mark, until a stored save has its corrections. */
  private readonly unstored = new Map<string, readonly SaveCorrection[]>()

  constructor(private readonly parts: Pick<SaveParts, 'outdated'>) {}

  note(handover: Handover): void {
    if (handover.state !== 'reconciled' || !handover.isTallied) return
    const { corrections, mark } = handover
    const { scope, text } = mark.checkpoint
    if (corrections.some(({ amount }) => amount < 0n) && 'player' in scopeOfKey(scope))
      remember(this.unstored, text, corrections, MAX_REMEMBERED)
  }

  /**
   * Many logins may get the same corrections, but only one stores them, so nobody is told to refund a payment twice.
   * @param debts What the inventory could not pay, and `undoByTake` gets from the storages. A game in another process is charged in full.
   */
  stored({ checkpoint: { scope, text }, owner }: SaveMark, debts: readonly SaveDebt[] = []): void {
    const corrections = this.unstored.get(text)
    if (!corrections) return
    this.unstored.delete(text)
    const insertions = paidInsertions(corrections, debts)
    if (insertions.length === 0) return
    const takes = corrections.filter((each) => each.amount > 0n && sharesStorage(each, insertions))
    const refunds = insertions.map((each) => refundOf(scope, each))
    const sentences = [
      `server ${owner} has lost its data, so the last insertions of ${scope} stay in their storages, and the save is charged for them`,
      'No item is lost, but the save lacks whatever else they have paid for',
    ]
    // The tallies do not say whether a take and an insertion were one trade.
    if (takes.length > 0)
      sentences.push(
        `The save has got ${listed(takes.map(describe))}, so refund nothing that was traded for that`,
      )
    sentences.push(
      `Unless the game has made up for it, refund what was a payment after the logout, with ${listed(refunds)}`,
    )
    const fields = { scope, serverId: owner, insertions, takes, refunds }
    this.parts.outdated.reportLoss('doubled', fields, sentences.join('. '))
  }
}

/**
 * The part of each insertion that the inventory has paid. A refund of the rest would take the items of other players. The takes of
 * `undoByTake` begin together, so a debt counts in full against each storage, and the inventory gets back what they take beyond it.
 */
function paidInsertions(
  corrections: readonly SaveCorrection[],
  debts: readonly SaveDebt[],
): SaveCorrection[] {
  return corrections.flatMap((correction) => {
    const { amount, by, text } = correction
    const debt = debts.find((each) => each.amount < 0n && each.text === text && (each.by ?? by) === by)
    const unpaid = debt?.amount ?? 0n
    return amount < unpaid ? [{ ...correction, amount: amount - unpaid }] : []
  })
}

function sharesStorage({ storage, world }: SaveCorrection, others: readonly SaveCorrection[]): boolean {
  return others.some((each) => each.storage === storage && each.world === world)
}

function refundOf(scope: string, { amount, item, storage, world }: SaveCorrection): string {
  const source = shellWord(storage) + (world === undefined ? '' : ` --world ${shellWord(world)}`)
  return `\`silo-mesh saves give ${shellWord(item)} ${-amount} ${flagOfScope(scope)} --from ${source}\``
}

function describe({ amount, item, storage }: SaveCorrection): string {
  return `${amount} ${item} from ${storage}`
}

function listed(entries: readonly string[]): string {
  return firstFew(entries, MAX_LISTED) + (entries.length > MAX_LISTED ? ', which the log has' : '')
}
