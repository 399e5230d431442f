import type { WriteGroup } from '../../durable/commit/write-group.js'
import { originalKey } from '../../durable/ledger/core/reversals.js'
import { type LedgerLine, latestMsOf, type StoredLine } from '../../durable/ledger/entry.js'
import { MAX_MOVES_OF_SUM } from '../../durable/ledger/summed-lines.js'

/** The most lines that are held. It takes 500 busy machines four minutes to reach it. Further moves get lines of their own. */
export const MAX_HELD_LINES = 131_072
/** The most tracks, which is two for each container that can be attached. Further ones hold no lines. */
const MAX_TRACKS = 131_072
/** A move is held only if the written lines of its track are older by this much, which is less than the time between two rounds. */
const APART_MS = 100

/** The line of one move of a container. */
export interface HeldLine {
  readonly line: StoredLine
  /** The commit that carries the move. */
  readonly group: WriteGroup
  /** The number of the move in the undo log. */
  readonly number: number
  /** A rename can give a key to another item, so only lines with the same revision of the names are added up. */
  readonly namesRevision: number
}

/** The lines that an undo cannot tell apart except by their times: those of one actor, storage and direction. */
export interface Track {
  /** Oldest first. They all have the same scope. */
  readonly held: HeldLine[]
  /** The latest time among the lines that were written. */
  writtenMs: number
}

/**
 * Holds back the lines of containers' moves until a save has made them final, and then writes one sum for each item (invariant G7).
 *
 * Readers of every release pair an undo with the next line of its track, within a second of the undone move (`Reversals`).
 * Two rules keep that pairing right. A move that can still be undone is never part of a sum, so an undo never
 * reverses a part of a line in the files. And every written line of a track is older than every held one. That tells `lostLines` which
 * lines a crash has lost, and keeps the undo of one that stays lost from finding the line of another move.
 */
export class HeldLines {
  /** At most `MAX_TRACKS`, by `originalKey`. `forgetBefore` removes the idle ones. */
  private readonly byKey = new Map<string, Track>()
  /** The tracks that hold lines. A scope is removed with the last of them. */
  private readonly byScope = new Map<string, Set<Track>>()
  private lines = 0

  constructor(private readonly write: (line: LedgerLine, group: WriteGroup) => void) {}

  get isEmpty(): boolean {
    return this.byKey.size === 0
  }

  tracks(): Iterable<Track> {
    return this.byKey.values()
  }

  /** The held lines whose moves the journal holds (invariant G1). */
  *durableLines(): Iterable<LedgerLine> {
    for (const { held } of this.byKey.values())
      for (const { group, line } of held) if (group.durable.reached) yield line
  }

  hasScope(scope: string): boolean {
    return this.byScope.has(scope)
  }

  /** Returns the track of a line. Only the line of a container begins a new one. */
  trackOf(line: LedgerLine, isOfContainer: boolean): Track | undefined {
    if (this.isEmpty && !isOfContainer) return undefined
    const key = originalKey(line)
    if (isOfContainer && !this.byKey.has(key) && this.byKey.size < MAX_TRACKS)
      this.byKey.set(key, { held: [], writtenMs: Number.NEGATIVE_INFINITY })
    return this.byKey.get(key)
  }

  /** Returns false if the line cannot be held. Containers of different saves share a track if they have the same name. */
  hold(track: Track, held: HeldLine): boolean {
    const scope = scopeOf(held)
    const isShared = track.held.length > 0 && scopeOf(track.held[0]!) !== scope
    if (isShared || !isApart(track, held) || this.lines >= MAX_HELD_LINES) return false
    if (track.held.length === 0) this.byScope.set(scope, (this.byScope.get(scope) ?? new Set()).add(track))
    track.held.push(held)
    this.lines += 1
    return true
  }

  /** Call it before a line of the track is written without having been held. */
  makeWayFor(track: Track, { timeMs }: LedgerLine): void {
    this.release(track)
    track.writtenMs = Math.max(track.writtenMs, timeMs)
  }

  /** Writes the lines of a track one by one. */
  release(track: Track): void {
    for (const held of this.take(track, track.held.length)) this.writeOn(track, held)
  }

  /** Writes the sums of a scope's moves below that number, which no save can undo any more. */
  sumBelow(scope: string, number: number): void {
    for (const track of this.byScope.get(scope) ?? []) {
      const final = track.held.findLastIndex((held) => held.number < number) + 1
      for (const sum of sumsOf(this.take(track, final))) this.writeOn(track, sum)
      // The clock may have stepped back between the moves.
      if (!track.held.every((held) => isApart(track, held))) this.release(track)
    }
  }

  /** Removes the tracks that hold no lines, and have had none since that wall time. */
  forgetBefore(timeMs: number): void {
    for (const [key, { held, writtenMs }] of this.byKey)
      if (held.length === 0 && writtenMs < timeMs) this.byKey.delete(key)
  }

  private writeOn(track: Track, { group, line }: HeldLine): void {
    track.writtenMs = Math.max(track.writtenMs, latestMsOf(line))
    this.write(line, group)
  }

  private take(track: Track, count: number): HeldLine[] {
    const taken = track.held.splice(0, count)
    this.lines -= taken.length
    if (taken.length === 0 || track.held.length > 0) return taken
    const scope = scopeOf(taken[0]!)
    const tracks = this.byScope.get(scope)!
    tracks.delete(track)
    if (tracks.size === 0) this.byScope.delete(scope)
    return taken
  }
}

function scopeOf({ line }: HeldLine): string {
  return line.scopes![0]!
}

function isApart({ writtenMs }: Track, { line }: HeldLine): boolean {
  return line.timeMs > writtenMs + APART_MS
}

/** A sum ends where the clock has stepped back, so that its first and last moves enclose the others. */
function sumsOf(lines: readonly HeldLine[]): HeldLine[] {
  const sums: HeldLine[][] = []
  const open = new Map<string, HeldLine[]>()
  for (const held of lines) {
    const { item, marks, timeMs } = held.line
    const key = `${held.namesRevision}\n${marks![0]}\n${item}`
    const sofar = open.get(key)
    if (sofar && sofar.length < MAX_MOVES_OF_SUM && sofar.at(-1)!.line.timeMs <= timeMs) sofar.push(held)
    else {
      sums.push([held])
      open.set(key, sums.at(-1)!)
    }
  }
  return sums.map(sumOf)
}

/** A sum has the time of its first move. It waits for the commit of its last one, since commits become durable in order. */
function sumOf(lines: readonly HeldLine[]): HeldLine {
  if (lines.length === 1) return lines[0]!
  const moves = lines.map(({ line: { amount, timeMs } }) => ({ amount, timeMs }))
  const amount = moves.reduce((sum, move) => sum + move.amount, 0n)
  return { ...lines.at(-1)!, line: { ...lines[0]!.line, amount, moves } }
}
