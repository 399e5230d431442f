import type { SeededRandom } from '../../base/util/seeded-random.js'
import type { Run } from '../run/run.js'

const USUAL_MS = 30
const STALL_MS = 2_000

/** A player's items, including those in flight and owed, with the stamp of the game API. */
export interface PlayerRow {
  readonly held: number
  readonly mark?: string
  readonly position?: number
  readonly closed?: boolean
  readonly carried: readonly string[]
}

/** One player's row in a database. Requests and answers are slow or lost, and a write compares a revision. */
export class RevisionStore {
  /** The share of messages that stall, and of answers that the caller gives up on. */
  troubleShare: number

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    public row: PlayerRow,
  ) {
    this.troubleShare = random.pick([0, 0.05, 0.2])
  }

  /** Each write stores a new object, whose identity serves as its revision. */
  hasRevisionOf(row: PlayerRow): boolean {
    return this.row === row
  }

  read(then: (row: PlayerRow) => void): void {
    this.later(() => {
      const { row } = this
      this.later(() => then(row))
    })
  }

  /** Repeats the write until an answer arrives. The attempts that were given up may reach the store at any time. */
  write(row: PlayerRow, replaces: PlayerRow, then: (isStored: boolean) => void): void {
    const isGivenUp = this.random.chance(this.troubleShare)
    if (isGivenUp) this.later(() => this.write(row, replaces, then))
    this.later(() => {
      if (this.hasRevisionOf(replaces)) this.row = row
      const isStored = this.row === row
      if (!isGivenUp) this.later(() => then(isStored))
    })
  }

  private later(task: () => void): void {
    const { random, troubleShare } = this
    this.run.cluster.after(random.integer(1, random.chance(troubleShare) ? STALL_MS : USUAL_MS), task)
  }
}
