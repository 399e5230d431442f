/** The arithmetic of a player's restore. Items are named by their keys after all renames. */

/** So many of an item. */
export interface Count {
  readonly item: string
  readonly amount: bigint
}

/** What one container has of an item, or with a debt is due or owes. */
export interface HeldCount extends Count {
  readonly by: string | undefined
}

interface Span {
  readonly earlier: readonly Count[]
  readonly current: readonly Count[]
  /** What has come out of storages since the earlier save. What has gone into them is negative. */
  readonly taken: readonly Count[]
  readonly states?: ItemStates
}

/** Tells which keys are states of one unique item. */
export interface ItemStates {
  identityOf(item: string): string | undefined
  differInContents(one: string, other: string): boolean
}

interface Restoration {
  /** What the player has to get, or if negative to give up. */
  readonly changes: Count[]
  /** What has gone into storages beyond what the earlier inventory and the takes since can pay for. */
  readonly unpaid: Count[]
}

/**
 * The player ends with the earlier inventory and every move through a storage since, so only what happened outside storages
 * is reversed. The goal does not depend on what the player has now, which is why a second restore changes nothing.
 */
export function restoration({ current, earlier, states, taken }: Span): Restoration {
  const [then, now, goals] = [totalsOf(earlier), totalsOf(current), totalsOf([...earlier, ...taken])]
  const result: Restoration = { changes: [], unpaid: states ? payWithOtherStates(goals, then, states) : [] }
  for (const item of [...new Set([...goals.keys(), ...now.keys()])].sort()) {
    const [held, goal] = [now.get(item) ?? 0n, goals.get(item) ?? 0n]
    // A player's restore makes no debt of what was found or made since, and forgives none that is due.
    const floor = least(0n, least(then.get(item) ?? 0n, held))
    if (goal < floor) result.unpaid.push({ item, amount: floor - goal })
    const amount = (goal < floor ? floor : goal) - held
    if (amount !== 0n) result.changes.push({ item, amount })
  }
  return result
}

/**
 * A unique item that has gone into a storage in one state is paid for by the state in which the player had got it. Returns those
 * that may have been filled or emptied in between, since their contents are not paid for.
 */
function payWithOtherStates(
  goals: Map<string, bigint>,
  earlier: ReadonlyMap<string, bigint>,
  states: ItemStates,
): Count[] {
  const unpaid: Count[] = []
  for (const stored of goals.keys()) {
    const identity = states.identityOf(stored)
    // An earlier debt is no deposit.
    const lacking = () => least(0n, earlier.get(stored) ?? 0n) - goals.get(stored)!
    if (identity === undefined || lacking() <= 0n) continue
    for (const [other, goal] of goals) {
      const amount = least(lacking(), goal)
      if (amount <= 0n || states.identityOf(other) !== identity) continue
      goals.set(other, goal - amount).set(stored, goals.get(stored)! + amount)
      if (states.differInContents(stored, other)) unpaid.push({ item: stored, amount })
    }
  }
  return unpaid
}

/** What has to be added to `from` to give `to`. */
export function difference(from: readonly Count[], to: readonly Count[]): Count[] {
  const sums = totalsOf([...to, ...from.map(({ amount, item }) => ({ item, amount: -amount }))])
  return [...sums].flatMap(([item, amount]) => (amount === 0n ? [] : [{ item, amount }]))
}

/**
 * Divides a change among the containers that a save has now, of which there is at least one. Items return to the containers
 * that have lost them, and leave those that have gained them before any other that has them.
 */
export function splitOverInventories(
  { amount, item }: Count,
  containers: readonly (string | undefined)[],
  { current, earlier }: Readonly<Record<'current' | 'earlier', readonly HeldCount[]>>,
): HeldCount[] {
  const heldIn = (held: readonly HeldCount[], by: string | undefined) =>
    totalsOf(held.filter((count) => count.item === item && count.by === by)).get(item) ?? 0n
  const sign = amount < 0n ? -1n : 1n
  const sizes = new Map(containers.map((by) => [by, 0n]))
  let left = sign * amount
  const fill = (limitOf: (by: string | undefined) => bigint) => {
    for (const [by, size] of sizes) {
      const more = least(left, limitOf(by) - size)
      if (more <= 0n) continue
      sizes.set(by, size + more)
      left -= more
    }
  }
  fill((by) => sign * (heldIn(earlier, by) - heldIn(current, by)))
  if (sign < 0n) fill((by) => heldIn(current, by))
  fill((by) => sizes.get(by)! + left)
  return [...sizes].flatMap(([by, size]) => (size === 0n ? [] : [{ by, item, amount: sign * size }]))
}

export function totalsOf(counts: readonly Count[]): Map<string, bigint> {
  const totals = new Map<string, bigint>()
  for (const { amount, item } of counts) totals.set(item, (totals.get(item) ?? 0n) + amount)
  return totals
}

function least(one: bigint, other: bigint): bigint {
  return one < other ? one : other
}
