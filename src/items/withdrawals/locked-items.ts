import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { ItemHolder, LockedItems } from '../../base/model/shortfall.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { lesser, type Quantity } from '../../state/model/rights.js'
import type { Reachable, SettlementConditions } from './core/settlement-conditions.js'

/** The game API journals its results, so their size must not grow with the mesh. */
const MAX_HOLDERS = 5

const WHEREABOUTS: Readonly<Record<ItemHolder['state'], (server: string) => string>> = {
  away: (server) => `with server ${server}, which is away`,
  slow: (server) => `with server ${server}, which has not lent the rights in time`,
  starting: (server) => `out of reach until this server, ${server}, has caught up with its peers`,
  stranded: (server) => `with server ${server}, which has yet to reclaim its former rights`,
}

/** What decides whose rights this server can use. */
export interface Reach {
  readonly self: ReplicaId
  readonly reachable: Reachable
  readonly conditions: Pick<SettlementConditions, 'isCertain' | 'isSuperseded'>
  /** A server that is still loading cannot tell who is away, since member cells arrive last. */
  readonly isLoading?: boolean
}

/** The parts of an unsaved amount that are not known to be insertions. */
export interface UnsavedCauses {
  /** This server's deposits under operation ids. */
  readonly deposits: bigint
  /** What other servers withhold, whose answers do not say why. */
  readonly unknown: bigint
}

const ALL_INSERTIONS: UnsavedCauses = { deposits: 0n, unknown: 0n }
const COMPARING = 'withheld while the servers compare operation ids'

/** Says what keeps a replica's rights from this server, or returns undefined if asking for them is enough. */
export function obstacleTo(
  replica: ReplicaId,
  { conditions, isLoading, reachable, self }: Reach,
): ItemHolder['state'] | undefined {
  if (replica !== self) {
    if (isLoading) return 'starting'
    if (serverOfReplica(replica) === serverOfReplica(self) || conditions.isSuperseded(replica))
      return 'stranded'
    if (!reachable.has(replica)) return 'away'
  }
  return conditions.isCertain() ? undefined : 'starting'
}

/**
 * Attributes `amount` items out of reach to the holders of `rights`. Provisional withdrawals can make the rights exceed the
 * quantity, so the holders that are out of reach are counted first, and the others only for what is left. The `unsaved` part
 * of the amount is no server's fault.
 */
export function lockedItems(
  amount: bigint,
  rights: ReadonlyMap<ReplicaId, Quantity>,
  reach: Reach,
  unsaved = 0n,
  causes = ALL_INSERTIONS,
): LockedItems {
  const holdings = [...rights].map(([replica, held]) => ({
    replica,
    held,
    state: obstacleTo(replica, reach) ?? 'slow',
  }))
  const byServerAndState = new Map<string, ItemHolder>()
  let left = amount - unsaved
  for (const state of ['away', 'stranded', 'starting', 'slow'] as const) {
    for (const { held, replica } of holdings.filter((holding) => holding.state === state)) {
      const part = BigInt(lesser(held, left))
      if (part <= 0n || (state === 'slow' && replica === reach.self)) continue
      left -= part
      // A server that is starting borrows nothing, so its reachable peers are not to blame.
      const serverId = serverOfReplica(state === 'starting' ? reach.self : replica)
      const key = `${serverId} ${state}`
      const before = byServerAndState.get(key)?.amount ?? 0n
      byServerAndState.set(key, jsonSafe({ serverId, amount: before + part, state }))
    }
  }
  const holders = [...byServerAndState.values()]
    .sort((one, other) => Number(other.amount - one.amount))
    .slice(0, MAX_HOLDERS)
  return jsonSafe({
    amount,
    holders,
    ...(unsaved > 0n && { unsaved }),
    message: describe(amount, holders, unsaved, causes),
  })
}

export function describeUnsaved(amount: bigint, causes: UnsavedCauses): string {
  const deposits = BigInt(lesser(causes.deposits, amount))
  const others = amount - deposits
  // One clause covers all causes here, because a player would read separate ones as a repetition.
  if (others > 0n && causes.unknown > 0n) return `${are(amount)} not saved yet, or ${COMPARING}`
  const parts = others > 0n ? [`${are(others)} not saved yet`] : []
  if (deposits > 0n) parts.push(`${are(deposits)} ${COMPARING}`)
  return parts.join('; ')
}

function are(amount: bigint): string {
  return `${amount} ${amount === 1n ? 'is' : 'are'}`
}

function describe(
  total: bigint,
  holders: readonly ItemHolder[],
  unsaved: bigint,
  causes: UnsavedCauses,
): string {
  const parts = holders.map(({ amount, serverId, state }) => `${are(amount)} ${WHEREABOUTS[state](serverId)}`)
  const rest = holders.reduce((left, { amount }) => left - amount, total - unsaved)
  if (unsaved > 0n) parts.push(describeUnsaved(unsaved, causes))
  if (rest > 0n) parts.push(`${are(rest)} with other servers`)
  return parts.join('; ')
}
