import type { History } from '../history/history.js'
import type { Operation } from '../history/records.js'

/**
 * Whether an operation may be gone with the only disk that held it: its server lost its disk later. It cannot be gone when
 * a majority held a deposit that the server made in between. A server sends its writes in their order.
 */
export function lostDisks({ faults, operations }: History): (operation: Operation) => boolean {
  const losses = faults.flatMap(({ start, end, lostDisk }) =>
    lostDisk.map((server) => {
      const safe = operations.filter(
        (each) =>
          each.type === 'deposit' &&
          each.server === server &&
          each.majority &&
          each.outcome === 'ok' &&
          each.start < start,
      )
      return { server, end, safeUntil: safe.reduce((last, each) => Math.max(last, each.start), 0) }
    }),
  )
  return (operation) => {
    const { server, start } = operation
    const end = (operation.type === 'withdraw' && operation.settledAt) || operation.end
    return losses.some(
      (loss) => loss.server === server && start <= loss.end && (end === undefined || end >= loss.safeUntil),
    )
  }
}

/**
 * Returns whether an operation's server lost its disk afterwards. The server then cannot report how the operation
 * settled, or undo it, even if other servers hold its writes.
 */
export function forgottenWithDisk({ faults }: History): (operation: Operation) => boolean {
  return ({ server, start }) => faults.some(({ end, lostDisk }) => lostDisk.includes(server) && start <= end)
}
