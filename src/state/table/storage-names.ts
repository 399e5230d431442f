import { hashString } from '../../base/util/text-hash.js'
import { CellKind } from '../model/cell.js'
import { Float64Column } from './column.js'
import { HashSlots, NO_SLOT } from './hash-slots.js'
import { TextColumn } from './text-column.js'

/** Stands in for the ordinal of a name that has none. */
export const NO_ORDINAL = -1

/**
 * Numbers the storages of a partition, awake or dormant, in about 45 bytes each outside the heap. A storage keeps its
 * *ordinal* for as long as the server runs. The next start forgets the names of storages that have no cell left.
 */
export class StorageNames {
  private readonly places = new Float64Column()
  private readonly texts = new TextColumn(this.places)
  private readonly slots = new HashSlots()
  /** The ordinals that an earlier run left without a storage. Each is removed when a new storage takes it. */
  private readonly vacant: number[] = []

  /** All ordinals are below this number. */
  get count(): number {
    return this.places.length
  }

  nameOf(ordinal: number): string {
    return this.texts.get(ordinal)
  }

  find(name: string, hash = storageHash(name)): number {
    const { slots } = this
    for (let slot = slots.first(hash); slot !== NO_SLOT; slot = slots.next(hash, slot)) {
      const ordinal = slots.valueAt(hash, slot)
      if (this.texts.equals(ordinal, name)) return ordinal
    }
    return NO_ORDINAL
  }

  /** Returns the ordinal of a name, and assigns one if necessary. */
  of(name: string): number {
    const hash = storageHash(name)
    const found = this.find(name, hash)
    return found === NO_ORDINAL ? this.assign(this.vacant.pop() ?? this.places.push(0), name, hash) : found
  }

  /** Gives the next ordinal to the name that had it in an earlier run. An empty name leaves the ordinal vacant. */
  restore(name: string): void {
    const ordinal = this.places.push(0)
    if (name === '') this.vacant.push(ordinal)
    else this.assign(ordinal, name, storageHash(name))
  }

  private assign(ordinal: number, name: string, hash: number): number {
    this.texts.set(ordinal, name)
    this.slots.add(hash, ordinal)
    return ordinal
  }
}

/** The hash from which the hashes of a storage's entries continue. */
export function storageHash(name: string): number {
  return hashString(CellKind.counter, name)
}
