import { itemKey } from './items.js'

/** Operations in one tick of the game, or in one pipeline. */
export const TICK = 1_000
export const KINDS = 30
/** Of every item there is more than anybody takes. */
export const IN_STOCK = 1_000
/** The players that are online, each of whom is a scope. */
export const PLAYERS = 500

export type Variant = 'plain' | 'ids' | 'scopes'

export interface Operation {
  readonly storage: string
  readonly item: string
  /** Negative for a withdrawal. */
  readonly change: 1 | -1
  /** Unique in a run. */
  readonly number: number
}

/** Half deposits and half withdrawals, at random storages and items. Every contender gets the same sequence. */
export class NetworkLoad {
  readonly storages: readonly string[]
  readonly items = Array.from({ length: KINDS }, (_, number) => itemKey(number))
  /** What the operations so far have added to the stock. */
  added = 0
  private state = 0x9e3779b9
  private number = 0

  constructor(storages: number) {
    this.storages = Array.from(
      { length: storages },
      (_, number) => `player:${number.toString(16).padStart(8, '0')}:vault`,
    )
  }

  get expectedTotal(): number {
    return this.storages.length * KINDS * IN_STOCK + this.added
  }

  next(): Operation {
    const change = this.number % 2 === 0 ? 1 : -1
    this.added += change
    const storage = this.storages[this.random() % this.storages.length]!
    return { storage, item: this.items[this.random() % KINDS]!, change, number: this.number++ }
  }

  /** Marsaglia's xorshift. */
  private random(): number {
    this.state ^= this.state << 13
    this.state ^= this.state >>> 17
    this.state ^= this.state << 5
    return this.state >>> 0
  }
}

/** As long as the ids that games use: a UUID has 36 characters. */
export function operationId(number: number): string {
  return `00000000-0000-7000-8000-${number.toString(16).padStart(12, '0')}`
}
