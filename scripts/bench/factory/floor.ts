/** The game's side of a factory: farms that produce, machines that consume, and the servers that they stand on. */

/** Where a farm or machine keeps its items. */
export interface Box {
  count(item: string): number
  /** A negative amount removes items. */
  add(item: string, amount: number): void
}

/** A box whose counts are a plain object, which may be part of a chunk's state. */
export function boxOf(counts: Record<string, number> = {}): Box {
  return {
    count: (item) => counts[item] ?? 0,
    add: (item, amount) => {
      counts[item] = (counts[item] ?? 0) + amount
    },
  }
}

export interface Ingredient {
  readonly item: string
  /** How many one craft uses up. */
  readonly amount: number
}

/** A machine has space for the ingredients of this many cycles, and of two crafts at least. */
const BUFFERED_CYCLES = 5

/** How a machine tries to get more than its share. Each acts on it once in so many cycles. */
export interface Trick {
  readonly kind: 'pulses' | 'renames'
  readonly cycles: number
}

export class Machine {
  box = boxOf()
  /** The most items of each ingredient that its box holds. */
  readonly size: number
  private crafts = 0
  private cycles = 0
  /** The part of a craft that earlier cycles have left over. */
  private progress = 0

  constructor(
    private readonly id: string,
    readonly recipe: readonly Ingredient[],
    readonly craftsPerCycle: number,
    readonly trick?: Trick,
  ) {
    const largest = Math.max(...recipe.map(({ amount }) => amount))
    const cycles = BUFFERED_CYCLES + (trick?.kind === 'pulses' ? trick.cycles : 0)
    this.size = largest * Math.max(2, Math.ceil(cycles * craftsPerCycle))
  }

  get name(): string {
    const { cycles, id, trick } = this
    return trick?.kind === 'renames' ? `${id}-${Math.floor(cycles / trick.cycles)}` : id
  }

  /** Whether it asks for nothing in this cycle. */
  get isPaused(): boolean {
    return this.trick?.kind === 'pulses' && this.cycles % this.trick.cycles !== 0
  }

  /** What it can use of all its ingredients together. */
  get itemsPerCycle(): number {
    return this.recipe.reduce((total, { amount }) => total + amount * this.craftsPerCycle, 0)
  }

  spaceFor(item: string): number {
    return this.size - this.box.count(item)
  }

  /** All that it has ever got of an ingredient. */
  received({ amount, item }: Ingredient): number {
    return this.crafts * amount + this.box.count(item)
  }

  /** Runs one cycle. Time in which it lacks an ingredient is lost. */
  work(): void {
    this.cycles += 1
    const due = this.progress + this.craftsPerCycle
    const possible = this.recipe.map(({ amount, item }) => this.box.count(item) / amount)
    const crafts = Math.floor(Math.min(due, ...possible))
    this.progress = due % 1
    if (crafts === 0) return
    this.crafts += crafts
    for (const { amount, item } of this.recipe) this.box.add(item, -crafts * amount)
  }
}

export class Farm {
  box = boxOf()
  private cycles = 0

  constructor(
    readonly item: string,
    readonly perCycle: number,
  ) {}

  get made(): number {
    return Math.floor(this.cycles * this.perCycle)
  }

  /** All that has ever left its box. */
  get deposited(): number {
    return this.made - this.box.count(this.item)
  }

  work(): void {
    const before = this.made
    this.cycles += 1
    this.box.add(this.item, this.made - before)
  }

  /** Empties its box, and returns what was in it. */
  harvest(): number {
    const amount = this.box.count(this.item)
    this.box.add(this.item, -amount)
    return amount
  }
}

/** One game server. Servers differ in the length and phase of their cycles, so that none is always first. */
export interface Site {
  readonly id: string
  readonly cycleMs: number
  readonly phaseMs: number
  readonly farms: Farm[]
  readonly machines: Machine[]
}

export interface Floor {
  readonly sites: readonly Site[]
  readonly items: readonly string[]
  /** How many of each item the pool holds at the start. */
  readonly stock: number
}
