import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { contentHash } from '../../../base/util/content-hash.js'

/**
 * One start of a server. A line is identified by its run and its position, since positions repeat after a restore from a
 * backup and under a reused name.
 */
export interface Run {
  /** The server's name, a slash, and a text that differs between starts. */
  readonly id: string
  readonly replica: ReplicaId
  /** Wall time of that server. */
  readonly beganMs: number
  /** The id of the run that wrote the lines before it, `UNNAMED_RUN` if that has none, or undefined if there were no lines. */
  readonly previous: string | undefined
}

/** Stands for the runs of earlier versions, and in a rollback also for those of files whose header is damaged. */
export const UNNAMED_RUN = 'unnamed'

/** The lines of a run whose positions are above `after` and at most `upTo`. An `after` of 0 is the run's beginning. */
export type Positions = readonly [after: number, upTo: number]

/** By the id of a run, some ranges of its lines that do not overlap. */
export type RunRanges = ReadonlyMap<string, readonly Positions[]>

/** Where a line was first written. */
export interface Origin {
  readonly run: string
  readonly position: number
  /** Set if it was read from the ledger of that server, and not from a copy. */
  readonly isOwn?: boolean
}

/** The part of a run that its server's own ledger holds. */
export interface OwnRun extends Run {
  /** A position before all lines of the run that remain, and not before any line of an earlier run. */
  readonly start: number
  /** Whether its first lines have been removed. */
  readonly isShortened: boolean
  /** The position of its last line, not counting those of machines. */
  readonly upTo: number
  readonly isCurrent: boolean
}

/** A stretch of a run of which a keeper holds the players' lines. */
export interface CopiedSpan {
  readonly run: Run
  readonly after: number
  readonly upTo: number
  /** The wall times of its first line, and up to which it is complete. Without lines, the first may be the later one. */
  readonly sinceMs: number
  readonly untilMs: number
  /** Set if the run ends with this span: 'left' if its server was leaving the mesh. */
  readonly end: 'stopped' | 'left' | undefined
  /** Whether the server's ledger had lines of machines, which are not passed on. */
  readonly lacksMachines: boolean
  /** The worlds whose lines the keeper has left out, because it does not hold their writes. */
  readonly lacksWorlds: readonly string[]
  /** How far the server's clock was ahead of the time on which the mesh agrees. */
  readonly clockOffsetMs: number
  /** The time of the oldest move that a line behind this span may undo. Undefined if there is none. */
  readonly unsavedSinceMs?: number | undefined
  /** The last replica of the name that had left or was retired before this one. */
  readonly predecessor?: ReplicaId | undefined
}

/** A restored directory repeats a replica and its count of starts, but not the time as well. */
export function runOf(
  { replica, starts }: { readonly replica: ReplicaId; readonly starts: number },
  wallMs: number,
): Omit<Run, 'previous'> {
  const id = `${serverOfReplica(replica)}/${contentHash(`${replica} ${starts} ${wallMs}`).slice(0, 12)}`
  return { id, replica, beganMs: Math.max(0, Math.floor(wallMs)) }
}

export function serverOfRun(id: string): string {
  return id.slice(0, id.indexOf('/'))
}

export function isWithin({ position, run }: Origin, ranges: RunRanges): boolean {
  return ranges.get(run)?.some(([after, upTo]) => after < position && position <= upTo) === true
}

/** Adds a span to those of its run, which it extends if it follows the last one directly. */
export function addSpan(byRun: Map<string, CopiedSpan[]>, span: CopiedSpan): void {
  const spans = byRun.get(span.run.id) ?? []
  byRun.set(span.run.id, spans)
  const last = spans.at(-1)
  if (last?.upTo !== span.after) {
    spans.push(span)
    return
  }
  // Of two statements about the same position, the later time is the better one, and an end stays.
  const isRestated = span.upTo === last.upTo
  const isWorse =
    isRestated &&
    (span.unsavedSinceMs ?? Number.POSITIVE_INFINITY) < (last.unsavedSinceMs ?? Number.POSITIVE_INFINITY)
  spans[spans.length - 1] = {
    ...span,
    ...(isWorse && { unsavedSinceMs: last.unsavedSinceMs }),
    ...(isRestated && { end: span.end ?? last.end }),
    after: last.after,
    sinceMs: Math.min(last.sinceMs, span.sinceMs),
    untilMs: Math.max(last.untilMs, span.untilMs),
    lacksMachines: last.lacksMachines || span.lacksMachines,
    lacksWorlds: [...new Set([...last.lacksWorlds, ...span.lacksWorlds])],
  }
}

/** The last run that began before a position of a server's own ledger. */
export function runAt(runs: readonly OwnRun[], position: number): OwnRun | undefined {
  return runs.findLast(({ start }) => start < position)
}

/** The origin of a line in a server's own ledger, or undefined if an earlier version wrote it. */
export function originIn(runs: readonly OwnRun[], position: number): Origin | undefined {
  const run = runAt(runs, position)
  return run && { run: run.id, position, isOwn: true }
}
