/** What the factory has done in some period. */
export interface Output {
  /** By item, what the farms have made, less what players have carried off. */
  readonly supplied: Map<string, number>
  /** By machine, how many of each of its items it has used. */
  readonly used: Map<string, number>
}

/** Items that have entered the storages outside any session. A negative amount has left them. */
export interface Move {
  readonly item: string
  readonly amount: number
}

/** The harness's own account of a factory. The moves of sessions are not in it, because their saves account for them. */
export class Books {
  private output = emptyOutput()
  /** By item, the sum of the moves that no crash can take back. */
  private readonly certain = new Map<string, number>()
  /** The other moves. Those of a process that has crashed stay here. */
  private readonly doubtful = new Set<Move>()

  supplied(item: string, amount: number): void {
    add(this.output.supplied, item, amount)
  }

  used(machine: string, amount: number): void {
    add(this.output.used, machine, amount)
  }

  /** Returns the output since the last call. */
  takeOutput(): Output {
    const { output } = this
    this.output = emptyOutput()
    return output
  }

  mayHaveMoved(item: string, amount: number): Move {
    const move = { item, amount }
    this.doubtful.add(move)
    return move
  }

  confirm(move: Move): void {
    if (this.doubtful.delete(move)) add(this.certain, move.item, move.amount)
  }

  cancel(move: Move): void {
    this.doubtful.delete(move)
  }

  /** The least and the most that all moves of an item may add up to. */
  bounds(item: string): { least: number; most: number } {
    const certain = this.certain.get(item) ?? 0
    const bounds = { least: certain, most: certain }
    for (const move of this.doubtful)
      if (move.item === item) bounds[move.amount < 0 ? 'least' : 'most'] += move.amount
    return bounds
  }
}

function emptyOutput(): Output {
  return { supplied: new Map(), used: new Map() }
}

function add(sums: Map<string, number>, key: string, amount: number): void {
  sums.set(key, (sums.get(key) ?? 0) + amount)
}
