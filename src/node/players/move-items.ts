import { AbortedError } from '../../base/model/errors.js'
import type { Shortfall } from '../../base/model/shortfall.js'
import type { Limit } from '../../base/util/deadline.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { scopeKey } from '../../durable/checkpoints/scope.js'
import type { Tally } from '../../items/containers/tally.js'
import type { Amount } from '../../items/storage/amounts.js'
import type { NodeCore } from '../node-core.js'
import { type LentSaves, requireLent } from './lent-saves.js'

/** The result of `Players.take()` and `Players.give()`. */
export interface PlayerMove {
  /** How many items have moved, which may be 0. */
  readonly amount: bigint
  /** Why fewer have moved than were asked for. It is undefined if the player just has no more. */
  readonly shortfall: Shortfall | undefined
}

export interface MoveRequest extends Limit {
  readonly direction: 'take' | 'give'
  readonly id: string
  readonly saves: LentSaves
  readonly storage: string
  readonly world: string | undefined
  readonly item: string
  readonly most: bigint | undefined
  readonly operator: string
}

/** Opens an offline player's save, moves items as that player would, and closes it. @throws as `Players.take` */
export async function moveItems(core: NodeCore, request: MoveRequest): Promise<PlayerMove> {
  const { direction, id, most, operator, saves, signal, storage, timeoutMs, world } = request
  await using session = await core.saves.lent.call(requireLent(saves, 'open'), { player: id }, signal)
  if (signal?.aborted) throw new AbortedError('the move was aborted')
  const containers = session.count()
  const item = textIn(containers, request.item)
  let amount = 0n
  let shortfall: Shortfall | undefined
  {
    using _ = core.recorder?.onBehalfOf(scopeKey({ player: id }), operator)
    for (const by of containers.size > 0 ? containers.keys() : [undefined]) {
      const rest: Amount = most === undefined ? Number.POSITIVE_INFINITY : most - amount
      if (rest === 0n) break
      const place = session.storage(storage, { world, by })
      const receipt =
        direction === 'take' ? place.insert(item, rest) : await place.take(item, rest, { timeoutMs })
      amount += receipt.amount
      shortfall = receipt.shortfall
      if (shortfall && shortfall.reason !== 'inventory-full') break
    }
  }
  await session.close()
  return jsonSafe({ amount, shortfall })
}

/** The key of a large item means nothing to a node unless a storage holds that item, but the inventory has its text. */
function textIn(containers: ReadonlyMap<string | undefined, Tally>, item: string): string {
  for (const { kinds } of containers.values()) {
    const kind = kinds.get(item)
    if (kind) return kind.item.text
  }
  return item
}
