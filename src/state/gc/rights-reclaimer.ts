import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { CellKind } from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import { MAX_CLAIM } from '../model/limits.js'
import { addQuantities, subtractQuantities } from '../model/quantity.js'
import { lesser, notNegative, type Quantity } from '../model/rights.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import { packedRows, rowsWithGrants } from '../partition/dormant/scans.js'
import type { Partition } from '../partition/partition.js'
import type { ReplicaState } from '../partition/replica-state.js'
import { isUnmetFormer } from '../partition/retired-grants.js'

/** Rows of a replica that are read at once. */
const ROWS_AT_ONCE = 256
/** This many grants in one cell count as one unit of work. */
const GRANTS_AT_ONCE = 16

/** What is due from one former replica for one item. */
interface Claim {
  readonly replica: ReplicaId
  /** The rights to take. A negative amount gives back an earlier claim. */
  readonly amount: Quantity
  /** What the replica still owes after that. */
  readonly debt: Quantity
}

/**
 * Returns this server's known former replicas, except those that another process may still write or another server
 * is reclaiming.
 */
export function formerReplicas(partition: Partition): ReplicaState[] {
  const { folds, ownReplica, writtenElsewhere } = partition
  return partition.states
    .ofServer(serverOfReplica(ownReplica.replica))
    .filter((state) => state !== ownReplica && isUpTo(state.replica, ownReplica.replica))
    .filter(({ replica }) => !writtenElsewhere.has(replica) && !folds.isReclaimedElsewhere(replica))
}

/**
 * Yields the cells of some replicas in small batches, which tolerates cells being added and removed meanwhile. It yields
 * undefined to account for the search among dormant storages.
 */
export function* rowsOf(
  partition: Partition,
  states: readonly ReplicaState[],
): IterableIterator<CellRow | undefined> {
  for (const state of states) {
    for (let after = 0; ; ) {
      const rows: CellRow[] = []
      state.log.forEachAfter(after, (number, row) => {
        after = number
        return rows.push(row) < ROWS_AT_ONCE
      })
      if (rows.length === 0) break
      // The row may have been reused for another cell since it was listed.
      for (const row of rows) if (partition.table.replicaOf(row) === state.index) yield row
    }
  }
  const indexes = new Set(states.map(({ index }) => index))
  for (const row of packedRows(partition, { writer: (state) => states.includes(state) }))
    yield row !== undefined && indexes.has(partition.table.replicaOf(row)) ? row : undefined
}

/**
 * Lets a server's current replica claim the rights left on its former replicas. Their cells stay untouched, so
 * writes of theirs that arrive late still count in full. If claimed rights turn out to have been spent, they are
 * given back, even if that creates a debt.
 */
export class RightsReclaimer {
  /** Whether it is going over all cells of the former replicas, rather than only looking for new grants to them. */
  isScanningFormers = false
  private pass: IterableIterator<CellRow | undefined> | undefined
  /** The sum of the version vector when the last scan began, over all replicas and over the former ones. */
  private seen = 0
  private seenOfFormers = 0
  /** The number of former replicas at the last scan. It grows when an operator declares another process gone. */
  private formers = 0
  /** Describes the packed cells and the former replicas as of the last search among dormant storages. */
  private seenOfPacked = ''

  constructor(private readonly partition: Partition) {}

  /**
   * Examines up to `limit` cells. The caller must have checked that no known server holds more of the former
   * replicas.
   */
  step(limit: number): void {
    // Skip the replicas that precede one that another process may still write, because that process claims them.
    const elsewhere = [...this.partition.writtenElsewhere]
    const formers = formerReplicas(this.partition).filter(
      ({ replica }) => !elsewhere.some((other) => isUpTo(replica, other)),
    )
    if (!this.pass) {
      const known = knownOf(this.partition.replicas())
      const isSame = known === this.seen && formers.length === this.formers
      if (isSame && this.seenOfPacked === this.describePacked(formers)) return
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
   * Yields the former replicas' cells if they changed, and every cell that grants or passes something to one of
   * them. It yields undefined to account for work that found nothing.
   */
  private *rows(formers: readonly ReplicaState[]): IterableIterator<CellRow | undefined> {
    const known = knownOf(formers)
    this.isScanningFormers = known !== this.seenOfFormers
    if (this.isScanningFormers) yield* rowsOf(this.partition, formers)
    this.isScanningFormers = false
    this.seenOfFormers = known
    const names = new Set(formers.map(({ replica }) => replica))
    const { ownReplica, table } = this.partition
    const ownNames = `${serverOfReplica(ownReplica.replica)}@`
    const isFormer = (receiver: ReplicaId) => receiver.startsWith(ownNames) && receiver !== ownReplica.replica
    // This scan is repeated for as long as cells arrive, but it wakes storages only if the packed cells have changed.
    const packed = this.describePacked(formers)
    const rows =
      packed === this.seenOfPacked
        ? table.counters.awakeRowsWithGrants()
        : rowsWithGrants(this.partition, { receiver: isFormer })
    this.seenOfPacked = packed
    for (const row of rows) {
      if (row === undefined) {
        yield undefined
        continue
      }
      let isNamed = false
      for (const [position, receiver] of table.counters.receivers(row).entries()) {
        if (receiver.startsWith(ownNames)) this.meet(receiver)
        isNamed ||= names.has(receiver)
        if (position % GRANTS_AT_ONCE === GRANTS_AT_ONCE - 1) yield undefined
      }
      yield isNamed ? row : undefined
    }
  }

  private describePacked(formers: readonly ReplicaState[]): string {
    const { absorbed, generation } = this.partition.sleepers.cells
    return `${generation} ${absorbed} ${formers.length}`
  }

  /** Registers a former replica that received rights but left no write, and so is known only from the grant. */
  private meet(receiver: ReplicaId): void {
    if (!isUnmetFormer(this.partition, receiver)) return
    this.partition.states.of(receiver)
    // Force another scan, which claims the new replica's rights.
    this.seen = -1
  }

  /**
   * What is claimed from one former replica first pays the debts of the others, as it will in their fold. The two can be the same
   * rights: a lender redirects a spent loan to the replica that has folded the borrower, and that fold may then be lost.
   */
  private claim(entry: EntryRow, formers: readonly ReplicaState[]): void {
    const { own } = this.partition
    const claims = this.dueFrom(entry, formers)
    let gain = claims.reduce<Quantity>((sum, { amount }) => addQuantities(sum, amount), 0)
    // The payments come first, because a crash may fall between these writes.
    for (const { amount, debt, replica } of claims) {
      const paid = lesser(debt, notNegative(gain))
      gain = subtractQuantities(gain, paid)
      const change = subtractQuantities(amount, paid)
      // A replica whose fold has begun is paid too, since that fold may never end. If it does, the payment cancels out.
      if (change < 0) own.claim(entry, replica, change)
    }
    for (const { amount, replica } of claims) if (amount > 0) own.claim(entry, replica, amount)
  }

  private dueFrom(entry: EntryRow, formers: readonly ReplicaState[]): Claim[] {
    const rights = this.partition.rightsOf(entry)
    const claims: Claim[] = []
    for (const { replica } of formers) {
      const free = addQuantities(rights.get(replica) ?? 0, this.underWay(entry, replica))
      if (free === 0) continue
      const amount = this.claimable(entry, replica, free)
      claims.push({ replica, amount, debt: notNegative(subtractQuantities(amount, free)) })
    }
    return claims
  }

  private claimable(entry: EntryRow, former: ReplicaId, free: Quantity): Quantity {
    const { folds, own, ownReplica } = this.partition
    if (folds.isSuccessor(ownReplica.replica, former)) return 0
    const granted = own.grantedTotal(entry, former)
    // Its rights are left to the fold that another former replica has begun, except for a payment that it did not need.
    if (folds.isFolded(former)) return notNegative(lesser(free, granted))
    const claimed = -granted
    if (free < 0) return -lesser(-free, notNegative(claimed))
    return lesser(free, notNegative(subtractQuantities(MAX_CLAIM, claimed)))
  }

  private underWay(entry: EntryRow, former: ReplicaId): Quantity {
    const { own, table } = this.partition
    return subtractQuantities(own.grantedTotal(entry, former), table.ownGrantTo(entry, former))
  }
}

function knownOf(states: readonly ReplicaState[]): number {
  return states.reduce((sum, state) => sum + state.known, 0)
}
