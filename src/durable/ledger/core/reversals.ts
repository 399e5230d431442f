import type { LedgerLine, StoredLine } from '../entry.js'

/** How much later than its entry in the undo log an operation's line may be dated. */
export const LINE_LAG_MS = 1_000

/** Whether a line can be that of an operation which the undo log has at this time. */
export function isLineOf({ timeMs }: Pick<LedgerLine, 'timeMs'>, madeAtMs: number): boolean {
  return madeAtMs <= timeMs && timeMs <= madeAtMs + LINE_LAG_MS
}

const UNDO_BY = 'undo:'

/** What a reversal takes over from its original. */
type Original = Pick<StoredLine, 'timeMs' | 'origin'> & { readonly isMarked: boolean }

/**
 * Pairs the undos and compensations in one ledger with the lines that they reverse, so that a time range selects both or
 * neither. One whose original line is missing does not count, since it would stand for an operation that never happened.
 */
export class Reversals<Line extends StoredLine = StoredLine> {
  private readonly held: Line[] = []
  /** Each withdrawal that a held line may name, once it is found. */
  private readonly withdrawals = new Map<string | undefined, Original | undefined>()
  /** For each actor, storage and direction with an undo, its operations. */
  private readonly times = new Map<string, Original[]>()

  /** Takes lines from the newest to the oldest, and returns whether it has kept this one for `paired`. */
  holds(line: Line): boolean {
    const { origin, outcome, timeMs, undoes, withdrawalId } = line
    if (undoes || outcome === 'compensated') {
      this.held.push(line)
      this.withdrawals.set(withdrawalOf(line), undefined)
      if (undoes && !this.times.has(originalKey(line))) this.times.set(originalKey(line), [])
      return true
    }
    if (outcome !== 'durable' || this.held.length === 0) return false
    const original = { timeMs, isMarked: line.marks !== undefined, ...(origin && { origin }) }
    if (withdrawalId !== undefined && this.withdrawals.has(withdrawalId))
      this.withdrawals.set(withdrawalId, original)
    this.times.get(originalKey(line))?.push(original)
    return false
  }

  /** The held lines whose originals were found, each with the time and the origin of its original. */
  *paired(): IterableIterator<Line> {
    // A clock may have stepped back. Of operations at one time, an undo belongs to one that follows a mark.
    for (const times of this.times.values())
      times.sort(
        (left, right) => left.timeMs - right.timeMs || Number(right.isMarked) - Number(left.isMarked),
      )
    for (const line of this.held) {
      const original = this.withdrawals.get(withdrawalOf(line)) ?? this.undoneBy(line)
      if (!original) continue
      // The line of an earlier version has no marks, and whatever goes by them must treat its undo alike.
      const { isMarked, ...taken } = original
      const { marks: _, ...unmarked } = line
      yield { ...(isMarked ? line : (unmarked as Line)), ...(line.origin && { origin: undefined }), ...taken }
    }
  }

  private undoneBy(line: LedgerLine): Original | undefined {
    if (!line.undoes) return undefined
    const { timeMs } = line.undoes
    const found = firstFrom(this.times.get(originalKey(line))!, timeMs)
    return found !== undefined && found.timeMs - timeMs <= LINE_LAG_MS ? found : undefined
  }
}

/** The undo of a withdrawal, or of its compensation, bears the withdrawal's id in its actor. */
export function withdrawalOf({ by, undoes, withdrawalId }: LedgerLine): string | undefined {
  return undoes ? by?.slice(UNDO_BY.length) : withdrawalId
}

/** Equal for an operation and its undo. It lacks the item, which a rename may have changed between them. */
export function originalKey(line: LedgerLine): string {
  const { storage, type, undoes, world = '' } = line
  const isDeposit = type === (undoes ? 'withdraw' : 'deposit')
  return `${(undoes ?? line).by ?? ''}\n${world}\n${storage}\n${isDeposit}`
}

function firstFrom(ascending: readonly Original[], least: number): Original | undefined {
  let [low, high] = [0, ascending.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (ascending[middle]!.timeMs < least) low = middle + 1
    else high = middle
  }
  return ascending[low]
}
