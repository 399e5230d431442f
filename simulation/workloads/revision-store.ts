import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Holder } from '../../src/saves/core/handover.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import type { Run } from '../run/run.js'

const USUAL_MS = 30
const STALL_MS = 2_000

/** A player's items, including those in flight and owed, with the stamp of the game API. */
export interface PlayerRow {
  readonly held: number
  readonly mark?: string
  readonly position?: number
  readonly number?: string | undefined
  readonly closed?: boolean
  readonly carried: readonly string[]
  /** The last mark that the row has had of each other server. */
  readonly replaced?: readonly string[]
  /** The game that has the save open, if it closes sessions on request. */
  readonly holder?: Holder | undefined
  /** Whether a claim has written the row, which a real store shows by the form of the revision. */
  readonly isClaim?: true
}

/** The marks that a session has replaced by loading a row. */
export function replacedBy(session: string, { mark, replaced = [] }: PlayerRow): string[] {
  const { owner } = parseSaveMark(session)!
  return (mark ? [mark, ...replaced] : replaced).filter((each) => parseSaveMark(each)!.owner !== owner)
}

/** One player's row in a database. Requests and answers are slow or lost, and a write compares a revision. */
export class RevisionStore {
  /** The share of messages that stall, and of answers that the caller gives up on. */
  troubleShare: number
  /** How many rows have been stored, and when the last one was. */
  revision = 0
  storedUs = 0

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

  read(then: (row: PlayerRow, revision: number) => void): void {
    this.later(() => {
      const { revision, row } = this
      this.later(() => then(row, revision))
    })
  }

  /** Repeats the write until an answer arrives. The attempts that were given up may reach the store at any time. */
  write(row: PlayerRow, replaces: PlayerRow, then: (isStored: boolean) => void, onStore?: () => void): void {
    const isGivenUp = this.random.chance(this.troubleShare)
    if (isGivenUp) this.later(() => this.write(row, replaces, then, onStore))
    this.later(() => {
      if (this.hasRevisionOf(replaces)) {
        onStore?.()
        this.row = row
        this.revision++
        this.storedUs = this.run.nowUs
      }
      const isStored = this.row === row
      if (!isGivenUp) this.later(() => then(isStored))
    })
  }

  private later(task: () => void): void {
    const { random, troubleShare } = this
    this.run.cluster.after(random.integer(1, random.chance(troubleShare) ? STALL_MS : USUAL_MS), task)
  }
}
