import { InvalidArgumentError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Container, ContainerStack } from '../../items/containers/container.js'
import {
  type DirectAccess,
  withDirectAccess,
  withOverdrawnSlots,
} from '../../items/containers/direct-access.js'
import { heldIn } from './holder.js'
import { DEFAULT_NAMES, receivingItemNames } from './item-names.js'

/** How the slots of a game correspond to items. None of its functions may change anything. */
export interface SlotMapping<Slot> {
  /** The number of slots, or Infinity for a list without a limit. The array may be shorter. */
  readonly size: number
  /** Says what a slot holds. One that is null or undefined is empty without this call, and so is one with an amount of 0 or less. */
  read(slot: Slot): ContainerStack
  /**
   * Returns a new slot with so many of the item, or undefined if the game has no such item. If only the amount changes,
   * `before` is the slot that it replaces.
   * Copy fields such as `equipped` from it. They end when the slot is emptied.
   */
  make(
    item: PreparedItem,
    amount: number,
    place: { readonly index: number; readonly before: Slot | undefined },
  ): Slot | undefined
  /** How many of the item in this slot fit into one slot. 0 says that the game has no such item. */
  stackSize(slot: Slot): number
  /** Whether the item in `slot` may be put at this index, as boots only on the feet. By default every place accepts every item. */
  accepts?(slot: Slot, index: number): boolean
  /** Makes an empty slot, which by default is null. With 'remove', the array has no gaps, and later slots move up. */
  readonly empty?: ((index: number) => Slot) | 'remove' | undefined
}

/** The most slots that one move adds to an unlimited list, since a storage may hold more swords than fit into memory. */
const MAX_NEW_SLOTS = 100_000
/** How many slots beyond the end of the array `accepts` is asked about. */
const MAX_ASKED_SLOTS = 1_024

/** The part of a move that falls on one slot. */
interface Change {
  readonly item: PreparedItem
  readonly index: number
  readonly held: number
  readonly delta: number
}

/** Where an item can go. */
interface FreeSpace {
  readonly listed: readonly Change[]
  /** How many further slots can be appended. They are only counted, so that no cost depends on `size`. */
  readonly appendable: number
  readonly stackSize: number
}

/**
 * Makes a container of an array of slots, which it changes in place. It has no state of its own, so a description may make one at
 * every call. Items arrive in partial stacks first and then in empty slots, and leave from the first slots that have them. An
 * item does not fit if `read` would not give it back unchanged, so a mapping that ignores an item's data cannot destroy that.
 *
 * A move costs time in proportion to the length of the array. It adds at most 100,000 slots to an unlimited list, and
 * with `accepts` at most 1,024 to any.
 * @throws InvalidArgumentError, and TypeError if `slots` is no array
 */
export function slotContainer<Slot>(
  slots: (Slot | null | undefined)[],
  mapping: SlotMapping<Slot>,
): Required<Container> {
  checkSlots(slots, mapping)
  let names = DEFAULT_NAMES

  const readSlot = (index: number) => {
    const slot = slots[index]
    if (slot === undefined || slot === null) return undefined
    const stack = mapping.read(slot)
    if (typeof stack?.amount !== 'number')
      throw new InvalidArgumentError(
        `slotContainer: read() must return { item, amount } with a number, also for slot ${index}`,
      )
    return stack
  }
  const stackAt = (index: number) => {
    const stack = readSlot(index)
    return stack && stack.amount <= 0 ? undefined : stack
  }
  const itemIn = ({ item }: ContainerStack) => {
    try {
      return names.read(item)
    } catch {
      // The session leaves a slot alone that names no item, and reports it.
      return undefined
    }
  }
  const isOf = (wanted: PreparedItem, stack: ContainerStack) =>
    stack.item === wanted.text || itemIn(stack)?.key === wanted.key
  const stacksOf = (item: PreparedItem) =>
    slots.flatMap((_, index) => {
      const stack = stackAt(index)
      return stack && isOf(item, stack) ? { item, index, held: stack.amount } : []
    })
  /** Returns undefined if the game has no such item. */
  const rulesFor = (item: PreparedItem) => {
    const sample = mapping.make(item, 1, { index: 0, before: undefined })
    if (sample === undefined || sample === null || !isOf(item, mapping.read(sample))) return undefined
    const stackSize = Math.min(Math.floor(mapping.stackSize(sample)), Number.MAX_SAFE_INTEGER)
    if (Number.isNaN(stackSize))
      throw new InvalidArgumentError(`slotContainer: stackSize() must return a number, also for ${item.key}`)
    const isAcceptedAt = (index: number) => !mapping.accepts || mapping.accepts(sample, index)
    return stackSize > 0 ? { stackSize, isAcceptedAt } : undefined
  }
  const examinedSlots = () => Math.min(mapping.size, slots.length + (mapping.accepts ? MAX_ASKED_SLOTS : 0))
  const freeSpaceFor = (item: PreparedItem): FreeSpace => {
    const rules = rulesFor(item)
    if (!rules) return { listed: [], appendable: 0, stackSize: 0 }
    const { isAcceptedAt, stackSize } = rules
    const places = stacksOf(item).filter(({ index }) => isAcceptedAt(index))
    const end = examinedSlots()
    for (let index = 0; index < end; index++) {
      if (stackAt(index)) continue
      if (isAcceptedAt(index)) places.push({ item, index, held: 0 })
      else if (mapping.empty === 'remove' && index >= slots.length) break
    }
    const beyond = Number.isFinite(mapping.size) ? mapping.size - end : MAX_NEW_SLOTS
    const listed = places.map((place) => ({ ...place, delta: Math.max(0, stackSize - place.held) }))
    return { listed, appendable: mapping.accepts ? 0 : beyond, stackSize }
  }
  const emptyAt = (index: number) => (typeof mapping.empty === 'function' ? mapping.empty(index) : null)
  /** All new slots are made before any is set, so that a mapping which throws leaves the array as it was. */
  const apply = (changes: readonly Change[], sign: 1 | -1) => {
    const made = changes.map(({ delta, held, index, item }) => {
      const amount = held + sign * delta
      if (amount === 0) return emptyAt(index)
      const slot = mapping.make(item, amount, { index, before: held > 0 ? slots[index]! : undefined })
      const stack = slot === undefined || slot === null ? undefined : mapping.read(slot)
      if (stack?.amount === amount && isOf(item, stack)) return slot
      throw new InvalidArgumentError(
        `slotContainer: make() must return a slot in which read() finds ${amount} of ${item.key}`,
      )
    })
    const end = changes.reduce((last, { index }) => Math.max(last, index), 0)
    const gap = Array.from({ length: mapping.accepts ? end - slots.length : 0 }, (_, at) =>
      emptyAt(slots.length + at),
    )
    for (const slot of gap) slots.push(slot)
    for (const [at, { index }] of changes.entries()) slots[index] = made[at]
    if (mapping.empty === 'remove')
      for (const { index } of changes.toReversed()) if (slots[index] === null) slots.splice(index, 1)
    return sumOf(changes)
  }

  const access = (): DirectAccess => ({
    remember() {
      const before = [...slots]
      return () => overwrite(slots, before)
    },
    extractEach(amounts) {
      const left = new Map(amounts)
      const changes = slots.flatMap((_, index) => {
        const stack = stackAt(index)
        const item = stack && itemIn(stack)
        const due = item && left.get(item.key)
        if (!due) return []
        const delta = Math.min(due, stack.amount)
        left.set(item.key, due - delta)
        return { item, index, held: stack.amount, delta }
      })
      apply(changes, -1)
    },
    clear() {
      overwrite(
        slots,
        mapping.empty === 'remove'
          ? []
          : slots.map((slot, index) => (stackAt(index) ? emptyAt(index) : slot)),
      )
    },
    mayBeOverdrawn: () => slots.some((_, index) => !((readSlot(index)?.amount ?? 0) >= 0)),
    refuses(item) {
      const rules = rulesFor(item)
      if (!rules || !mapping.accepts) return !rules
      return !Array.from({ length: examinedSlots() }).some((_, index) => rules.isAcceptedAt(index))
    },
  })

  return withDirectAccess<Required<Container>>(access, {
    contents() {
      const stacks: ContainerStack[] = []
      const overdrawn: ContainerStack[] = []
      for (let index = 0; index < slots.length; index++) {
        const stack = readSlot(index)
        if (!stack || stack.amount === 0) continue
        if (!(stack.amount < 0)) stacks.push(stack)
        else if (itemIn(stack)) overdrawn.push(stack)
      }
      return withOverdrawnSlots(stacks, overdrawn)
    },
    spaceFor(item) {
      const { appendable, listed, stackSize } = freeSpaceFor(item)
      return Math.min(sumOf(listed) + appendable * stackSize, Number.MAX_SAFE_INTEGER)
    },
    insert(item, most) {
      const { appendable, listed, stackSize } = freeSpaceFor(item)
      const length = Math.min(appendable, Math.ceil((most - sumOf(listed)) / stackSize))
      const appended = Array.from({ length }, (_, at) => ({
        item,
        index: slots.length + at,
        held: 0,
        delta: stackSize,
      }))
      return apply(upTo(most, [...listed, ...appended]), 1)
    },
    extract(item, most) {
      const whole = stacksOf(item).map((stack) => ({ ...stack, delta: stack.held }))
      return apply(upTo(most, whole), -1)
    },
    ...heldIn(() => slots),
    ...receivingItemNames((given) => {
      names = given
    }),
  })
}

/** Sets only the slots that differ, because a game may watch its array for changes. */
function overwrite<Slot>(slots: Slot[], wanted: readonly Slot[]): void {
  for (const [index, slot] of wanted.entries()) if (slots[index] !== slot) slots[index] = slot
  if (slots.length > wanted.length) slots.splice(wanted.length)
}

/** Returns the first of the possible changes, and shortens the last so that their sum does not exceed `most`. */
function upTo(most: number, possible: readonly Change[]): Change[] {
  let left = most
  return possible.flatMap((change) => {
    const delta = Math.min(left, change.delta)
    if (!(delta > 0)) return []
    left -= delta
    return { ...change, delta }
  })
}

function sumOf(changes: readonly Change[]): number {
  return changes.reduce((sum, { delta }) => sum + delta, 0)
}

function checkSlots<Slot>(slots: unknown, mapping: SlotMapping<Slot>): void {
  if (!Array.isArray(slots))
    throw new TypeError(`slotContainer: an array of slots expected, not ${String(slots)}`)
  requireKnownOptions('slotContainer', mapping, {
    size: true,
    read: true,
    make: true,
    stackSize: true,
    accepts: true,
    empty: true,
  })
  const { accepts, empty, make, read, size, stackSize } = mapping
  if (![read, make, stackSize].every((each) => typeof each === 'function'))
    throw new InvalidArgumentError('slotContainer: a mapping has the functions read, make and stackSize')
  if (accepts !== undefined && typeof accepts !== 'function')
    throw new InvalidArgumentError('slotContainer: accepts must be a function of a slot and an index')
  if (!(Number.isSafeInteger(size) && size >= 0) && size !== Number.POSITIVE_INFINITY)
    throw new InvalidArgumentError('slotContainer: size must be the number of slots, or Infinity')
  if (empty !== undefined && empty !== 'remove' && typeof empty !== 'function')
    throw new InvalidArgumentError(
      "slotContainer: empty must be a function that makes an empty slot, or 'remove'",
    )
}
