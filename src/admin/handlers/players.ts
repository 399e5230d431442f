import { InvalidArgumentError } from '../../base/model/errors.js'
import { labelOf } from '../../base/model/items/item-label.js'
import type { RestorePlan } from '../../desk/restore-plan.js'
import type { ItemAmount } from '../../desk/save-reader.js'
import type { Handlers } from '../handler.js'
import type { HandlerInput } from '../route.js'
import type { playerRoutes } from '../routes/players.js'
import type { ServedNode } from '../served-node.js'
import { toWire } from '../wire.js'

type Choice = HandlerInput<typeof playerRoutes.player_restore_plan>

export function playerHandlers({ node, saves }: ServedNode): Handlers<typeof playerRoutes> {
  const optionsOf = ({
    at_ms: atMs,
    pattern,
    reverse_deals: reverseDeals,
    save,
    timeout_ms: timeoutMs,
  }: Choice) => {
    if ((save === undefined) === (atMs === undefined))
      throw new InvalidArgumentError('exactly one of save and at_ms expected')
    return { to: (save ?? atMs)!, pattern, reverseDeals, saves, timeoutMs }
  }
  const move =
    (direction: 'take' | 'give') =>
    async ({
      amount,
      player,
      timeout_ms: timeoutMs,
      ...options
    }: HandlerInput<typeof playerRoutes.player_take>) => {
      const most = amount === undefined ? undefined : BigInt(amount)
      const done = await node.players[direction](player, { ...options, amount: most, saves, timeoutMs })
      const { reason, unaccepted } = done.shortfall ?? {}
      return toWire({
        amount: done.amount,
        shortfall: reason && { reason, ...(unaccepted && { unaccepted }) },
      })
    }
  return {
    player_take: move('take'),
    player_give: move('give'),
    holders: async ({ pattern, ...options }) =>
      toWire({
        ...(await node.holders(pattern, { ...options, saves })),
        hasSaves: saves.store !== undefined,
      }),
    player: async ({ player, timeout_ms: timeoutMs }) => {
      const { debts, earlier, items, ...page } = await node.players.page(player, saves, timeoutMs)
      return toWire({
        ...page,
        items: items.map(labelled),
        debts: debts.map(labelled),
        earlier: earlier.map((save) => ({ ...save, changesAfter: save.changesAfter?.map(labelled) })),
      })
    },
    player_restore_plan: async (choice) =>
      describePlan(await node.players.planRestore(choice.player, optionsOf(choice))),
    player_restore_preview: async ({
      accept_doubling: acceptDoubling,
      accept_items: acceptItems,
      ...choice
    }) =>
      describePlan(
        await node.players.planRestore(choice.player, { ...optionsOf(choice), acceptDoubling, acceptItems }),
      ),
    player_restore: async ({
      accept_doubling: acceptDoubling,
      accept_items: acceptItems,
      by,
      revision,
      ...choice
    }) => {
      const options = { ...optionsOf(choice), acceptDoubling, acceptItems, by, revision }
      const { undo = null, ...plan } = await node.players.restore(choice.player, options)
      return { ...describePlan(plan), undo }
    },
  }
}

/** The game's state stays in its process, since it may hold more than an operator should see. */
function describePlan({
  changes,
  deals,
  excess,
  kept,
  moves,
  save: { id, keptFor, reason, timeMs },
  unpaid,
  withheld,
  ...plan
}: RestorePlan) {
  return toWire({
    ...plan,
    save: { id, timeMs, reason, keptFor },
    changes: changes.map(labelled),
    withheld: withheld.map(labelled),
    excess: excess.map(labelled),
    kept: kept.map(labelled),
    moves: moves.map(labelled),
    deals: deals.map(labelled),
    unpaid: unpaid.map(labelled),
  })
}

function labelled<Amount extends ItemAmount>({ text, ...amount }: Amount) {
  return { ...amount, label: text === amount.item ? undefined : labelOf(text) }
}
