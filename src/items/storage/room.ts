import { jsonSafe } from '../../base/util/json-safe.js'
import type { StorageCapacity } from '../../consensus/registry/capacity.js'
import { CellKind } from '../../state/model/cell.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ItemEntries } from '../withdrawals/core/item-entries.js'

/** What a storage holds as this server sees it, and how that compares with its capacity. */
export interface StorageTotals {
  /** How many items it holds, of all kinds together. */
  readonly items: bigint
  /**
   * How many kinds of items it holds.
   * An item can count twice while its id is being renamed.
   */
  readonly kinds: number
  /** Its limits, or undefined when it has none. */
  readonly capacity: StorageCapacity | undefined
  /** The space that is left. */
  readonly free: {
    /** How many more items fit, or undefined without such a limit. */
    readonly items: bigint | undefined
    /** How many more kinds fit, or undefined without such a limit. */
    readonly kinds: number | undefined
  }
  /**
   * How far the content exceeds the capacity: after a split, an unconditional deposit, or a lowered limit.
   * Two sides of a split that withdraw the same items provisionally can both refill that space, and the compensated
   * withdrawal then adds to this.
   */
  readonly excess: {
    /** Items beyond `capacity.items`, or 0. */
    readonly items: bigint
    /** Kinds beyond `capacity.kinds`, or 0. */
    readonly kinds: number
  }
}

/** The space in one storage at one moment. A transaction adds its uncommitted steps to it. */
export class Room {
  private items: bigint
  private kinds: number
  /** The uncommitted steps of one transaction, at most `MAX_BATCH_CHANGES`. */
  private readonly pending = new Map<string, bigint>()
  private readonly stored: (item: string) => bigint

  constructor(
    readonly capacity: StorageCapacity | undefined,
    { partition, entries }: { readonly partition: Partition; readonly entries: ItemEntries },
    storage: string,
  ) {
    const namespace = partition.table.findNamespace(CellKind.counter, storage)
    this.items = BigInt(namespace?.totalItems ?? 0)
    this.kinds = namespace?.totalKinds ?? 0
    this.stored = (item) => {
      const entry = namespace && entries.find(namespace, item)
      return entry === undefined ? 0n : BigInt(entries.total(entry))
    }
  }

  /** How many of `most` fit. `item` is the key under which the storage counts the item now. */
  fits(item: string, most: bigint): bigint {
    if (!this.capacity) return most
    const { items, kinds, perKind } = this.capacity
    const held = this.held(item)
    if (held === 0n && kinds !== undefined && this.kinds >= kinds) return 0n
    let fitting = most
    if (items !== undefined && items - this.items < fitting) fitting = items - this.items
    if (perKind !== undefined && perKind - held < fitting) fitting = perKind - held
    return atLeastZero(fitting)
  }

  /** Counts a change that has not been written yet. */
  add(item: string, amount: bigint): void {
    const before = this.held(item)
    this.pending.set(item, (this.pending.get(item) ?? 0n) + amount)
    const after = this.held(item)
    this.items += after - before
    this.kinds += Number(after > 0n) - Number(before > 0n)
  }

  /** How far one kind exceeds `perKind`. */
  excessOf(item: string): bigint {
    const perKind = this.capacity?.perKind
    return perKind === undefined ? 0n : atLeastZero(this.held(item) - perKind)
  }

  totals(): StorageTotals {
    const { capacity, items, kinds } = this
    const itemsLeft = capacity?.items === undefined ? undefined : capacity.items - items
    const kindsLeft = capacity?.kinds === undefined ? undefined : capacity.kinds - kinds
    return jsonSafe({
      items,
      kinds,
      capacity,
      free: { items: itemsLeft && atLeastZero(itemsLeft), kinds: kindsLeft && Math.max(0, kindsLeft) },
      excess: { items: atLeastZero(-(itemsLeft ?? 0n)), kinds: Math.max(0, -(kindsLeft ?? 0)) },
    })
  }

  /** An overdrawn item counts as absent: its debt frees no space for others. */
  private held(item: string): bigint {
    return atLeastZero(this.stored(item) + (this.pending.get(item) ?? 0n))
  }
}

function atLeastZero(amount: bigint): bigint {
  return amount > 0n ? amount : 0n
}
