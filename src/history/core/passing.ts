/**
 * Decides what a server sends to a keeper next, and whether the keeper takes it. The keeper's answer is the only state: each
 * batch names the position that it follows, so a repeat, a restart or a restore on either side never stores a line twice.
 */
import type { CopiedSpan, OwnRun } from '../../durable/ledger/core/spans.js'

/** How far a keeper's copy of a run reaches. */
export interface HeldRun {
  readonly run: string
  readonly upTo: number
  readonly isEnded: boolean
}

/** Where the next batch begins. */
export interface DueBatch {
  readonly run: OwnRun
  /** The end of the keeper's copy, or 0 if it has none. */
  readonly follows: number
  /** Above `follows` if lines are skipped, which the copy then shows as missing. */
  readonly after: number
}

/**
 * `runs` are oldest first. Lines up to `floor` are too far back to be sent. `isEnding` is set once the present run will write
 * no more. Returns undefined if the keeper has all that it is going to get.
 */
export function nextBatch(
  runs: readonly OwnRun[],
  held: readonly HeldRun[],
  floor: number,
  isEnding: boolean,
): DueBatch | undefined {
  const heldOf = ({ id }: OwnRun) => held.find(({ run }) => run === id)
  // What the keeper lacks before the newest run that it knows, it has removed for its age.
  const first = Math.max(0, runs.findLastIndex(heldOf))
  for (const run of runs.slice(first)) {
    const copy = heldOf(run)
    const isOpen = run.isCurrent && !isEnding
    if (copy && copy.upTo >= lastLineOf(run) && (copy.isEnded || isOpen)) continue
    if (!run.isCurrent && run.upTo <= floor) continue
    const follows = copy?.upTo ?? 0
    const skipped = floor > run.start ? floor : run.isShortened ? run.start : 0
    return { run, follows, after: Math.max(follows, skipped) }
  }
  return undefined
}

/** The position up to which a copy of the run must reach. It is 0 without lines, or the copy would seem to have some that the ledger lacks. */
export function lastLineOf({ isShortened, start, upTo }: OwnRun): number {
  return upTo === start && !isShortened ? 0 : upTo
}

export function heldRunOf(spans: readonly CopiedSpan[]): HeldRun {
  const { end, run, upTo } = spans.at(-1)!
  return { run: run.id, upTo, isEnded: end !== undefined }
}

/** Whether a batch continues the keeper's spans of its run. */
export function continues(spans: readonly CopiedSpan[] | undefined, follows: number): boolean {
  return (spans?.at(-1)?.upTo ?? 0) === follows
}
