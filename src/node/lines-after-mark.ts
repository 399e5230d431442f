import { overlaps } from '../audit/copies/core/server-history.js'
import { MAX_LINES_ASKED } from '../audit/core/inquiry-messages.js'
import { type LedgerSource, lacksLines, type MeshLedgerEntry } from '../audit/mesh-ledger.js'
import { InvalidArgumentError } from '../base/model/errors.js'
import type { Limit } from '../base/util/deadline.js'
import { parseMark } from '../durable/checkpoints/mark.js'
import { scopeOfKey } from '../durable/checkpoints/scope.js'
import { Reversals } from '../durable/ledger/core/reversals.js'
import { type CopiedSpan, type Run, serverOfRun } from '../durable/ledger/core/spans.js'
import type { LedgerLine } from '../durable/ledger/entry.js'
import type { RollbackAccess } from './access/rollback.js'
import type { LedgerView } from './api/ledger-view.js'
import { askLedger } from './ask-ledger.js'
import { measureOffsetMs, offsetOfCopyMs } from './history/clock-offsets.js'
import { isNear, type SaveTime, saveTimeBy } from './players/core/save-time.js'

/**
 * Within this time of a save, marks order the lines of its server even against the clock, which may have been set. Beyond it
 * they do not, because a server that reuses the name counts its running time from zero.
 */
const SAVE_TIME_SLACK_MS = 5 * 60_000

type ServerLine = Extract<MeshLedgerEntry, LedgerLine>

/** What the ledgers of all servers say about a scope since one of its saves. */
export interface LinesAfterMark {
  /**
   * The operations that the save lacks, oldest first, with the undos and compensations that have reversed some of them. The
   * sum of `effectOf` over them is what has moved through storages since.
   */
  readonly lines: readonly ServerLine[]
  /** The sources that lack some of the span, and the gaps within it. The lines are complete only if both are empty. */
  readonly incomplete: readonly LedgerSource[]
  readonly gaps: readonly Exclude<MeshLedgerEntry, LedgerLine>[]
  /** The lines that only a guess about the clocks puts on one side of the save. */
  readonly byClock: readonly ServerLine[]
}

interface SavedCheckpoint {
  readonly mark: string
  readonly savedAtMs: number
  /** Whether that time is by the clock of the mark's server. Otherwise it may be by any. */
  readonly isDatedByOwner: boolean
  /** Where the scope's other saves were written, and when by the clock of that server. */
  readonly visits?: readonly { readonly serverId: string; readonly timeMs: number }[]
}

/**
 * Finds the lines of a scope that follow the mark of a checkpoint. Marks order the lines of their own server exactly. Those of
 * different servers have no order, so the time decides there.
 * @throws InvalidArgumentError, and as `LedgerView.search`
 */
export async function linesAfterMark(
  core: RollbackAccess,
  ledger: Pick<LedgerView, 'search'>,
  { isDatedByOwner, mark, savedAtMs, visits = [] }: SavedCheckpoint,
  limit: Limit,
): Promise<LinesAfterMark> {
  const saved = parseMark(mark)
  if (!saved) throw new InvalidArgumentError('mark: no text of a checkpoint')
  const { scope, madeMs } = saved.facts
  const { beginnings, offsets, spans, unmeasured } = await surveyServers(core, limit)
  const ofSaver = (isDatedByOwner && offsets.get(saved.serverId)) || [0, ...[...offsets.values()].flat()]
  const times = new Map([...offsets].map(([id, own]) => [id, saveTimeBy(own, ofSaver, savedAtMs)]))
  if (isDatedByOwner) times.set(saved.serverId, saveTimeBy([], [], savedAtMs))
  const ofOthers = saveTimeBy([], ofSaver, savedAtMs)
  const timeOn = (serverId: string): SaveTime => times.get(serverId) ?? ofOthers
  const firstMs = Math.min(ofOthers.earliestMs, ...[...times.values()].map(({ earliestMs }) => earliestMs))
  const { entries, servers } = await readAll(ledger, scope, firstMs - SAVE_TIME_SLACK_MS, limit)

  const byClock: ServerLine[] = []
  const follows = (line: ServerLine): boolean => {
    const time = timeOn(line.serverId)
    if (line.timeMs > time.latestMs + SAVE_TIME_SLACK_MS) return true
    if (line.timeMs < time.earliestMs - SAVE_TIME_SLACK_MS) return false
    const isLater = line.timeMs >= time.likelyMs
    const followed = line.marks?.map(parseMark).find((each) => each?.facts.scope === scope)
    const byMark = followed?.serverId === saved.serverId ? followed.facts.madeMs >= madeMs : undefined
    const isGuess = isNear(line.timeMs, time) ? byMark === undefined : byMark === !isLater
    if (isGuess) byClock.push(line)
    return byMark ?? isLater
  }
  const all = entries.filter((entry) => entry.type !== 'gap')
  const lines = [...new Set(all.map((line) => line.serverId))].flatMap((serverId) =>
    lackedOf(
      all.filter((line) => line.serverId === serverId),
      follows,
    ),
  )
  // A ledger that had no file yet records no gap for a run without it, but a save shows that the scope was in use there.
  const unrecorded = visits.flatMap(({ serverId, timeMs }): LedgerSource[] => {
    const keptSinceMs = beginnings.get(serverId) ?? 0
    const isCopied = ({ run, untilMs }: CopiedSpan) =>
      serverOfRun(run.id) === serverId && run.beganMs <= timeMs && timeMs <= untilMs
    const isMissed = timeOn(serverId).earliestMs <= timeMs && timeMs < keptSinceMs && !spans.some(isCopied)
    return isMissed ? [{ serverId, state: 'answered', keptSinceMs }] : []
  })
  const isShort = (source: LedgerSource) => lacksLinesSince(source, timeOn(source.serverId).earliestMs)
  return {
    lines: lines.sort((left, right) => left.timeMs - right.timeMs),
    incomplete: [...servers.filter(isShort), ...unmeasured, ...unrecorded],
    gaps: entries
      .filter((entry) => entry.type === 'gap')
      .filter(({ serverId, timeMs }) => timeMs >= timeOn(serverId).earliestMs),
    byClock,
  }
}

/**
 * Selects what a save lacks among the lines of one server. An undo counts with its original, which no save contains. A
 * compensation also counts by itself, since it takes back what a save may contain.
 */
function lackedOf(oldestFirst: readonly ServerLine[], follows: (line: ServerLine) => boolean): ServerLine[] {
  const reversals = new Reversals<ServerLine & { readonly reversal: ServerLine }>()
  const lines: ServerLine[] = []
  for (const line of oldestFirst.toReversed()) {
    if (line.outcome !== 'durable') continue
    if (!reversals.holds({ ...line, reversal: line }) && follows(line)) lines.push(line)
  }
  lines.reverse()
  const withdrawals = new Set(lines.map(({ withdrawalId }) => withdrawalId))
  for (const line of oldestFirst)
    if (line.outcome === 'compensated' && (withdrawals.has(line.withdrawalId) || follows(line)))
      lines.push(line)
  // A paired undo has the time and the marks of its original, but it names the item as of its own time.
  for (const paired of reversals.paired()) if (follows(paired)) lines.push(paired.reversal)
  return lines
}

/**
 * Finds when the latest ledger of each name was begun, and the spans that keepers have copied. The offsets of a server say how far its
 * clock is ahead of this one's now, and how far it was in those spans.
 */
async function surveyServers(core: RollbackAccess, limit: Limit) {
  const survey = { before: 0, limit: 1, withSpans: 'all' } as const
  const offsets = new Map<string, number[]>()
  const beginnings = new Map<string, number>()
  const noteRun = ({ beganMs, id, previous }: Run) => {
    const serverId = serverOfRun(id)
    if (previous === undefined) beginnings.set(serverId, Math.max(beganMs, beginnings.get(serverId) ?? 0))
  }
  const unmeasured: LedgerSource[] = []
  const copies = await Promise.all(
    core.view.knownServers().map(async (serverId) => {
      const { details } = await askLedger(core, serverId, survey, limit)
      // The search itself names a server that gives no lines.
      if (!details) return []
      details.runs?.forEach(noteRun)
      const offsetMs = await measureOffsetMs(core, serverId, limit)
      if (offsetMs === undefined) unmeasured.push({ serverId, state: 'silent' })
      else offsets.set(serverId, [offsetMs])
      return details.copies ?? []
    }),
  )
  const spans = copies.flat().sort((left, right) => right.untilMs - left.untilMs)
  for (const span of spans) {
    noteRun(span.run)
    const serverId = serverOfRun(span.run.id)
    if (!offsets.has(serverId)) offsets.set(serverId, [])
    offsets.get(serverId)!.push(offsetOfCopyMs(core, span))
  }
  return { beginnings, offsets, spans, unmeasured }
}

function lacksLinesSince({ missing = [], ...source }: LedgerSource, sinceMs: number): boolean {
  const isShort = (source.keptSinceMs ?? 0) > sinceMs
  return isShort || lacksLines(source) || missing.some((period) => overlaps(period, { sinceMs }))
}

async function readAll(
  ledger: Pick<LedgerView, 'search'>,
  scope: string,
  sinceMs: number,
  { signal, timeoutMs }: Limit,
) {
  const search = { scope: scopeOfKey(scope), sinceMs, limit: MAX_LINES_ASKED, timeoutMs }
  const entries: MeshLedgerEntry[] = []
  const servers = new Map<string, LedgerSource>()
  let before: string | undefined
  do {
    const page = await ledger.search({ ...search, ...(signal && { signal }), ...(before && { before }) })
    entries.unshift(...page.entries)
    before = page.next
    // The next page continues an answer that was cut for its size.
    for (const source of page.servers)
      if (source.state !== 'truncated' || !before) servers.set(JSON.stringify(source), source)
  } while (before)
  return { entries, servers: [...servers.values()] }
}
