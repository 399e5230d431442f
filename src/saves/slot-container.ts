import { InvalidArgumentError } from '../base/model/errors.js'
import type { PreparedItem } from '../base/model/items/item-key.js'
import { requireKnownOptions } from '../base/model/options.js'
import type { Container, ContainerStack } from '../items/containers/container.js'
import { DEFAULT_NAMES, receivingItemNames } from './item-names.js'

/** How the slots of a game correspond to items. None of its functions may change anything. */
export interface SlotMapping<Slot> {
  /** The number of slots. The array may be shorter. */
  readonly size: number
  /** Says what a slot holds. One that is null or undefined is empty without this call, and so is one with an amount of 0 or less. */
  read(slot: Slot): ContainerStack
  /**
   * Returns a new slot with so many of the item, or undefined if the game has no such item. If only the amount changes,
   * `before` is the slot that it replaces.
   */
  make(
    item: PreparedItem,
    amount: number,
    place: { readonly index: number; readonly before: Slot | undefined },
  ): Slot | undefined
  /** How many of the item in this slot fit into one slot. */
  stackSize(slot: Slot): number
  /** Makes an empty slot, which by default is null. With 'remove', the array has no gaps, and later slots move up. */
  readonly empty?: ((index: number) => Slot) | 'remove' | undefined
}

const SLOTS = Symbol('slots')

/** The array behind a `slotContainer`, and undefined for any other container. */
export function slotsOf(container: object): object | undefined {
  return (container as { [SLOTS]?: object })[SLOTS]
}

/** The part of a move that falls on one slot. */
interface Change {
  readonly index: number
  readonly held: number
  readonly by: number
}

/**
 * Makes a container of an array of slots, which it changes in place. It has no state of its own, so a description may make one at
 * every call. Items arrive in partial stacks first and then in empty slots, and leave from the first slots that have them. An
 * item does not fit if `read` would not give it back unchanged, so a mapping that ignores an item's data cannot destroy that.
 * @throws InvalidArgumentError, and TypeError if `slots` is no array
 */
export function slotContainer<Slot>(
  slots: (Slot | null | undefined)[],
  mapping: SlotMapping<Slot>,
): Required<Container> {
  checkSlots(slots, mapping)
  let names = DEFAULT_NAMES

  const stackAt = (index: number) => {
    const slot = slots[index]
    if (slot === undefined || slot === null) return undefined
    const stack = mapping.read(slot)
    if (typeof stack?.amount !== 'number')
      throw new InvalidArgumentError(
        `slotContainer: read() must return { item, amount } with a number, also for slot ${index}`,
      )
    return stack.amount <= 0 ? undefined : stack
  }
  const isOf = (wanted: PreparedItem, { item }: ContainerStack) => {
    try {
      return item === wanted.text || names.read(item).key === wanted.key
    } catch {
      // The session leaves a slot alone that names no item, and reports it.
      return false
    }
  }
  const stacksOf = (item: PreparedItem) =>
    slots.flatMap((_, index) => {
      const stack = stackAt(index)
      return stack && isOf(item, stack) ? { index, held: stack.amount } : []
    })
  const openingsFor = (item: PreparedItem): Change[] => {
    const sample = mapping.make(item, 1, { index: 0, before: undefined })
    if (sample === undefined || sample === null || !isOf(item, mapping.read(sample))) return []
    const stackSize = Math.min(Math.floor(mapping.stackSize(sample)), Number.MAX_SAFE_INTEGER)
    if (Number.isNaN(stackSize))
      throw new InvalidArgumentError(`slotContainer: stackSize() must return a number, also for ${item.key}`)
    const places = stacksOf(item)
    for (let index = 0; index < mapping.size; index++) if (!stackAt(index)) places.push({ index, held: 0 })
    return places.map((place) => ({ ...place, by: Math.max(0, stackSize - place.held) }))
  }
  /** All new slots are made before any is set, so that a mapping which throws leaves the array as it was. */
  const apply = (item: PreparedItem, changes: readonly Change[], sign: 1 | -1) => {
    const { empty } = mapping
    const made = changes.map(({ by, held, index }) => {
      const amount = held + sign * by
      if (amount === 0) return typeof empty === 'function' ? empty(index) : null
      const slot = mapping.make(item, amount, { index, before: held > 0 ? slots[index]! : undefined })
      const stack = slot === undefined || slot === null ? undefined : mapping.read(slot)
      if (stack?.amount === amount && isOf(item, stack)) return slot
      throw new InvalidArgumentError(
        `slotContainer: make() must return a slot in which read() finds ${amount} of ${item.key}`,
      )
    })
    for (const [at, { index }] of changes.entries()) slots[index] = made[at]
    if (empty === 'remove')
      for (const { index } of changes.toReversed()) if (slots[index] === null) slots.splice(index, 1)
    return sumOf(changes)
  }

  return {
    ...{ [SLOTS]: slots },
    ...receivingItemNames((given) => {
      names = given
    }),
    contents: () => slots.flatMap((_, index) => stackAt(index) ?? []),
    spaceFor: (item) => Math.min(sumOf(openingsFor(item)), Number.MAX_SAFE_INTEGER),
    insert: (item, most) => apply(item, upTo(most, openingsFor(item)), 1),
    extract(item, most) {
      const whole = stacksOf(item).map((stack) => ({ ...stack, by: stack.held }))
      return apply(item, upTo(most, whole), -1)
    },
  }
}

/** The first of the possible changes, which come to `most` at the most. */
function upTo(most: number, possible: readonly Change[]): Change[] {
  let left = most
  return possible.flatMap((change) => {
    const by = Math.min(left, change.by)
    if (!(by > 0)) return []
    left -= by
    return { ...change, by }
  })
}

function sumOf(changes: readonly Change[]): number {
  return changes.reduce((sum, { by }) => sum + by, 0)
}

function checkSlots<Slot>(slots: unknown, mapping: SlotMapping<Slot>): void {
  if (!Array.isArray(slots))
    throw new TypeError(`slotContainer: an array of slots expected, not ${String(slots)}`)
  requireKnownOptions('slotContainer', mapping, {
    size: true,
    read: true,
    make: true,
    stackSize: true,
    empty: true,
  })
  const { empty, make, read, size, stackSize } = mapping
  if (![read, make, stackSize].every((each) => typeof each === 'function'))
    throw new InvalidArgumentError('slotContainer: a mapping has the functions read, make and stackSize')
  if (!(Number.isSafeInteger(size) && size >= 0))
    throw new InvalidArgumentError('slotContainer: size must be the number of slots')
  if (empty !== undefined && empty !== 'remove' && typeof empty !== 'function')
    throw new InvalidArgumentError(
      "slotContainer: empty must be a function that makes an empty slot, or 'remove'",
    )
}
