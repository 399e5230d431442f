import { isReplicaId, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { PassName } from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import { isSamePass } from '../model/passed-items.js'

/**
 * The state of a `CrdtCounter`: a copy of one entry's cells, with as much of the version vector as merging needs. It
 * merges as cells do, so the later of a writer's two writes wins. A cell that a copy has seen but no longer holds
 * was removed, either by garbage collection or by being folded into a later replica's cell.
 */
export interface CounterCopy {
  /** Keyed by server id, or by replica id if the counter comes from a storage. */
  readonly cells: ReadonlyMap<string, CounterCell>
  /** The version vector: for each writer, the sequence number up to which this copy has seen all writes. */
  readonly seen: ReadonlyMap<string, number>
  /**
   * For each server, the latest replica whose cell has been folded into a successor, along with all earlier ones.
   */
  readonly ended: readonly ReplicaId[]
}

/** What one writer has added and taken. */
export interface CounterCell {
  /** The sequence number of the last write that changed this cell. */
  readonly number: number
  readonly deposits: bigint
  readonly withdrawals: bigint
  /**
   * Items being moved to another cell (see passed-items.ts). They count here until that cell lists them as taken.
   */
  readonly passed: readonly PassedAmount[]
  readonly taken: readonly PassName[]
}

export interface PassedAmount extends PassName {
  readonly amount: bigint
}

export const EMPTY_COPY: CounterCopy = { cells: new Map(), seen: new Map(), ended: [] }

export function sumOf({ cells }: CounterCopy): bigint {
  const taken = [...cells.values()].flatMap((cell) => cell.taken)
  let value = 0n
  for (const { deposits, withdrawals, passed } of cells.values()) {
    value += deposits - withdrawals
    for (const items of passed) if (!taken.some((name) => isSamePass(name, items))) value += items.amount
  }
  return value
}

export function mergeCopies(left: CounterCopy, right: CounterCopy): CounterCopy {
  const cells = new Map<string, CounterCell>()
  for (const [copy, other] of [
    [left, right],
    [right, left],
  ] as const) {
    for (const [writer, cell] of copy.cells) {
      const known = other.cells.get(writer)
      if (known?.number === cell.number) cells.set(writer, larger(cell, known))
      else if (known ? known.number < cell.number : !hasSeen(other, writer, cell.number))
        cells.set(writer, cell)
    }
  }
  const ended = latestOfServers([...left.ended, ...right.ended])
  const seen = new Map(left.seen)
  for (const [writer, number] of right.seen) seen.set(writer, Math.max(number, seen.get(writer) ?? 0))
  for (const writer of seen.keys()) if (isEnded(ended, writer)) seen.delete(writer)
  return { cells, seen, ended }
}

function hasSeen({ seen, ended }: CounterCopy, writer: string, number: number): boolean {
  return (seen.get(writer) ?? 0) >= number || isEnded(ended, writer)
}

function isEnded(ended: readonly ReplicaId[], writer: string): boolean {
  return isReplicaId(writer) && ended.some((last) => isUpTo(writer, last))
}

/**
 * Merges two cells with the same sequence number. They differ only if one writer changed two copies concurrently.
 */
function larger(left: CounterCell, right: CounterCell): CounterCell {
  const deposits = left.deposits < right.deposits ? right : left
  const withdrawals = left.withdrawals < right.withdrawals ? right : left
  return { ...left, deposits: deposits.deposits, withdrawals: withdrawals.withdrawals }
}

export function latestOfServers(replicas: readonly ReplicaId[]): ReplicaId[] {
  const latest = new Map<string, ReplicaId>()
  for (const replica of replicas) {
    const server = serverOfReplica(replica)
    const known = latest.get(server)
    if (known === undefined || isUpTo(known, replica)) latest.set(server, replica)
  }
  return [...latest.values()].sort()
}
