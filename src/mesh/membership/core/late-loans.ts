import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { type Delta, isCounterCell } from '../../../state/model/cell.js'
import { isAmong } from '../../../state/partition/fold-index.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { Retirement } from './retirement.js'

/**
 * Guards an heir against loans to the retired server that arrive after it has released its fold (invariant F4). From then on the
 * retirement may end without its knowledge, by a proposal of this run or an earlier one, or in another partition. The lender then
 * takes the loan back, while the fold here would still give it to the heir.
 *
 * The heir therefore merges such a loan only after it has reopened its portion with a strong write, and proposes no end meanwhile.
 */
export class LateLoans {
  reopenings = 0
  /** By retired server and partition. A row is removed when its portion closes again, or its retirement is over. */
  private readonly portions = new Map<string, Map<string, 'wanted' | 'reopened'>>()

  holdsBack(partition: Partition, delta: Delta): boolean {
    if (partition.folds.gone.fenced.size === 0 || partition.ownReplica.folds.length === 0) return false
    let isHeld = false
    for (const server of lateBorrowers(partition, delta)) {
      if (this.isReopened(server, partition.name)) continue
      this.portions.set(server, (this.portions.get(server) ?? new Map()).set(partition.name, 'wanted'))
      isHeld = true
    }
    return isHeld
  }

  /** A partition in which a loan to this server waits. */
  wanted(server: string): string | undefined {
    return [...(this.portions.get(server) ?? [])].find(([, state]) => state === 'wanted')?.[0]
  }

  reopened(server: string, partition: string): void {
    this.reopenings += 1
    this.portions.get(server)?.set(partition, 'reopened')
  }

  isReopened(server: string, partition: string): boolean {
    return this.portions.get(server)?.get(partition) === 'reopened'
  }

  close(server: string, partition: string): void {
    this.portions.get(server)?.delete(partition)
  }

  forget(server: string): void {
    this.portions.delete(server)
  }
}

/** The successor of a finished portion may have been retired since, so the portion names the heir that has its fold now. */
export function withReopened(entry: Retirement, partition: string, heir: ReplicaId): Retirement {
  const open = { successor: serverOfReplica(heir), chosenAs: heir, isDone: false }
  const portions = entry.portions.map((portion) =>
    portion.partition === partition && portion.isDone ? { ...portion, ...open } : portion,
  )
  return { ...entry, portions }
}

function* lateBorrowers(partition: Partition, { cells, replica }: Delta): Iterable<string> {
  const { folds, ownReplica } = partition
  if (replica === ownReplica.replica) return
  const known = partition.known(replica)
  const isLate = (receiver: ReplicaId) =>
    folds.gone.isFenced(receiver) &&
    !folds.isRetired(receiver) &&
    folds.isReleased(receiver) &&
    isAmong(receiver, ownReplica.folds)
  for (const cell of cells) {
    if (!isCounterCell(cell) || cell.number <= known) continue
    for (const [receiver] of cell.value.granted) if (isLate(receiver)) yield serverOfReplica(receiver)
    for (const { receiver } of cell.value.passed ?? []) if (isLate(receiver)) yield serverOfReplica(receiver)
  }
}
