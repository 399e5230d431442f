/** Finds what the ledgers lack of one player. What they lack of a server counts only for the times at which that server had the save. */
import type { Limit } from '../base/util/deadline.js'
import { isoTime } from '../base/util/time-text.js'
import { type Run, serverOfRun } from '../durable/ledger/core/spans.js'
import type { LedgerGap } from '../durable/ledger/entry.js'
import { askLedger } from '../history/ask-ledger.js'
import { type LedgerPeriod, overlaps } from '../history/core/server-history.js'
import type { LedgerShortfall } from '../history/core/shortfalls.js'
import type { HistoryParts } from '../history/history-parts.js'
import { runsOf, type Survey } from '../history/survey.js'
import { type Opening, replicaTag, UNKNOWN_TAG } from '../saves/core/openings.js'

/** These gaps stand for lines that would have followed all the lines before them. That of a restored directory is written late. */
const AT_THE_END: ReadonlySet<LedgerGap['reason']> = new Set(['crash', 'off'])
/** A ledger that has a line from so long after a logout had synced that session's lines. */
const SYNCED_AFTER_MS = 5_000
/** Other gaps may directly precede one. */
const ENTRIES_BEFORE_GAP = 8

/** Why the lines of a player may be incomplete. */
export interface LedgerDoubt {
  readonly serverId: string
  readonly message: string
  /** The server has not answered, so a later reading may find its lines. */
  readonly isAway?: boolean
}

export interface Evidence {
  readonly scope: string
  readonly survey: Survey
  readonly shortfalls: readonly LedgerShortfall[]
  readonly gaps: readonly (LedgerGap & { readonly serverId: string })[]
  /** The processes that have had the save since. Undefined if any may have. */
  readonly openings: readonly Opening[] | undefined
  /** Where the player's earlier saves were written, and when by the clock of that server. They stand in for unknown openings. */
  readonly visits: readonly { readonly serverId: string; readonly timeMs: number }[]
  /** The earliest time that the save may have by a server's clock. */
  sinceMsOn(serverId: string): number
}

export async function doubtsAbout(
  host: HistoryParts,
  evidence: Evidence,
  limit: Limit,
): Promise<LedgerDoubt[]> {
  const { gaps, openings, shortfalls, sinceMsOn } = evidence
  const concernsPlayer = ({ cause, period = { sinceMs: 0 }, serverId }: LedgerShortfall) => {
    if (cause === 'machines') return evidence.scope.startsWith('world:')
    // A keeper's answer may have been cut within its copies of any server.
    if (!openings || cause === 'truncated') return overlaps(period, { sinceMs: sinceMsOn(serverId) })
    if (cause === 'removed' && !overlaps(period, { sinceMs: sinceMsOn(serverId) })) return false
    // An opening is dated by the same clock as the period, so no guess about the save's time is needed.
    return openings.some((opening) => opening.serverId === serverId && meets(opening, period))
  }
  const doubts: LedgerDoubt[] = shortfalls.filter(concernsPlayer).map(({ cause, message, serverId }) => ({
    serverId,
    message: `server ${message}`,
    isAway: cause === 'away',
  }))
  for (const gap of gaps.filter(({ serverId, timeMs }) => timeMs >= sinceMsOn(serverId))) {
    const { reason, serverId } = gap
    if (await mayHideMoves(host, gap, openings, limit))
      doubts.push({ serverId, message: `the ledger of server ${serverId} has a gap (${reason})` })
  }
  const named = new Set(doubts.map(({ serverId }) => serverId))
  return [...doubts, ...unrecorded(evidence).filter(({ serverId }) => !named.has(serverId))]
}

function meets({ sinceMs, untilMs }: Opening, period: LedgerPeriod): boolean {
  return overlaps(period, { sinceMs, untilMs: untilMs === undefined ? undefined : untilMs + 1 })
}

async function mayHideMoves(
  host: HistoryParts,
  { reason, serverId, timeMs }: Evidence['gaps'][number],
  openings: Evidence['openings'],
  limit: Limit,
): Promise<boolean> {
  if (!openings) return true
  // The time of a damage is that of a line beside it.
  const before = openings.filter(
    (each) => each.serverId === serverId && (each.sinceMs <= timeMs || reason === 'damage'),
  )
  if (before.length === 0) return false
  const syncedMs =
    Math.max(...before.map(({ untilMs = Number.POSITIVE_INFINITY }) => untilMs)) + SYNCED_AFTER_MS
  if (!AT_THE_END.has(reason) || syncedMs >= timeMs) return true
  const search = { sinceMs: syncedMs, untilMs: timeMs, limit: ENTRIES_BEFORE_GAP }
  const { entries } = await askLedger(host, serverId, search, limit)
  return entries.every(({ type }) => type === 'gap')
}

/** The save shows sessions of which no ledger knows that it lacks them, such as one from before a server's first ledger. */
function unrecorded({ openings, sinceMsOn, survey, visits }: Evidence): LedgerDoubt[] {
  const runs = runsOf(survey)
  const spans = [...survey.histories.values()].flatMap((history) => history.spans)
  const isOf = (serverId: string, run: Run) => serverOfRun(run.id) === serverId
  const sessions =
    openings?.map(({ serverId, sinceMs, untilMs = Number.POSITIVE_INFINITY }) => ({
      serverId,
      timeMs: Math.max(sinceMs, sinceMsOn(serverId)),
      endMs: untilMs,
    })) ?? visits.map((visit) => ({ ...visit, endMs: visit.timeMs }))
  const beforeLedger = sessions.flatMap(({ endMs, serverId, timeMs }) => {
    const firstRuns = runs.filter((run) => isOf(serverId, run) && run.previous === undefined)
    const beganMs = Math.max(0, ...firstRuns.map((run) => run.beganMs))
    const isCopied = spans.some(
      ({ run, untilMs }) =>
        isOf(serverId, run) && run.beganMs <= timeMs && Math.min(endMs, beganMs) <= untilMs,
    )
    const isMissed = sinceMsOn(serverId) <= timeMs && timeMs < beganMs && !isCopied
    return isMissed
      ? { serverId, message: `the ledger of server ${serverId} begins at ${isoTime(beganMs)}` }
      : []
  })
  // The mesh remembers only the last server of a name that has gone, so nothing else tells of an earlier one without a copy.
  const known = new Set(runs.map(({ replica }) => replicaTag(replica)))
  const forgotten = (openings ?? [])
    .filter(({ replica, serverId }) =>
      replica === UNKNOWN_TAG ? !runs.some((run) => isOf(serverId, run)) : !known.has(replica),
    )
    .map(({ serverId }) => ({
      serverId,
      message: `server ${serverId} had the save under an identity of which no ledger or copy is left`,
    }))
  return [...beforeLedger, ...forgotten]
}
