import { InvalidArgumentError } from '../../base/model/errors.js'
import type { ItemKey, PreparedItem } from '../../base/model/items/item-key.js'
import { isThenable } from '../../base/util/host-callback.js'

/** Items of one kind in a container, such as the content of one slot. */
export interface ContainerStack {
  /** The item, in any form that `deposit` accepts. Keep a `PreparedItem` for items with long data, to save parsing. */
  readonly item: string | ItemKey
  /** How many there are. */
  readonly amount: number
}

/**
 * An inventory, chest or machine of the game. The node calls these methods synchronously, between the game's ticks, and
 * writes the storage's side of a move in the same turn, so a save never contains half a move.
 */
export interface Container {
  /** Lists what the container holds. A kind may appear in several stacks. */
  contents(): Iterable<ContainerStack>
  /** Removes up to `most` of an item, and returns how many it removed. */
  extract(item: PreparedItem, most: number): number
  /** Adds up to `most` of an item, and returns how many fitted. It must not drop the rest into the world. */
  insert(item: PreparedItem, most: number): number
  /** Says how many of an item would fit, so that the node borrows no rights for the rest. `insert` has the last word. */
  spaceFor?(item: PreparedItem): number
}

const METHODS = ['contents', 'extract', 'insert'] as const

/** @throws InvalidArgumentError */
export function checkContainer(call: string, container: Container): void {
  if (!METHODS.every((name) => typeof container?.[name] === 'function'))
    throw new InvalidArgumentError(`${call}: a container has the methods ${METHODS.join(', ')}`)
}

/** The content of a container: the sum of each kind, by its key. */
export type Kinds = Map<string, { item: PreparedItem; amount: number }>

/** The additional care that a save session takes with its inventory. */
export interface ContainerAudit {
  /** Runs an exchange, during which the container and the storage disagree. It may refuse by throwing. */
  during(exchange: () => Moved): Moved
  /** Items that a reversal could not give back (above 0) or take back (below 0). */
  stranded(item: PreparedItem, amount: number): void
}

/** The outcome of a call into the game. */
export interface Moved {
  readonly amount: number
  /** What the game threw, or why its answer was refused. */
  readonly error?: unknown
}

/** Calls a container and establishes how many items it really moved, even when the game's code is wrong. */
export class GuardedContainer {
  /** With an `audit`, the container is counted after every move, and not only after one that has failed. */
  constructor(
    private readonly container: Container,
    private readonly prepare: (item: string | ItemKey) => PreparedItem,
    private readonly audit?: ContainerAudit,
  ) {}

  /** The sum of each kind by its key, and the first stack that could not be read, which stays in the container. */
  kinds(): { kinds: Kinds; error: unknown } {
    const kinds: Kinds = new Map()
    let error: unknown
    for (const stack of this.container.contents()) {
      try {
        if (!Number.isSafeInteger(stack.amount) || stack.amount < 0)
          throw new TypeError(`contents() must give whole amounts of 0 or more, not ${String(stack.amount)}`)
        const item = this.prepare(stack.item)
        kinds.set(item.key, { item, amount: (kinds.get(item.key)?.amount ?? 0) + stack.amount })
      } catch (unreadable) {
        error ??= unreadable
      }
    }
    return { kinds, error }
  }

  /** How many of `most` the container expects to fit. Without a usable answer, `insert` is left to find out. */
  space(item: PreparedItem, most: number): number {
    const space = this.container.spaceFor?.(item)
    return typeof space === 'number' && space < most ? Math.max(0, Math.floor(space)) : most
  }

  /**
   * Changes the container, and has `write` book the amount that really moved in the storage. The container goes first
   * because only it can say how much it takes or gives. If the write is refused, the container's half is reversed.
   * @throws what `write` throws
   */
  exchange(
    method: 'extract' | 'insert',
    item: PreparedItem,
    most: number,
    held: number,
    write: (amount: number) => unknown,
  ): Moved {
    const exchange = () => {
      const moved = this.move(method, item, most, held)
      try {
        if (moved.amount > 0) write(moved.amount)
      } catch (refusal) {
        this.reverse(method, item, moved.amount, held)
        throw refusal
      }
      return moved
    }
    return this.audit ? this.audit.during(exchange) : exchange()
  }

  /** Reverses a move of `amount`, before which the container had `held`. */
  reverse(method: 'extract' | 'insert', item: PreparedItem, amount: number, held: number): void {
    const stranded =
      method === 'extract'
        ? amount - this.move('insert', item, amount, held - amount).amount
        : this.move('extract', item, amount, held + amount).amount - amount
    if (stranded !== 0) this.audit?.stranded(item, stranded)
  }

  /**
   * `held` is how many of the item the container has now. A callback that throws, or returns no possible amount, may
   * still have changed some slots, so the container is then counted again and the difference is what was moved.
   */
  move(method: 'extract' | 'insert', item: PreparedItem, most: number, held: number): Moved {
    try {
      const totalBefore = this.audit && method === 'insert' ? totalOf(this.kinds().kinds) : undefined
      const amount = this.container[method](item, most)
      if (!(Number.isInteger(amount) && amount >= 0 && amount <= most)) {
        const error = new TypeError(
          `${method}() must synchronously return a whole number from 0 to ${most}, not ${String(amount)}`,
        )
        // A promise will probably move the items after any count. Booking none would let each retry move them again.
        if (this.audit && isThenable(amount)) return { amount: most, error }
        throw error
      }
      if (this.audit) this.verify(method, item, amount, held, totalBefore)
      return { amount }
    } catch (error) {
      const gain = this.count(item, held) - held
      return { amount: Math.max(0, method === 'insert' ? gain : -gain), error }
    }
  }

  /** A game may store an item under another key, as when it adds default data. The total then vouches for the insertion. */
  private verify(
    method: 'extract' | 'insert',
    item: PreparedItem,
    amount: number,
    held: number,
    totalBefore: number | undefined,
  ): void {
    const expected = method === 'insert' ? held + amount : held - amount
    const counted = this.count(item, expected)
    if (counted === expected || totalOf(this.kinds().kinds) - amount === totalBefore) return
    throw new TypeError(
      `${method}() returned ${amount}, but contents() went from ${held} to ${counted} of ${item.key}. ` +
        'Return how many items moved, and identify them by item.text, which includes the namespace',
    )
  }

  private count({ key }: PreparedItem, otherwise: number): number {
    try {
      return this.kinds().kinds.get(key)?.amount ?? 0
    } catch {
      // A container that cannot even be listed is assumed to be unchanged. The caller reports the first error.
      return otherwise
    }
  }
}

function totalOf(kinds: Kinds): number {
  return [...kinds.values()].reduce((sum, { amount }) => sum + amount, 0)
}
