import { isReplicaId, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { PassName } from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import { isSamePass } from '../model/passed-items.js'

/**
 * What a `CrdtCounter` holds: a copy of the cells of one entry, with as much of the version vector as merging needs. The rule is
 * that of the cells. Of two writes of one writer the later counts. What one copy lacks, although it has seen the write, is
 * gone: freed, or part of a later replica's share.
 */
export interface CounterCopy {
  /** By server, or by replica where the counter comes from a storage. */
  readonly shares: ReadonlyMap<string, CounterShare>
  /** Writer → up to which of its writes this copy has seen all. */
  readonly seen: ReadonlyMap<string, number>
  /** For each server the latest replica whose share, with all earlier ones, is part of a later one. */
  readonly ended: readonly ReplicaId[]
}

/** What one writer has added and taken. */
export interface CounterShare {
  /** Of the writer's last write that changed it. */
  readonly number: number
  readonly deposits: bigint
  readonly withdrawals: bigint
  /** Items on their way into another share: see passed-items.ts. They count here until that one lists them as taken. */
  readonly passed: readonly PassedAmount[]
  readonly taken: readonly PassName[]
}

export interface PassedAmount extends PassName {
  readonly amount: bigint
}

export const EMPTY_COPY: CounterCopy = { shares: new Map(), seen: new Map(), ended: [] }

export function sumOf({ shares }: CounterCopy): bigint {
  const taken = [...shares.values()].flatMap((share) => share.taken)
  let value = 0n
  for (const { deposits, withdrawals, passed } of shares.values()) {
    value += deposits - withdrawals
    for (const items of passed) if (!taken.some((name) => isSamePass(name, items))) value += items.amount
  }
  return value
}

export function mergeCopies(left: CounterCopy, right: CounterCopy): CounterCopy {
  const shares = new Map<string, CounterShare>()
  for (const [copy, other] of [
    [left, right],
    [right, left],
  ] as const) {
    for (const [writer, share] of copy.shares) {
      const known = other.shares.get(writer)
      if (known?.number === share.number) shares.set(writer, larger(share, known))
      else if (known ? known.number < share.number : !hasSeen(other, writer, share.number))
        shares.set(writer, share)
    }
  }
  const ended = latestOfServers([...left.ended, ...right.ended])
  const seen = new Map(left.seen)
  for (const [writer, number] of right.seen) seen.set(writer, Math.max(number, seen.get(writer) ?? 0))
  for (const writer of seen.keys()) if (isEnded(ended, writer)) seen.delete(writer)
  return { shares, seen, ended }
}

function hasSeen({ seen, ended }: CounterCopy, writer: string, number: number): boolean {
  return (seen.get(writer) ?? 0) >= number || isEnded(ended, writer)
}

function isEnded(ended: readonly ReplicaId[], writer: string): boolean {
  return isReplicaId(writer) && ended.some((last) => isUpTo(writer, last))
}

/** Two shares of one number are equal, unless one writer has changed two copies at once. */
function larger(left: CounterShare, right: CounterShare): CounterShare {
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
