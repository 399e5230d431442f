import { shellWord } from '../../base/util/shell-word.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { ask } from '../commands/common.js'
import { RefusedError } from '../errors.js'
import { displayOf, unitsOf } from '../item-display.js'
import { type PlayerOptions, READING_MS } from './show-player.js'

export interface MoveCommandOptions extends PlayerOptions {
  readonly world?: string
  readonly by: string
}

interface Move {
  readonly direction: 'take' | 'give'
  readonly storage: string
  readonly item: string
  /** As the operator has typed it. */
  readonly amount: string
}

export async function moveItems(
  context: CommandContext,
  move: Move,
  options: MoveCommandOptions,
): Promise<void> {
  const { direction, item, storage } = move
  const { by, player, timeoutMs, world } = options
  const display = await displayOf(context, options, [item])
  const amount = move.amount === 'all' ? undefined : unitsOf(move.amount, item, display)
  const input = { player, storage, world, item, amount, by, timeout_ms: timeoutMs }
  const done = await ask(context, options, `player_${direction}`, input, timeoutMs + READING_MS)
  const reasons: Record<string, string> = {
    'storage-lacks': `${plain(storage)} has no more of that item`,
    'storage-full': `${plain(storage)} is full`,
    'inventory-full': done.shortfall?.unaccepted ? 'no inventory accepts that item' : 'the inventory is full',
    'rights-unreachable': 'the rights to the items are out of reach; see `silo-mesh doctor`',
  }
  const why = done.shortfall
    ? (reasons[done.shortfall.reason] ?? done.shortfall.reason)
    : 'the player has no more'
  if (options.json) printJson(context.stdout, done)
  if (done.amount === '0' && amount !== '0') {
    const lacking = `${plain(player)} has no ${plain(item)}. Give the item exactly as \`silo-mesh saves show --player ${plain(shellWord(player))}\` prints it`
    throw new RefusedError(done.shortfall ? `nothing has moved (${why})` : lacking)
  }
  const what = `${display.amount(item, done.amount)} ${display.item(item)}`
  const [from, to] = direction === 'take' ? [player, storage] : [storage, player]
  if (!options.json) context.stdout.write(`moved ${what} from ${plain(from)} to ${plain(to)}\n`)
  if (amount !== undefined && done.amount !== amount)
    context.stderr.write(`warning: that is less than ${move.amount} (${why})\n`)
}
