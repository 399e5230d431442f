import { InvalidArgumentError } from '../base/model/errors.js'
import type { Limit } from '../base/util/deadline.js'
import { grouped } from '../base/util/grouped.js'
import { parseMark } from '../durable/checkpoints/mark.js'
import { showsUndone } from '../durable/ledger/core/crash-gaps.js'
import { type DealLine, standingDeals } from '../durable/ledger/core/deals.js'
import { LINE_LAG_MS, Reversals, withdrawalOf } from '../durable/ledger/core/reversals.js'
import { serverOfRun } from '../durable/ledger/core/spans.js'
import type { LedgerGap, LedgerLine } from '../durable/ledger/entry.js'
import { measureOffsetMs, offsetOfCopyMs, offsetOfMeshMs } from '../history/clock-offsets.js'
import type { HistoryParts } from '../history/history-parts.js'
import { type ReadEntry, readLines } from '../history/read-lines.js'
import { runsOf, type Survey, surveyLedgers } from '../history/survey.js'
import { type Openings, openingsBetween, replicaTag } from '../saves/core/openings.js'
import { orderOf, SAVE_TIME_SLACK_MS } from './core/line-order.js'
import { type SaveTime, saveTimeBy } from './core/save-time.js'
import { doubtsAbout, type Evidence, type LedgerDoubt } from './ledger-doubts.js'

type ServerLine = Extract<ReadEntry, LedgerLine>
type PairedUndo = ServerLine & { readonly reversal: ServerLine }

/** What the ledgers of all servers say about a scope since one of its saves. */
export interface LinesAfterMark {
  /**
   * The operations that the save lacks, oldest first, with the undos and compensations that have reversed some of them. The
   * sum of `effectOf` over them is what has moved through storages since.
   */
  readonly lines: readonly ServerLine[]
  /** The deals that the save lacks, without those that were undone. */
  readonly deals: readonly (ServerLine & DealLine)[]
  /** Why the lines may be incomplete. */
  readonly doubts: readonly LedgerDoubt[]
  /** The lines that only a guess about the clocks puts on one side of the save. */
  readonly byClock: readonly ServerLine[]
}

interface SavedCheckpoint {
  readonly mark: string
  readonly savedAtMs: number
  /** Whether that time is by the clock of the mark's server. Otherwise it may be by any. */
  readonly isDatedByOwner: boolean
  /** The lists in that save, and in the present one. */
  readonly openings?: { readonly earlier: Openings | undefined; readonly present: Openings | undefined }
  readonly visits?: Evidence['visits']
  /** Whether sessions in other processes have had the save, so that the gap of a crash says if it concerns them. */
  readonly isOfSession?: boolean
}

/**
 * Finds the lines of a scope that follow the mark of a checkpoint. Marks order the lines of their own replica exactly. Those of
 * different replicas have no order, so the save's list of openings decides there, or else the time.
 * @throws InvalidArgumentError, AbortedError, DiskError
 */
export async function linesAfterMark(
  host: HistoryParts,
  checkpoint: SavedCheckpoint,
  limit: Limit,
): Promise<LinesAfterMark> {
  const { asWritten, doubts, entries, orderOfLine } = await readAroundMark(host, checkpoint, limit)
  const byClock: ServerLine[] = []
  const follows = (line: ServerLine): boolean => {
    const order = orderOfLine(line)
    if (order.isGuess) byClock.push(line)
    return order.follows
  }
  const lines = [...grouped(asWritten, (line) => line.serverId).values()].flatMap((ofServer) =>
    lackedOf(ofServer, follows),
  )
  const deals = standingDeals(entries).filter(follows)
  return { lines: lines.sort((left, right) => left.timeMs - right.timeMs), deals, doubts, byClock }
}

/** Reads the lines of a scope from shortly before a save on, and says what may be missing among those that follow it. */
export async function readAroundMark(host: HistoryParts, checkpoint: SavedCheckpoint, limit: Limit) {
  const { isDatedByOwner, savedAtMs, visits = [] } = checkpoint
  const saved = parseMark(checkpoint.mark)
  if (!saved) throw new InvalidArgumentError('mark: no text of a checkpoint')
  const { scope } = saved.facts
  const survey = await surveyLedgers(host, limit)
  const { offsets, unmeasured } = await measureClocks(host, survey, limit)
  // A clock that nobody has measured is taken to agree with the mesh's time, or else with this server's.
  const unknown = [offsetOfMeshMs(host), 0]
  const ofSaver = (isDatedByOwner && offsets.get(saved.serverId)) || [
    0,
    ...unknown,
    ...[...offsets.values()].flat(),
  ]
  const timeOn = (serverId: string): SaveTime =>
    saveTimeBy(offsets.get(serverId) ?? unknown, ofSaver, savedAtMs)
  const firstMs = Math.min(...['', ...offsets.keys()].map((serverId) => timeOn(serverId).earliestMs))
  const { asWritten, entries, shortfalls } = await readLines(
    host,
    { scope, deals: true, sinceMs: firstMs - SAVE_TIME_SLACK_MS },
    limit,
  )

  const { earlier, present } = checkpoint.openings ?? {}
  const openings = openingsBetween(earlier, present)
  const replicas = new Map(runsOf(survey).map(({ id, replica }) => [id, replicaTag(replica)]))
  const saver = saverOf(survey, saved.serverId, checkpoint)
  const orderOfLine = (line: ServerLine) => {
    const replica = replicas.get(line.run ?? '')
    const isOfSaver = line.serverId === saved.serverId && replica !== undefined && replica === saver
    const time = isOfSaver && isDatedByOwner ? saveTimeBy([], [], savedAtMs) : timeOn(line.serverId)
    return orderOf(
      { ...line, replica, isOfSaver },
      { mark: saved.facts, before: earlier?.entries, since: openings },
      time,
    )
  }
  const all = asWritten.filter((entry) => entry.type !== 'gap')
  const servers = [...new Set(all.map((line) => line.serverId))]

  const sinceMsOn = (serverId: string) => timeOn(serverId).earliestMs
  const isHarmlessCrash = ({ reason, serverId, unsure = [] }: Extract<ReadEntry, LedgerGap>) => {
    if (!checkpoint.isOfSession || reason !== 'crash') return false
    const lines = all.filter((line) => line.serverId === serverId && line.outcome === 'durable')
    return unsure
      .filter((moves) => (moves.scope ?? scope) === scope && moves.untilMs >= sinceMsOn(serverId))
      .every((moves) => moves.scope !== undefined && showsUndone(moves, lines))
  }
  const gaps = entries.filter((entry) => entry.type === 'gap').filter((gap) => !isHarmlessCrash(gap))
  const doubts = await doubtsAbout(
    host,
    { scope, survey, shortfalls, gaps, openings, visits, sinceMsOn },
    limit,
  )
  for (const serverId of unmeasured.filter((each) => servers.includes(each) || each === saved.serverId))
    doubts.push({
      serverId,
      message: `the clock of server ${serverId} could not be read in time`,
      isAway: true,
    })
  return { asWritten: all, entries, doubts, orderOfLine }
}

/** The tag of the replica that has written the save. A save of 0.6.0 does not say it, so the runs of that name have to. */
function saverOf(
  survey: Survey,
  serverId: string,
  { isDatedByOwner, openings, savedAtMs }: SavedCheckpoint,
): string | undefined {
  const listed = openings?.earlier?.entries.at(-1)
  if (listed?.serverId === serverId) return listed.replica
  const runs = runsOf(survey).filter(
    ({ beganMs, id }) => serverOfRun(id) === serverId && beganMs <= savedAtMs,
  )
  const replicas = new Set(
    runs.sort((left, right) => right.beganMs - left.beganMs).map(({ replica }) => replica),
  )
  const [latest] = replicas
  return latest !== undefined && (isDatedByOwner || replicas.size === 1) ? replicaTag(latest) : undefined
}

/**
 * Selects what a save lacks among the lines of one server. An undo counts with its original, which no save contains. A
 * compensation also counts by itself, since it takes back what a save may contain.
 */
function lackedOf(asWritten: readonly ServerLine[], follows: (line: ServerLine) => boolean): ServerLine[] {
  const durable = asWritten.filter(({ outcome }) => outcome === 'durable')
  const lines = durable.filter((line) => !line.undoes && follows(line))
  const withdrawals = new Set(lines.map(({ withdrawalId }) => withdrawalId))
  for (const line of asWritten)
    if (line.outcome === 'compensated' && (withdrawals.has(line.withdrawalId) || follows(line)))
      lines.push(line)
  // A paired undo has the time and the marks of its original, but it names the item as of its own time.
  for (const paired of pairedUndos(durable)) if (follows(paired)) lines.push(paired.reversal)
  return lines
}

/**
 * Pairs the undos of one server with their originals. Its runs may have come from different sources, such as its own ledger
 * and a keeper's copies, which only a clock orders. An original may therefore be any move of another run.
 */
function* pairedUndos(asWritten: readonly ServerLine[]): Iterable<PairedUndo> {
  const newestFirst = asWritten.map((line) => ({ ...line, reversal: line })).reverse()
  const moves = newestFirst.filter(({ undoes }) => !undoes)
  for (const [run, ofRun] of grouped(newestFirst, (line) => line.run)) {
    const undos = ofRun.filter(({ undoes }) => undoes)
    if (undos.length === 0) continue
    const reversals = new Reversals<PairedUndo>()
    // Even one run may have come from several sources, but its positions order it.
    for (const line of ofRun.toSorted((left, right) => right.position - left.position)) reversals.holds(line)
    for (const move of possibleOriginals(undos, moves)) if (move.run !== run) reversals.holds(move)
    yield* reversals.paired()
  }
}

/** Spares each run the keys of all moves of a long history. */
function possibleOriginals(undos: readonly ServerLine[], moves: readonly PairedUndo[]): PairedUndo[] {
  const times = undos.map(({ undoes }) => undoes!.timeMs).sort((left, right) => left - right)
  const [sinceMs, untilMs] = [times[0]!, times.at(-1)! + LINE_LAG_MS]
  const withdrawals = new Set(undos.map(withdrawalOf))
  return moves.filter(
    ({ timeMs, withdrawalId }) => (sinceMs <= timeMs && timeMs <= untilMs) || withdrawals.has(withdrawalId),
  )
}

/** The offsets of a server say how far its clock is ahead of this one's now, and how far it was in the spans that keepers have copied. */
async function measureClocks(host: HistoryParts, { answers, histories }: Survey, limit: Limit) {
  const offsets = new Map<string, number[]>()
  const unmeasured: string[] = []
  const measure = async (serverId: string) => {
    const offsetMs = await measureOffsetMs(host, serverId, limit)
    if (offsetMs === undefined) unmeasured.push(serverId)
    else offsets.set(serverId, [offsetMs])
  }
  await Promise.all(answers.filter(({ details }) => details).map(({ serverId }) => measure(serverId)))
  for (const [serverId, { spans }] of histories) {
    const latestFirst = spans.toSorted((left, right) => right.untilMs - left.untilMs)
    const ofCopies = latestFirst.map((span) => offsetOfCopyMs(host, span))
    if (ofCopies.length > 0) offsets.set(serverId, [...(offsets.get(serverId) ?? []), ...ofCopies])
  }
  return { offsets, unmeasured }
}
