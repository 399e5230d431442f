import type { Quantity } from '../../state/model/rights.js'
import type { ScopedChange, ScopedOperation } from './scoped-operation.js'

/** The most distinct names that operations share. When the table is full, it starts afresh. */
const MAX_SHARED_NAMES = 16_384

/** What the operations of one node have in common. */
export class OperationSeries {
  private made = 0
  /** The strings of items and actors that operations share. It is cleared at 16,384. */
  private readonly names = new Map<string, string>()

  /** Ids share one random prefix, because drawing random bytes would cost more than the rest of an operation. */
  constructor(private readonly prefix: string) {}

  nextSerial(): number {
    return ++this.made
  }

  idOf(serial: number): string {
    return `${this.prefix}-${serial}`
  }

  /** Returns an equal string, which is the same object for all operations that name it. */
  shared(name: string): string {
    const known = this.names.get(name)
    if (known !== undefined) return known
    if (this.names.size === MAX_SHARED_NAMES) this.names.clear()
    this.names.set(name, name)
    return name
  }
}

/** The fields of a `SingleChange` that its caller gives. */
export type SingleChangeFacts = Omit<ScopedOperation, 'changes' | 'id' | 'isWithdrawal' | 'undone'>

/**
 * The usual operation, a deposit or a backed withdrawal of one item, in a single object. The undo log retains each
 * operation until the next save, and the garbage collector's work on its arrays, change and id would add to every write.
 */
export class SingleChange implements ScopedOperation {
  readonly number: number
  readonly madeAtMs: number
  readonly scopes: readonly string[]
  readonly by: string | undefined
  readonly operationId: string | undefined
  readonly partition: string
  readonly storage: string
  undone: Quantity = 0
  private readonly serial: number
  private item: string
  private readonly deposited: Quantity
  private readonly withdrawn: Quantity

  constructor(
    private readonly series: OperationSeries,
    facts: SingleChangeFacts,
    change: ScopedChange,
  ) {
    this.number = facts.number
    this.madeAtMs = facts.madeAtMs
    this.scopes = facts.scopes
    this.by = facts.by === undefined ? undefined : series.shared(facts.by)
    this.operationId = facts.operationId
    this.partition = facts.partition
    this.storage = change.storage
    this.serial = series.nextSerial()
    this.item = series.shared(change.item)
    this.deposited = change.deposited
    this.withdrawn = change.withdrawn
  }

  get id(): string {
    return this.series.idOf(this.serial)
  }

  get isWithdrawal(): boolean {
    return false
  }

  get changes(): readonly ScopedChange[] {
    const { deposited, item, storage, withdrawn } = this
    return [{ storage, item, deposited, withdrawn }]
  }

  set changes([change]: readonly ScopedChange[]) {
    this.item = this.series.shared(change!.item)
  }
}
