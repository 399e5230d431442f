import { flagOfScope } from '../../base/model/advised-commands.js'
import { firstFew } from '../../base/util/first-few.js'
import { remember } from '../../base/util/remember.js'
import { shellWord } from '../../base/util/shell-word.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { Handover } from '../core/handover.js'
import type { SaveCorrection } from '../core/save-correction.js'
import type { SaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'

/** The most saves whose corrections wait to be stored. The oldest is forgotten first. */
const MAX_REMEMBERED = 16_384
/** More commands would not fit into a report. The log has all insertions. */
const MAX_COMMANDS = 5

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
    const { scope, text } = handover.mark.checkpoint
    const insertions = handover.corrections.filter(({ amount }) => amount < 0n)
    if (insertions.length > 0 && 'player' in scopeOfKey(scope))
      remember(this.unstored, text, insertions, MAX_REMEMBERED)
  }

  /** Many logins may get the same corrections, but only one stores them, so nobody is told to refund a payment twice. */
  stored({ checkpoint: { scope, text }, owner }: SaveMark): void {
    const insertions = this.unstored.get(text)
    if (!insertions) return
    this.unstored.delete(text)
    const commands = insertions.map((insertion) => this.refundOf(scope, insertion))
    this.parts.outdated.reportLoss(
      'doubled',
      { scope, serverId: owner, insertions },
      `server ${owner} has lost its data, so the last insertions of ${scope} stay in their storages, and the save is charged for them. ` +
        'No item is lost, but the save lacks whatever they have paid for. Unless the game has made up for that, ' +
        `refund what was a payment after the logout, with ${firstFew(commands, MAX_COMMANDS)}`,
    )
  }

  private refundOf(scope: string, { amount, item, storage, world }: SaveCorrection): string {
    const source = shellWord(storage) + (world === undefined ? '' : ` --world ${shellWord(world)}`)
    return `\`silo-mesh saves give ${shellWord(item)} ${-amount} ${flagOfScope(scope)} --from ${source}\``
  }
}
