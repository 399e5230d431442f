import { AbortedError } from '../base/model/errors.js'
import type { Limit } from '../base/util/deadline.js'
import { grouped } from '../base/util/grouped.js'
import { LINE_LAG_MS } from '../durable/ledger/core/reversals.js'
import { originIn } from '../durable/ledger/core/spans.js'
import { askCopies } from './ask-copies.js'
import { askLedger } from './ask-ledger.js'
import type { CopyPart } from './core/copy-parts.js'
import { AWAY, copyOfCursor, isFirstPage, type PageCursor } from './core/page-cursor.js'
import type { LedgerSearch } from './core/search.js'
import { overlaps, type ServerHistory } from './core/server-history.js'
import { isAway, type LedgerShortfall, type LedgerSource, shortfallsOf } from './core/shortfalls.js'
import type { HistoryParts } from './history-parts.js'
import type { ServerLedger } from './mesh-ledger.js'
import { type Survey, surveyOf } from './survey.js'

const UNREAD = Number.MAX_SAFE_INTEGER

/** The answers to one search, in which no line occurs twice unless its answer marks it as a repeat. */
export interface AllLedgers {
  readonly ledgers: readonly ServerLedger[]
  /** The given cursor, with the choices to which later pages must keep. */
  readonly cursor: PageCursor
  /** Turns the sources of the merged answers, in the order of `ledgers`, into one for each server whose lines are included or missing. */
  describe(sources: readonly LedgerSource[]): { servers: LedgerSource[]; shortfalls: LedgerShortfall[] }
}

/**
 * Searches the ledger of each member, and then the keepers' copies of whatever those answers could not contain.
 * @throws AbortedError, DiskError
 */
export async function searchAll(
  core: HistoryParts,
  search: LedgerSearch,
  before: PageCursor,
  limit: Limit,
): Promise<AllLedgers> {
  const members = core.view.knownServers().sort()
  const answers = await Promise.all(
    members.map((id) => askMember(core, id, search, before.inLedger.get(id), limit)),
  )
  const keepers = keepersFor(answers, before)
  const preferredFor = (id: string) =>
    keepers.find(({ serverId }) => serverId === before.preferredKeeper.get(id))?.serverId
  const survey = await surveyOf(core, answers, limit, { keepers, preferredFor })
  const histories = new Map(survey.histories)
  const cursor = copyOfCursor(before)
  for (const { serverId } of keepers) cursor.inCopies.set(serverId, before.inCopies.get(serverId) ?? UNREAD)
  for (const answer of answers) noteSource(cursor, answer, histories.get(answer.serverId))
  for (const [serverId, history] of histories) {
    const beganMs = before.runBeganMs.get(serverId)
    const runs = answers.find((answer) => answer.serverId === serverId)?.details?.runs
    if (beganMs !== undefined && !runs?.some((run) => run.beganMs === beganMs))
      histories.set(serverId, withoutLedger(history, beganMs, before.inLedger.get(serverId) === 0))
  }
  // Sums also need the undos that follow the range.
  const range = {
    sinceMs: (search.sinceMs ?? 0) - LINE_LAG_MS,
    untilMs: search.groupBy ? undefined : search.untilMs,
  }
  const parts = [...histories.values()].flatMap((each) =>
    each.parts.filter(({ span }) => overlaps(span, range)),
  )
  const copies = await Promise.all(
    [...grouped(parts, ({ keeper }) => keeper)].map(([keeper, ofKeeper]) =>
      askCopies(core, keeper, ofKeeper, { ...search, before: cursor.inCopies.get(keeper) }, limit),
    ),
  )
  if (limit.signal?.aborted) throw new AbortedError('the search of the ledgers was aborted')
  return {
    ledgers: [...answers, ...copies.flat()],
    cursor,
    describe(all) {
      const servers = describe(
        all.slice(0, answers.length),
        all.slice(answers.length),
        { ...survey, histories },
        search,
      )
      return { servers, shortfalls: servers.flatMap(shortfallsOf) }
    },
  }
}

/** Notes where a member's lines come from, if this is the first page that knows. */
function noteSource(
  cursor: PageCursor,
  { details, serverId, state }: ServerLedger,
  history: ServerHistory | undefined,
): void {
  const keeper = history?.firstKeeper
  if (isAway({ state }) && keeper !== undefined && !cursor.inLedger.has(serverId)) {
    cursor.inLedger.set(serverId, AWAY)
    cursor.preferredKeeper.set(serverId, keeper)
  }
  const { positions = [], runs = [] } = details ?? {}
  const origin = originIn(runs, positions.at(-1) ?? 0)
  const run = runs.find(({ id }) => id === origin?.run)
  if (run && !cursor.runBeganMs.has(serverId)) cursor.runBeganMs.set(serverId, run.beganMs)
}

/**
 * A ledger that has supplied earlier pages is away or gone, and its copies would repeat them. They count as missing instead,
 * unless it had nothing more. The copies of the name's earlier servers stay.
 */
function withoutLedger(history: ServerHistory, beganMs: number, isExhausted: boolean): ServerHistory {
  const runs = new Map(history.spans.map(({ run }) => [run.id, run]))
  let first = [...runs.values()].find((run) => run.beganMs === beganMs)
  while (first?.previous !== undefined && runs.delete(first.id) && runs.has(first.previous))
    first = runs.get(first.previous)
  const isOfLedger = ({ span: { run } }: CopyPart) =>
    first ? run.replica >= first.replica : run.beganMs >= beganMs
  const unread = isExhausted ? [] : history.parts.filter(isOfLedger)
  return {
    ...history,
    parts: history.parts.filter((part) => !isOfLedger(part)),
    missing: [...unread.map(({ span: { sinceMs, untilMs } }) => ({ sinceMs, untilMs })), ...history.missing],
  }
}

async function askMember(
  core: HistoryParts,
  serverId: string,
  search: LedgerSearch,
  before: number | undefined,
  limit: Limit,
): Promise<ServerLedger> {
  if (before === AWAY) return { serverId, state: 'unreachable', entries: [] }
  const answer = await askLedger(core, serverId, { ...search, before, withSpans: 'all' }, limit)
  // Its lines are exhausted, and only its spans were of interest.
  return before === 0 && !answer.details ? { serverId, state: 'answered', entries: [] } : answer
}

/** Later pages use the keepers of the first. If one of those is away, any other would repeat or skip lines. */
function keepersFor(answers: readonly ServerLedger[], before: PageCursor): ServerLedger[] {
  const keepers = answers.filter(({ details }) => details?.copies?.length)
  if (isFirstPage(before)) return keepers
  const chosen = keepers.filter(({ serverId }) => before.inCopies.has(serverId))
  return chosen.length === before.inCopies.size ? chosen : []
}

function describe(
  members: readonly LedgerSource[],
  copies: readonly LedgerSource[],
  { histories, stops }: Survey,
  search: LedgerSearch,
): LedgerSource[] {
  const servers = new Map(members.map((source) => [source.serverId, source]))
  const failed = new Set<string>()
  for (const { error, serverId: keeper, state } of copies) {
    if (state !== 'answered')
      servers.set(keeper, { ...servers.get(keeper)!, state, ...(error !== undefined && { error }) })
    if (state !== 'answered' && state !== 'truncated') failed.add(keeper)
  }
  for (const [serverId, { atMs }] of stops)
    servers.set(serverId, { ...servers.get(serverId)!, stoppedAtMs: atMs })
  for (const [serverId, history] of histories) {
    const parts = history.parts.filter(({ span }) => overlaps(span, search))
    const read = parts.filter(({ keeper }) => !failed.has(keeper))
    const unread = parts.flatMap(({ keeper, span: { sinceMs, untilMs } }) =>
      failed.has(keeper) ? [{ sinceMs, untilMs }] : [],
    )
    const missing = [...history.missing.filter((period) => overlaps(period, search)), ...unread]
    if (read.length === 0 && missing.length === 0) continue
    const lacksWorlds = [...new Set(read.flatMap((part) => part.lacksWorlds))]
      .filter((world) => (search.world ?? world) === world)
      .sort()
    servers.set(serverId, {
      ...(servers.get(serverId) ?? { serverId, state: 'gone' }),
      ...(read.length > 0 && { copiedBy: [...new Set(read.map(({ keeper }) => keeper))].sort() }),
      ...(missing.length > 0 && { missing }),
      ...(read.some(({ span }) => span.lacksMachines) && { lacksMachines: true }),
      ...(lacksWorlds.length > 0 && { lacksWorlds }),
    })
  }
  return [...servers.values()].sort((left, right) => (left.serverId < right.serverId ? -1 : 1))
}
