import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { CellKind } from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import { addQuantities, subtractQuantities } from '../model/quantity.js'
import { lesser, type Quantity } from '../model/rights.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { Partition } from '../partition/partition.js'
import type { ReplicaState } from '../partition/replica-state.js'

/** Rows of a replica that are read at once. */
const ROWS_AT_ONCE = 256
/** Grants of one cell that are looked at as one row. */
const GRANTS_AT_ONCE = 16
/** The most that is claimed of one replica: negative totals are safe integers. The rest comes with the fold. */
const MAX_CLAIM = Number.MAX_SAFE_INTEGER

/** Former replicas of the server that writes here, as far as known. Nobody writes them any more, or takes them over elsewhere. */
export function formerReplicas(partition: Partition): ReplicaState[] {
  const { folds, ownReplica, writtenElsewhere } = partition
  return partition
    .replicas()
    .filter((state) => state !== ownReplica && isUpTo(state.replica, ownReplica.replica))
    .filter(({ replica }) => !writtenElsewhere.has(replica) && !folds.isTakenElsewhere(replica))
}

/** Cells of replicas, a bounded number at a time: cells may come and go meanwhile. */
export function* rowsOf(partition: Partition, states: readonly ReplicaState[]): IterableIterator<CellRow> {
  for (const state of states) {
    for (let after = 0; ; ) {
      const rows: CellRow[] = []
      state.log.forEachAfter(after, (number, row) => {
        after = number
        return rows.push(row) < ROWS_AT_ONCE
      })
      if (rows.length === 0) break
      // A row may have been given to another cell since.
      for (const row of rows) if (partition.table.replicaOf(row) === state.index) yield row
    }
  }
}

/**
 * The present replica of a server claims the rights that its former ones have left. Their cells stay as they are, so
 * whatever still comes of them counts in full. What turns out to have been spent is given back, as a debt if need be.
 */
export class RightsReclaimer {
  private pass: IterableIterator<CellRow | undefined> | undefined
  /** How far all replicas were known when the last pass began, and how far the former ones. */
  private seen = 0
  private seenOfFormers = 0
  /** How many there were: an operator may say that another process is gone, and its replica is one of them then. */
  private formers = 0

  constructor(private readonly partition: Partition) {}

  /** Looks at up to `limit` cells. The caller knows that all which anybody known holds of the former replicas is here. */
  step(limit: number): void {
    // Another process that may still write has claimed what was before it.
    const elsewhere = [...this.partition.writtenElsewhere]
    const formers = formerReplicas(this.partition).filter(
      ({ replica }) => !elsewhere.some((other) => isUpTo(replica, other)),
    )
    if (!this.pass) {
      const known = knownOf(this.partition.replicas())
      if (known === this.seen && formers.length === this.formers) return
      this.seen = known
      this.formers = formers.length
      this.pass = this.rows(formers)
    }
    for (let left = limit; left > 0; left--) {
      const { done, value: row } = this.pass.next()
      if (done) {
        this.pass = undefined
        return
      }
      if (row === undefined) continue
      const entry = this.partition.table.entryOf(row)
      if (entry >= 0 && this.partition.table.namespaceOf(entry).kind === CellKind.counter)
        this.claim(entry, formers)
    }
  }

  /**
   * Cells that are new since the last pass, and those of others that have granted or passed something to a former replica.
   * Undefined for what was only looked at.
   */
  private *rows(formers: readonly ReplicaState[]): IterableIterator<CellRow | undefined> {
    const known = knownOf(formers)
    if (known !== this.seenOfFormers) yield* rowsOf(this.partition, formers)
    this.seenOfFormers = known
    const names = new Set(formers.map(({ replica }) => replica))
    const { ownReplica, table } = this.partition
    const ownNames = `${serverOfReplica(ownReplica.replica)}@`
    for (const row of table.counters.rowsWithGrants()) {
      let isNamed = false
      for (const [position, receiver] of table.counters.receivers(row).entries()) {
        if (receiver.startsWith(ownNames)) this.meet(receiver)
        isNamed ||= names.has(receiver)
        if (position % GRANTS_AT_ONCE === GRANTS_AT_ONCE - 1) yield undefined
      }
      yield isNamed ? row : undefined
    }
  }

  /** A former replica may have received rights and left no write: it is known from the grant alone. */
  private meet(receiver: ReplicaId): void {
    const { folds, own, ownReplica, states } = this.partition
    if (!isUpTo(receiver, ownReplica.replica) || states.get(receiver)) return
    if (!own.canGrant(receiver) || folds.isRetired(receiver)) return
    states.of(receiver)
    // The next pass claims what it has.
    this.seen = -1
  }

  private claim(entry: EntryRow, formers: readonly ReplicaState[]): void {
    const { own } = this.partition
    const rights = this.partition.rightsOf(entry)
    for (const { replica } of formers) {
      const free = addQuantities(rights.get(replica) ?? 0, this.underWay(entry, replica))
      if (free === 0 || !own.canGrant(replica)) continue
      const claimed = -own.grantedTotal(entry, replica)
      const amount = free > 0 ? lesser(free, subtractQuantities(MAX_CLAIM, claimed)) : -lesser(-free, claimed)
      if (free > 0 ? amount > 0 : amount < 0) own.claim(entry, replica, amount)
    }
  }

  private underWay(entry: EntryRow, former: ReplicaId): Quantity {
    const { own, table } = this.partition
    return subtractQuantities(own.grantedTotal(entry, former), table.ownGrantTo(entry, former))
  }
}

function knownOf(states: readonly ReplicaState[]): number {
  return states.reduce((sum, state) => sum + state.known, 0)
}
