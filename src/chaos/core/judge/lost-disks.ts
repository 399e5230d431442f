import type { History } from '../history/history.js'
import type { Move } from '../history/plays.js'
import type { Operation } from '../history/records.js'

/**
 * Returns whether an operation may have been lost with the only disk that held it. A server replicates its writes in
 * order, so an operation is safe once a majority holds a later deposit of the same server.
 */
export function lostDisks({ faults, operations }: History): (operation: Operation | Move) => boolean {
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
export function forgottenWithDisk({ faults, starts }: History): (operation: Operation) => boolean {
  // A fault is recorded as ended slightly after the restart, and the new process answers for all that it does.
  const losses = faults.flatMap(({ start, end, lostDisk }) =>
    lostDisk.map((server) => {
      const restart = starts.find((each) => each.server === server && each.at > start)
      return { server, until: Math.min(end, restart?.at ?? end) }
    }),
  )
  return ({ server, start }) => losses.some((loss) => loss.server === server && start < loss.until)
}
