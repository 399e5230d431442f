import { serverOfReplica } from '../../../base/model/identity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { ProvisionalWithdrawal } from '../../../state/partition/provisional.js'

/** The item that a conflict is about. */
export interface ConflictContext {
  /** Id of the storage. */
  readonly storage: string
  /** Canonical item key. */
  readonly item: string
  /** How many more items were withdrawn than there were. */
  readonly overdraw: Quantity
}

/**
 * Decides which of two withdrawals is confirmed when there are not enough items for both. Every server consults its
 * own resolver. If a resolver throws, disagrees with the others or returns neither argument, the lower id eventually
 * wins. A resolver can therefore delay a settlement but cannot prevent it.
 */
export interface ConflictResolver {
  /** Returns the winner. The result must not depend on argument order, which differs between servers. */
  resolve(
    local: ProvisionalWithdrawal,
    remote: ProvisionalWithdrawal,
    context: ConflictContext,
  ): ProvisionalWithdrawal
  /**
   * Whether `local`, which has lost, must wait for a person. `remote` is the winner, or undefined when it lost to
   * backed withdrawals.
   */
  requiresManualResolution(local: ProvisionalWithdrawal, remote: ProvisionalWithdrawal | undefined): boolean
}

/** The default: the lower id wins. Ids are UUIDv7, so that is the earlier one, and all servers agree. */
export const lowerIdResolver: ConflictResolver = {
  resolve: (local, remote) => (local.id < remote.id ? local : remote),
  requiresManualResolution: () => false,
}

/** The withdrawal that is earlier by its server's wall clock wins; ids decide a tie. */
export const earlierTimeResolver: ConflictResolver = {
  resolve: (local, remote, context) => {
    if (local.madeAtMs === remote.madeAtMs) return lowerIdResolver.resolve(local, remote, context)
    return local.madeAtMs < remote.madeAtMs ? local : remote
  },
  requiresManualResolution: () => false,
}

/** Servers named first win over those named later, and these over all others. Ids decide a tie. */
export function serverPriorityResolver(serverIds: readonly string[]): ConflictResolver {
  const rank = ({ replica }: ProvisionalWithdrawal) => {
    const place = serverIds.indexOf(serverOfReplica(replica))
    return place < 0 ? serverIds.length : place
  }
  return {
    resolve: (local, remote, context) => {
      const difference = rank(local) - rank(remote)
      if (difference === 0) return lowerIdResolver.resolve(local, remote, context)
      return difference < 0 ? local : remote
    },
    requiresManualResolution: () => false,
  }
}

/** Decides as `order` does, but compensates no loser before a person agrees: see `node.withdrawals.conflicts()`. */
export function manualResolver(order: ConflictResolver = lowerIdResolver): ConflictResolver {
  return { resolve: order.resolve.bind(order), requiresManualResolution: () => true }
}

/** Whether a losing withdrawal needs manual resolution. An exception or any result but `true` means no. */
export function requiresPerson(
  resolver: ConflictResolver,
  loser: ProvisionalWithdrawal,
  rival: ProvisionalWithdrawal | undefined,
): boolean {
  try {
    return resolver.requiresManualResolution(loser, rival) === true
  } catch {
    return false
  }
}
