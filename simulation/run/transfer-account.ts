import type { Place } from './options.js'

/** Something that was put into, or taken out of, storages that transfers connect. */
interface Entry {
  readonly item: string
  /** Negative: taken out. */
  readonly amount: bigint
  durable: boolean
}

/** Items that a server has moved along a transfer; whether its journal has it is another question. */
export interface MadeMove {
  readonly transferId: string
  readonly item: string
  readonly amount: number
  readonly atUs: number
}

/**
 * What the harness deposited into and withdrew from the storages that transfers connect. Only the totals are known,
 * since the transfers decide which storage holds the items.
 */
export class TransferAccount {
  readonly storages = new Set<string>()
  /** The connected storages with their worlds, in runs where some belong to worlds. */
  readonly places: Place[] = []
  readonly #entries: Entry[] = []
  readonly #moves = new Map<number, MadeMove[]>()
  /** Items a second, by transfer, that it may move at most: the highest rate that was asked for. */
  readonly rates = new Map<string, number>()

  get operations(): number {
    return this.#entries.length
  }

  record(item: string, amount: bigint): Entry {
    const entry = { item, amount, durable: false }
    this.#entries.push(entry)
    return entry
  }

  recordMove(server: number, move: MadeMove): void {
    const moves = this.#moves.get(server) ?? []
    this.#moves.set(server, moves)
    moves.push(move)
  }

  moves(server: number): readonly MadeMove[] {
    return this.#moves.get(server) ?? []
  }

  /** How many there may be in all storages together, by item. */
  bounds(): Map<string, { least: bigint; most: bigint }> {
    const bounds = new Map<string, { least: bigint; most: bigint }>()
    for (const { amount, durable, item } of this.#entries) {
      const { least, most } = bounds.get(item) ?? { least: 0n, most: 0n }
      const comesForCertain = amount > 0n ? durable : true
      const mayCome = amount > 0n ? true : durable
      bounds.set(item, {
        least: comesForCertain ? least + amount : least,
        most: mayCome ? most + amount : most,
      })
    }
    return bounds
  }
}
