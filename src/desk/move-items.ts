import { AbortedError, OutcomeUnknownError } from '../base/model/errors.js'
import { NOT_ACCEPTED, type Shortfall } from '../base/model/shortfall.js'
import type { Limit } from '../base/util/deadline.js'
import { jsonSafe } from '../base/util/json-safe.js'
import { scopeKey } from '../durable/checkpoints/scope.js'
import type { Tally } from '../items/containers/tally.js'
import type { Amount } from '../items/storage/amounts.js'
import type { SaveSession } from '../saves/session/save-session.js'
import type { DeskHost } from './desk-host.js'
import type { LentSaves } from './lent-saves.js'
import { inLentSession } from './lent-session.js'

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
export function moveItems(host: DeskHost, request: MoveRequest): Promise<PlayerMove> {
  return inLentSession(host, request, (session) => moveIn(session, host, request))
}

async function moveIn(session: SaveSession, host: DeskHost, request: MoveRequest): Promise<PlayerMove> {
  const { direction, id, most, operator, signal, storage, timeoutMs, world } = request
  if (signal?.aborted) throw new AbortedError('the move was aborted')
  const containers = session.count()
  const item = textIn(containers, request.item)
  let amount = 0n
  const names = direction === 'give' ? session.receiversOfGift(item) : [...containers.keys()]
  let shortfall = names.length === 0 ? NOT_ACCEPTED : undefined
  const onBehalf = host.recorder?.onBehalfOf(scopeKey({ player: id }), operator)
  try {
    for (const by of containers.size > 0 ? names : [undefined]) {
      const rest: Amount = most === undefined ? Number.POSITIVE_INFINITY : most - amount
      if (rest === 0n) break
      const place = session.storage(storage, { world, by })
      const receipt =
        direction === 'take' ? place.insert(item, rest) : await place.take(item, rest, { timeoutMs })
      amount += receipt.amount
      // If one container is full and another has no place for the item, making space would help.
      if (!(shortfall && receipt.shortfall?.unaccepted)) shortfall = receipt.shortfall
      if (shortfall && shortfall.reason !== 'inventory-full') break
    }
  } finally {
    onBehalf?.[Symbol.dispose]()
  }
  await session.close().catch((cause: unknown) => {
    if (amount === 0n) throw cause
    throw new OutcomeUnknownError(
      `${amount} of the items have moved, but the save of player ${id} is not stored (${String(cause)}). The move stays if the store still takes that save, and is undone otherwise. Look at the player before you repeat it`,
      { cause },
    )
  })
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
