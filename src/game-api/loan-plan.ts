/** Works out how many rights the operations of a request will need, given that they are applied in order. */

/** What one operation does to one item of one storage. */
export interface PlannedChange<Item> {
  readonly item: Item
  /** Negative for a withdrawal. */
  readonly amount: bigint
}

export interface PlannedOperation<Item> {
  readonly index: number
  /** At most one for each item. */
  readonly changes: readonly PlannedChange<Item>[]
  /** It takes what there is. Otherwise it makes all of its changes or none. */
  readonly acceptsFewer: boolean
}

export interface LoanPlan<Item> {
  /** For each item, the rights with which no operation would have to wait. */
  readonly atFirst: ReadonlyMap<Item, bigint>
  /** By the index of an operation, its changes as far as there are items. A batch that must fail has no entry. */
  readonly expected: ReadonlyMap<number, readonly PlannedChange<Item>[]>
  /** By the index of an operation, the rights to its items that the later operations need. */
  readonly after: ReadonlyMap<number, readonly PlannedChange<Item>[]>
}

/** A take counts only as far as there are items, a deposit feeds the later takes, and a batch that must fail counts for nothing. */
export function planLoans<Item>(
  operations: readonly PlannedOperation<Item>[],
  quantityOf: (item: Item) => bigint,
): LoanPlan<Item> {
  const needs = new Map<Item, bigint>()
  const after = new Map<number, PlannedChange<Item>[]>()
  const expected = new Map<number, readonly PlannedChange<Item>[]>()
  for (const { changes, index } of feasible(operations, quantityOf).reverse()) {
    expected.set(index, changes)
    const later = changes.map(({ item }) => ({ item, amount: needs.get(item) ?? 0n }))
    after.set(index, later)
    for (const { amount, item } of changes) {
      const need = (needs.get(item) ?? 0n) - amount
      needs.set(item, need > 0n ? need : 0n)
    }
  }
  return { atFirst: needs, expected, after }
}

/** Returns the operations as they would turn out if all rights were here. */
function feasible<Item>(
  operations: readonly PlannedOperation<Item>[],
  quantityOf: (item: Item) => bigint,
): PlannedOperation<Item>[] {
  const quantities = new Map<Item, bigint>()
  const leftOf = (item: Item) => quantities.get(item) ?? quantityOf(item)
  const exceeds = ({ amount, item }: PlannedChange<Item>) => leftOf(item) + amount < 0n
  return operations.flatMap((operation) => {
    if (!operation.acceptsFewer && operation.changes.some(exceeds)) return []
    const changes = operation.changes.map((each) =>
      exceeds(each) ? { item: each.item, amount: -leftOf(each.item) } : each,
    )
    for (const { amount, item } of changes) quantities.set(item, leftOf(item) + amount)
    return { ...operation, changes }
  })
}
