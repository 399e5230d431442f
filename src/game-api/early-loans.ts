import { checkAmount } from '../base/model/checks.js'
import { SiloMeshError } from '../base/model/errors.js'
import type { Amount } from '../items/storage/amounts.js'
import type { Storage } from '../items/storage/storage.js'
import { check, MAX_GAME_WAIT_MS } from './fields.js'
import { type LoanPlan, type PlannedOperation, planLoans } from './loan-plan.js'
import type { Changes, Services } from './operation.js'
import { OPERATIONS } from './operations.js'

/** The early loans of all requests to a node. It is far below `MAX_CLAIMS`, so that they cause no waiting call to be refused. */
export const MAX_EARLY_LOANS = 4_096

/** An item of a storage, as the players of a request want it, or as its machines do. The two borrow at different ranks. */
interface StoredItem {
  readonly storage: Storage
  readonly key: string
  /** The last machine that takes it, in whose name all of them borrow. */
  taker?: Changes['taker']
}

type Rank = 'players' | 'machines'

/**
 * Borrows for the later operations of one request while an earlier one waits, so that they all share a round trip. An early
 * loan writes nothing. Each operation still checks its rights in its turn, and borrows what it lacks.
 */
export class EarlyLoans {
  private plan: LoanPlan<StoredItem> | undefined
  private isPlanCurrent = false
  /** The items of which an operation has got fewer than planned, so that the later takes may find more. */
  private readonly leftOver = new Set<StoredItem>()
  /** One object for each rank and item that the request names, by which the plan recognises it. */
  private readonly items = new Map<Storage, Map<string, StoredItem>>()
  /** At most one loan for each item, removed when it ends or the request does. */
  private readonly loans = new Map<StoredItem, AbortController>()

  constructor(
    private readonly services: Services,
    private readonly operations: readonly unknown[],
    /** Counts the loans of all requests. */
    private readonly underWay: { count: number },
  ) {}

  /** The operation at `index` is about to borrow for itself. The request has used up `waitedMs` of its timeouts. */
  before(index: number, changes: Changes, waitedMs: number): void {
    if (this.plan === undefined) {
      // A server that is still loading does not know the quantities.
      if (!this.lacksRights(changes) || this.services.core.readiness.standing === 'loading') return
      const rest = this.read(index, waitedMs)
      this.plan = planLoans(rest, ({ key, storage }) => storage.visible(key))
      this.isPlanCurrent = true
      const own = new Set(this.plan.after.get(index)?.map(({ item }) => item))
      for (const [item, amount] of this.plan.atFirst) if (!own.has(item)) this.borrow(item, amount)
    }
    // Claims add up, so the loans must no longer include what this operation is going to claim.
    for (const { amount, item } of this.plan.after.get(index) ?? []) this.borrow(item, amount)
  }

  /**
   * Whether a take has the rights to all that there was for it when the request began to wait. It then leaves newer items to the
   * next request. Beside a busy producer, each take would otherwise wait for what has arrived during the previous one's wait.
   */
  isServed(index: number, { acceptsFewer }: Changes): boolean {
    const expected = acceptsFewer && this.isPlanCurrent ? this.plan?.expected.get(index) : undefined
    return expected?.every((change) => !this.leftOver.has(change.item) && isAtHand(change)) === true
  }

  /** The operation at `index` has finished borrowing, and is about to write. */
  borrowed(index: number): void {
    for (const change of this.plan?.expected.get(index) ?? [])
      if (!isAtHand(change)) this.leftOver.add(change.item)
  }

  /** An operation has failed, or the request has waited for something else, such as a fresh read. Its later takes may then find more. */
  outdatePlan(): void {
    this.isPlanCurrent = false
  }

  end(): void {
    for (const item of this.loans.keys()) this.stop(item)
  }

  /** A request whose rights are all here is spared the cost of a plan. */
  private lacksRights({ storage: home, writes }: Changes): boolean {
    return (
      unlessRefused(() =>
        writes.some(({ item, storage: other, withdraw }) => {
          if (withdraw === undefined) return false
          const storage = this.storageOf(home, other)
          const here = storage.takeable(item)
          return here < wholeAmount(withdraw) && here < storage.visible(item)
        }),
      ) === true
    )
  }

  /** Reads the operations from `first` on, except those that will be refused or will not wait. */
  private read(first: number, waitedMs: number): PlannedOperation<StoredItem>[] {
    const { services } = this
    const planned: PlannedOperation<StoredItem>[] = []
    for (let index = first; index < this.operations.length; index++) {
      const entry = this.operations[index] as { readonly op: string } | null
      const operation = OPERATIONS.get(entry?.op as string)
      if (operation?.kind !== 'write') continue
      unlessRefused(() => {
        const input = check(operation.schema, entry)
        const changes = operation.changes?.(input, services)
        if (!changes || (changes.timeoutMs !== undefined && changes.timeoutMs <= waitedMs)) return
        if (typeof input.session === 'string') services.node.saves.remote.requireOpen(input.session)
        planned.push({ index, changes: this.netOf(changes), acceptsFewer: changes.acceptsFewer === true })
      })
    }
    return planned
  }

  private netOf({ storage: home, taker, writes }: Changes): PlannedOperation<StoredItem>['changes'] {
    const sums = new Map<StoredItem, bigint>()
    // The players of a request share a loan, so it can count on the unsaved insertions of none of them.
    const machine = taker?.machine === undefined ? undefined : taker
    for (const { deposit, item: given, storage, withdraw } of writes) {
      const add = (rank: Rank, amount: bigint) => {
        const item = this.itemOf(this.storageOf(home, storage), this.services.node.item(given).key, rank)
        sums.set(item, (sums.get(item) ?? 0n) + amount)
        item.taker = machine ?? item.taker
      }
      if (withdraw !== undefined) add(machine ? 'machines' : 'players', -wholeAmount(withdraw))
      else for (const rank of ['players', 'machines'] as const) add(rank, wholeAmount(deposit))
    }
    return Array.from(sums, ([item, amount]) => ({ item, amount }))
  }

  private storageOf(home: Storage, other: string | undefined): Storage {
    return other === undefined
      ? home
      : this.services.storage({ storage: other, ...(home.world !== undefined && { world: home.world }) })
  }

  private itemOf(storage: Storage, key: string, rank: Rank): StoredItem {
    const known = this.items.get(storage) ?? new Map<string, StoredItem>()
    const item = known.get(`${rank} ${key}`) ?? { storage, key }
    this.items.set(storage, known.set(`${rank} ${key}`, item))
    return item
  }

  /** Replaces the item's loan. Requests that are on their way to the holders still count for the new one. */
  private borrow(item: StoredItem, amount: bigint): void {
    const { key, storage, taker } = item
    this.stop(item)
    if (amount === 0n || this.underWay.count >= MAX_EARLY_LOANS) return
    if (!unlessRefused(() => storage.takeable(key) < amount)) return
    const loan = new AbortController()
    this.loans.set(item, loan)
    this.underWay.count += 1
    const wanted = { writes: [{ item: key, withdraw: amount }], acceptsFewer: true, ...taker }
    const wait = async () =>
      storage.withRights(wanted, { timeoutMs: MAX_GAME_WAIT_MS, signal: loan.signal }, () => undefined)
    wait()
      .catch((error: unknown) => {
        // The operation meets any such refusal itself, and reports it.
        if (error instanceof SiloMeshError) return
        this.services.core.config.logger.error({ error }, 'borrowing for a request of the game API failed')
      })
      .finally(() => {
        if (this.loans.get(item) === loan) this.forget(item)
      })
  }

  private stop(item: StoredItem): void {
    this.loans.get(item)?.abort()
    this.forget(item)
  }

  private forget(item: StoredItem): void {
    if (this.loans.delete(item)) this.underWay.count -= 1
  }
}

function isAtHand({ amount, item }: PlannedOperation<StoredItem>['changes'][number]): boolean {
  return item.storage.takeable(item.key) >= -amount
}

/** The game API has no decimals, so an amount is a number or a bigint. @throws InvalidArgumentError */
function wholeAmount(amount: Amount | undefined): bigint {
  return BigInt(checkAmount(amount as number | bigint))
}

/** A refusal belongs to the result of its own operation, which meets it again in its turn. */
function unlessRefused<Result>(look: () => Result): Result | undefined {
  try {
    return look()
  } catch (error) {
    if (error instanceof SiloMeshError) return undefined
    throw error
  }
}
