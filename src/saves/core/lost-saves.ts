/**
 * Decides whether an outdated save is what a failover has left (invariant U23). A lagging replica, a second copy of the database and a
 * restored dump show the same save, so the servers that have stored the later ones are asked. Each of them is a *witness*.
 */

import { judgeByCheckpoint, type LineJudge } from '../../items/checkpoints/core/lacked-moves.js'
import type { FinishedHandover } from './handover.js'
import type { Openings } from './openings.js'
import type { SaveMark } from './save-mark.js'
import { isBehind, type SaveNumber } from './save-number.js'

/** The longest time between two writes that one failover is taken to have lost. */
export const MAX_LOST_MS = 5_000
/** The times of two witnesses are compared through the arrival of their answers, which is no more exact than this. */
const ANSWER_SKEW_MS = 1_000

/** What a save contains that no correction can make up for. The wire carries positions in this list. */
export const BURDENS = ['none', 'deal', 'correction'] as const

/** A save that a store has acknowledged. */
export interface StoredWrite {
  readonly mark: SaveMark
  /** The text of the checkpoint of the save that it has replaced, which is undefined for a player's first one. */
  readonly follows: string | undefined
  readonly line: string
  readonly number: number
  /** The wall time of its snapshot. */
  readonly savedMs: number
  /** The same for the save that it has replaced, if that was of the same session. */
  readonly previousMs: number | undefined
  readonly burden: (typeof BURDENS)[number]
  /** When it was acknowledged, by the monotonic clock of the server that holds this record. */
  readonly atMs: number
}

/** What one server knows of a player's saves. */
export interface Testimony {
  /** Its latest writes, oldest first. */
  readonly writes: readonly StoredWrite[]
  /** The text of the checkpoint that it has just read in its own store. It reads only if it has writes. */
  readonly found: string | undefined
  /** Whether that store also lacks a write of another player, which lies more than `MAX_LOST_MS` from the loss in the request. */
  readonly lacksMore: boolean
  /** Whether its undo log still follows the last write. */
  readonly isUnreconciled: boolean
  /** The running time of the latest mark that a move of this player has followed in this process. */
  readonly movedAfterMs: number | undefined
}

/** When the writes of a player were lost, so that any server can tell whether the store lacks much earlier or later ones. */
export interface LossTimes extends Pick<StoredWrite, 'atMs' | 'savedMs'> {
  /** A wall time that is no later than the save which has remained. The other two times are those of the last lost write. */
  readonly keptMs: number
}

/** The writes that have followed a save, and that its store has lost. */
export interface LostSaves {
  /** The one that has replaced the save comes first. */
  readonly writes: readonly StoredWrite[]
  /** The last marks of those sessions that may still run, or have moves to undo. */
  readonly sessions: readonly SaveMark[]
  /** Every server that has answered. */
  readonly asked: readonly string[]
  /** Whether the witnesses know that no move has followed the save, so that their ledgers have nothing to add. */
  readonly isIdle: boolean
}

/** An outdated save, with the numbers that the mesh has recorded for its player. */
export interface OutdatedCopy {
  readonly mark: SaveMark
  readonly number: SaveNumber
  readonly recorded: readonly SaveNumber[]
}

const UNKNOWN = 'no running server shows that a failover has lost all later saves within a few seconds'
const TOO_LONG = 'the store lacks more than a few seconds of writes, as after a restore or two failovers'
const BURDENED = {
  deal: 'a lost save had a deal, whose other side may be stored',
  correction: 'its correction after a failover was lost too',
} as const

/** `outcomes` are the reconciliations that the save is the first to contain. */
export function burdenOf(outcomes: readonly FinishedHandover[], isInCut: boolean): StoredWrite['burden'] {
  if (isInCut) return 'deal'
  // A second correction would name the same moves again, and an operator would return them twice.
  const hasNamedMoves = outcomes.some((each) => each.state === 'reconciled' && each.uncorrected?.length)
  return hasNamedMoves ? 'correction' : 'none'
}

/** Returns the lost saves, or else why the copy stays refused, as a clause. */
export function judgeLoss(
  copy: OutdatedCopy,
  testimonies: ReadonlyMap<string, Testimony>,
): LostSaves | string {
  const all = [...testimonies.values()].flatMap(({ writes }) => writes)
  const writes = descendantsOf(copy.mark.checkpoint.text, all)
  if (writes.length === 0) return UNKNOWN
  const witnesses = [...testimonies].filter(([server]) => writes.some(({ mark }) => mark.owner === server))
  const differing = witnesses.find(([, { found }]) => found !== copy.mark.checkpoint.text)
  if (differing) return `server ${differing[0]} finds another save in its store`
  if (spanOf(writes) > MAX_LOST_MS || [...testimonies.values()].some(({ lacksMore }) => lacksMore))
    return TOO_LONG
  const firstMs = Math.min(...writes.map(({ atMs }) => atMs))
  const others = all.filter((write) => !writes.includes(write))
  if (hasUnexplainedSession(copy, writes, others, firstMs)) return UNKNOWN
  for (const { burden } of writes) if (burden !== 'none') return BURDENED[burden]
  const sessions = witnesses.flatMap(([, { isUnreconciled, writes: own }]) => {
    const { mark } = own.at(-1)!
    return isUnreconciled && !mark.isClean ? [mark] : []
  })
  // The moves that have followed an open save are known only to the process that has gone on with its session.
  const isSeamless = copy.mark.isClean || writes[0]!.previousMs !== undefined
  const isIdle = isSeamless && !hasMoved([copy.mark, ...writes.map(({ mark }) => mark)], testimonies)
  return { writes, sessions, asked: [...testimonies.keys()], isIdle }
}

/**
 * Returns the saves of a player who has none in the store, if they all lie within the time that a failover loses. A session that may
 * still run stores its save again, and has lost nothing.
 */
export function judgeFirstLoss(
  recorded: readonly SaveNumber[],
  testimonies: ReadonlyMap<string, Testimony>,
): LostSaves | undefined {
  const answers = [...testimonies.values()]
  const all = answers.flatMap(({ writes }) => writes)
  const writes = descendantsOf(undefined, all)
  const last = writes.at(-1)
  if (!last || writes.length < all.length || isBehind(last, recorded)) return undefined
  if (spanOf(writes) > MAX_LOST_MS || writes.some(({ burden }) => burden !== 'none')) return undefined
  if (answers.some(({ found, isUnreconciled }) => found !== undefined || isUnreconciled)) return undefined
  const marks = writes.map(({ mark }) => mark)
  return { writes, sessions: [], asked: [...testimonies.keys()], isIdle: !hasMoved(marks, testimonies) }
}

/** `openings` are those of the save that has remained. */
export function timesOfLoss(openings: Openings, { writes }: LostSaves): LossTimes {
  const { atMs, savedMs } = writes.at(-1)!
  return { keptMs: earliestTimeOf(openings, writes[0]), savedMs, atMs }
}

/** A wall time that is no later than the save with these openings. `successor` is the write that has replaced it. */
export function earliestTimeOf({ entries }: Openings, successor: StoredWrite | undefined): number {
  const { sinceMs, untilMs = sinceMs } = entries.at(-1)!
  return successor?.previousMs ?? untilMs
}

/** Whether both name the same writes, and the later has no witness or first move that the earlier lacks. */
export function isSameLoss(earlier: LostSaves, later: LostSaves): boolean {
  const marksOf = ({ writes }: LostSaves) => writes.map(({ mark }) => mark.text).join('\n')
  if (earlier.isIdle && !later.isIdle) return false
  return marksOf(earlier) === marksOf(later) && later.asked.every((server) => earlier.asked.includes(server))
}

/**
 * Orders the lines of a witness by its own marks, so that no clock decides. Any other server that has answered has had no later session,
 * and a line that says otherwise is a doubt.
 */
export function judgeByLostSaves(outdated: SaveMark, { asked, writes }: LostSaves): LineJudge {
  const judges = new Map<string, LineJudge>()
  for (const { checkpoint, owner } of [outdated, ...writes.map(({ mark }) => mark)])
    if (!judges.has(owner)) judges.set(owner, judgeByCheckpoint(checkpoint))
  return (line) => {
    const judge = judges.get(line.serverId)
    if (judge) return judge(line)
    return asked.includes(line.serverId) && line.mayPrecede ? false : undefined
  }
}

/** Whether a move has followed any of these marks on its server. */
function hasMoved(marks: readonly SaveMark[], testimonies: ReadonlyMap<string, Testimony>): boolean {
  return marks.some(({ checkpoint, owner }) => {
    const movedAfterMs = testimonies.get(owner)?.movedAfterMs
    return movedAfterMs !== undefined && movedAfterMs >= checkpoint.madeMs
  })
}

function spanOf(writes: readonly StoredWrite[]): number {
  const times = writes.map(({ atMs }) => atMs)
  return Math.max(...times) - Math.min(...times)
}

/** Each write comes after the one that it has replaced. A write that a server has forgotten cuts off all that have followed it. */
function descendantsOf(origin: string | undefined, all: readonly StoredWrite[]): StoredWrite[] {
  const reached = new Set([origin])
  const found: StoredWrite[] = []
  for (const checkpoint of reached)
    for (const write of all.filter(({ follows }) => follows === checkpoint)) {
      found.push(write)
      reached.add(write.mark.checkpoint.text)
    }
  return found
}

/** Whether the save has had a session that the lost writes do not lead to. */
function hasUnexplainedSession(
  { mark, number, recorded }: OutdatedCopy,
  lost: readonly StoredWrite[],
  others: readonly StoredWrite[],
  firstMs: number,
): boolean {
  const latestOf = (line: string) => ({
    line,
    number: Math.max(...[number, ...lost].filter((each) => each.line === line).map((each) => each.number)),
  })
  const isLater = (write: StoredWrite) => {
    if (write.line !== number.line) return write.atMs > firstMs - ANSWER_SKEW_MS
    if (write.number !== number.number) return write.number > number.number
    return write.mark.owner === mark.owner && write.mark.checkpoint.madeMs > mark.checkpoint.madeMs
  }
  return others.some(isLater) || [number, ...lost].some(({ line }) => isBehind(latestOf(line), recorded))
}
