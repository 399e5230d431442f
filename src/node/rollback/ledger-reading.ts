import type { LedgerCut } from '../../audit/core/unsettled.js'
import { NotRunningError } from '../../base/model/errors.js'
import type { Limit } from '../../base/util/deadline.js'
import { inSlices } from '../../base/util/slices.js'
import { LINE_LAG_MS } from '../../durable/ledger/core/reversals.js'
import { type Positions, runAt, UNNAMED_RUN } from '../../durable/ledger/core/spans.js'
import type { UnsureMoves } from '../../durable/ledger/core/unsure.js'
import {
  type LedgerGap,
  type LedgerLine,
  RESTORE_BY,
  type StoredEntry,
  type StoredLine,
} from '../../durable/ledger/entry.js'
import { mayBeMachine } from '../../durable/ledger/machines.js'
import { POSITIONS_A_FILE } from '../../durable/ledger/segments.js'
import { askLedger } from '../../history/ask-ledger.js'
import { measureOffsetMs, offsetOfCopyMs } from '../../history/clock-offsets.js'
import { type CopyPart, isSuppliedElsewhere, rangesOf } from '../../history/core/copy-parts.js'
import { type LedgerSearch, MAX_LINES_ASKED } from '../../history/core/search.js'
import { overlaps, type ServerHistory } from '../../history/core/server-history.js'
import { whyUnanswered } from '../../history/core/shortfalls.js'
import type { ServerLedger } from '../../history/mesh-ledger.js'
import { TAKEN_BACK_BY } from '../../items/retries/take-back.js'
import type { RollbackAccess } from '../access/rollback.js'
import { THRESHOLDS } from '../health/checks.js'
import type { Cover, Planner, Selection } from './core/planner.js'
import type { RestoreNotice } from './core/restores.js'
import { unreadAmong } from './core/unread-restores.js'
import { cutLedger, duplicatesOf } from './cut-ledger.js'
import type { Doubt } from './doubts.js'
import type { RestoreNotices } from './restore-notices.js'

export interface ReadingParts {
  readonly core: RollbackAccess
  readonly sinceMs: number
  readonly limit: Limit
  /** Searches a keeper's copies. */
  readonly askKeeper: (keeper: string, search: LedgerSearch) => Promise<ServerLedger>
}

export type Cut = Pick<Cover, 'skipped' | 'untilMs'>

type Visit = (line: StoredLine) => unknown
type EntryVisit = (entry: StoredEntry) => unknown

/** Reads the history of one server name for a plan: the ledger of the member that has it, and the copies of retired and stopped ones. */
export class LedgerReading {
  /** One for each cause for which this history is incomplete. */
  readonly doubts = new Map<Doubt['cause'], Doubt>()
  /** The runs of the own ledger that have supplied lines. A later plan may meet the same lines in a copy. */
  private readonly ownRanges = new Map<string, readonly Positions[]>()
  /** What the gaps that were read so far may hide. Each walk meets the same gaps, so they are kept by their text. */
  private readonly unsure = new Map<string, UnsureMoves>()

  constructor(
    private readonly parts: ReadingParts,
    readonly serverId: string,
    /** What the member of that name has said of its ledger, if one answers. */
    private readonly own: ServerLedger['details'],
    private readonly copies: readonly CopyPart[],
    private readonly history: Pick<ServerHistory, 'missing' | 'parts' | 'spans' | 'unsure'>,
  ) {}

  private get hasLedger(): boolean {
    return this.own !== undefined
  }

  /**
   * `fed` has the lines from the sources that `feed` reads, and is undefined if the server gave none. `unfed` has those of all other
   * copies. A restore stands whatever becomes of its server, and a plan that overlooks it reverses the same operations again.
   * `unread` has the restores that were announced, and whose lines may be in none of those sources.
   */
  async restoreLines(
    notices: RestoreNotices,
  ): Promise<{ fed: StoredLine[] | undefined; unfed: StoredLine[]; unread: RestoreNotice[] }> {
    const { sinceMs } = this.parts
    const search = { by: RESTORE_BY, loose: true, sinceMs, limit: MAX_LINES_ASKED }
    const fed: StoredLine[] = []
    const isFed = await this.walk(search, (line) => fed.push(line))
    // The survey has left the copies of this server's own lines out, so they cannot stand in now.
    if (this.hasLedger && !isFed && this.doubts.get('silent')?.error === undefined)
      throw stoppedAnswering(this.serverId)
    const read = new Set(isFed ? this.copies : [])
    const others = this.history.parts.filter((part) => !read.has(part) && overlaps(part.span, { sinceMs }))
    const unfed: StoredLine[] = []
    // The plan reverses nothing in these copies, so their gaps do not concern it.
    const gapsMs = [...this.doubts.values()].flatMap(({ timeMs }) => timeMs ?? [])
    await this.walkCopies(others, search, (entry) =>
      entry.type === 'gap' ? gapsMs.push(entry.timeMs) : unfed.push(entry),
    )
    const { core, limit } = this.parts
    const announced = notices.since(this.serverId, sinceMs)
    // Whether a restore may still run is judged by the clock that has dated it.
    const offsetMs =
      this.hasLedger && announced.length > 0 ? await measureOffsetMs(core, this.serverId, limit) : 0
    const sources = {
      ...this.history,
      own: this.own?.runs ?? [],
      wholeSinceMs: this.hasLedger && !isFed ? Number.POSITIVE_INFINITY : gapsMs.reduce(later, 0),
      lines: [...fed, ...unfed],
      nowMs: core.environment.clock.wallMs() + (offsetMs ?? 0),
    }
    const unread = unreadAmong(announced, sources)
    return { fed: isFed ? fed : undefined, unfed, unread }
  }

  /** Fixes how far the plan reads this history. Returns undefined if the server has no part in the plan. */
  async cut(selection: Selection): Promise<Cut | undefined> {
    const cut = await this.askForCut(selection)
    if (!cut?.unsettled) return this.doubt(cut ? 'unsettled' : 'silent')
    return { untilMs: cut.untilMs, skipped: cut.unsettled }
  }

  /** Returns undefined if the server gave no lines. */
  async feed(planner: Planner, selection: Selection, cut: Cut): Promise<Cover | undefined> {
    const { copies, serverId } = this
    // Undos and compensations come after the end of the range, so the search has none.
    const search = { ...selection, untilMs: undefined, withUndos: true, limit: MAX_LINES_ASKED }
    const takenBack: LedgerLine[] = []
    const duplicates = { ...search, by: TAKEN_BACK_BY, item: undefined }
    const isTakenBack = ({ by, operationId }: LedgerLine) => by === TAKEN_BACK_BY && operationId !== undefined
    if (!(await this.walk(duplicates, (line) => isTakenBack(line) && takenBack.push(line)))) return undefined
    // Gaps match any search, so that walk has met them all.
    const unsure = [...this.unsure.values(), ...(copies.length > 0 ? this.history.unsure : [])]
    const ledger = planner.server({ serverId, ...cut, unsure }, takenBack)
    // Lines keep the name that their item had at the time, so after a rename only the planner can tell which match.
    const item = planner.history.isUnchangedSince(selection.sinceMs) ? selection.item : undefined
    const sinceMs = Math.max(0, selection.sinceMs - LINE_LAG_MS)
    if (!(await this.walk({ ...search, item, sinceMs }, this.withKnownOutcome(ledger.add)))) return undefined
    await inSlices(this.parts.core.environment, ledger.undos(), ledger.addUndo)
    const range = ledger.tradeRange()
    const neighbours = { ...search, ...range, item: undefined, storage: undefined, world: undefined }
    if (range) await this.walk(neighbours, ledger.addNeighbour)
    if (
      copies.some(
        ({ lacksWorlds, span }) =>
          lacksWorlds.length > 0 || (span.lacksMachines && mayBeMachine(selection.by)),
      )
    )
      this.doubt('uncopied')
    const runs = [...this.ownRanges, ...rangesOf(copies)]
    return { ...ledger.cover(), runs, ...(!this.hasLedger && { isCopyOnly: true }) }
  }

  doubt(cause: Doubt['cause'], facts: Pick<Doubt, 'error' | 'offsetMs' | 'timeMs'> = {}): undefined {
    if (!this.doubts.has(cause)) this.doubts.set(cause, { serverId: this.serverId, cause, ...facts })
  }

  /** A gap after the selected time counts too, because it may hide the compensation of a selected withdrawal. */
  private doubtGap(gap: LedgerGap): void {
    const { serverId } = this
    const { sinceMs: sofarMs = 0, timeMs = gap.timeMs } = this.doubts.get(gap.reason) ?? gap
    const sinceMs = Math.min(sofarMs, gap.sinceMs ?? 0)
    this.doubts.set(gap.reason, { serverId, cause: gap.reason, timeMs, ...(sinceMs > 0 && { sinceMs }) })
  }

  /** The member has supplied no lines. */
  doubtAbsence({ error, state }: Pick<ServerLedger, 'error' | 'state'>): undefined {
    this.doubt(
      state === 'no-ledger' || state === 'unreachable' ? state : 'silent',
      error === undefined ? {} : { error },
    )
  }

  private async askForCut(selection: Selection): Promise<LedgerCut | undefined> {
    const { core, limit } = this.parts
    if (!this.hasLedger) {
      const lastMs = Math.max(...this.copies.map(({ span }) => span.untilMs))
      const unsettled = core.view.hasDeparted(this.serverId) ? [] : duplicatesOf(core, this.serverId)
      return { untilMs: Math.min(selection.untilMs, lastMs + 1), unsettled }
    }
    if (this.serverId === core.config.serverId) return cutLedger(core, selection)
    return core.auditor.reportRequests.ask(
      this.serverId,
      { type: 'cut', knowsScopes: true, ...selection },
      limit,
    )
  }

  /** The successor of a retired server settles its open withdrawals, and may have given the items back already. */
  private withKnownOutcome(visit: Visit): Visit {
    const settled = new Set<string | undefined>()
    return (line) => {
      if (line.origin === undefined || line.origin.isOwn) return visit(line)
      if (line.type === 'settlement' && line.outcome !== 'parked') settled.add(line.withdrawalId)
      const isOpen = line.kind === 'provisional' && !settled.has(line.withdrawalId)
      return isOpen ? this.doubt('provisional') : visit(line)
    }
  }

  /** A time range is applied by each server's own clock. A copy has the offset from the mesh's time. */
  async checkClock(range: Pick<Selection, 'sinceMs' | 'untilMs'>, isAnswering: boolean): Promise<void> {
    const { core, limit } = this.parts
    // A clock may have moved a whole copy out of the range, so that none of it was read.
    const offsets = this.history.spans.flatMap((span) => {
      const offsetMs = offsetOfCopyMs(core, span)
      const corrected = { sinceMs: span.sinceMs - offsetMs, untilMs: span.untilMs - offsetMs }
      return overlaps(span, range) || overlaps(corrected, range) ? offsetMs : []
    })
    if (this.hasLedger && isAnswering)
      offsets.unshift((await measureOffsetMs(core, this.serverId, limit)) ?? 0)
    const offsetMs = offsets.find((each) => Math.abs(each) >= THRESHOLDS.clockOffsetMs)
    if (offsetMs !== undefined) this.doubt('clock', { offsetMs: Math.round(offsetMs) })
  }

  /** Visits lines from the newest to the oldest. Returns false if the server gave none. */
  private async walk(search: LedgerSearch, visit: Visit): Promise<boolean> {
    const { core, limit, sinceMs } = this.parts
    const { copies, serverId } = this
    const take: EntryVisit = (entry) => {
      if (entry.type !== 'gap') return visit(entry)
      for (const moves of entry.unsure ?? []) this.unsure.set(JSON.stringify(moves), moves)
      return entry.timeMs >= sinceMs && this.doubtGap(entry)
    }
    if (this.hasLedger) {
      const ask = (before: number | undefined) =>
        askLedger(core, serverId, { ...search, before, withSpans: 'own' }, limit)
      if (!(await this.walkPages(ask, take))) return false
    }
    await this.walkCopies(copies, search, take)
    return this.hasLedger || copies.length > 0
  }

  /** @throws NotRunningError if a keeper gives no lines */
  private async walkCopies(
    copies: readonly CopyPart[],
    search: LedgerSearch,
    take: EntryVisit,
  ): Promise<void> {
    for (const parts of byKeeper(copies.toReversed())) {
      const { keeper } = parts[0]!
      const ask = (before: number | undefined) =>
        this.parts.askKeeper(keeper, { ...search, before, ranges: rangesOf(parts) })
      await this.walkPages(ask, (entry) => isSuppliedElsewhere(parts, entry) || take(entry), keeper)
    }
  }

  private async walkPages(
    ask: (before: number | undefined) => Promise<ServerLedger>,
    take: EntryVisit,
    keeper?: string,
  ): Promise<boolean> {
    const { core, sinceMs } = this.parts
    for (let before: number | undefined; ; ) {
      const answer = await ask(before)
      const { details, error, keptSinceMs } = answer
      if (!details) {
        // The planner cannot give back the lines that it has been fed.
        if (before !== undefined || keeper !== undefined)
          throw error === undefined
            ? stoppedAnswering(keeper ?? this.serverId)
            : new NotRunningError(
                `${keeper ?? this.serverId} ${whyUnanswered(answer)}: repair that, and repeat the command`,
              )
        return this.doubtAbsence(answer) ?? false
      }
      if (keptSinceMs !== undefined && keptSinceMs > sinceMs) this.doubt('removed', { timeMs: keptSinceMs })
      const entries = keeper === undefined ? this.withOrigins(answer) : [...answer.entries]
      await inSlices(core.environment, entries.reverse(), take)
      before = details.positions[0]
      if (!details.hasOlder || before === undefined) return true
    }
  }

  /** Only the lines of the own ledger need this, since those of a copy state their origins themselves. */
  private withOrigins({ details, entries }: ServerLedger): StoredEntry[] {
    const { positions, runs = [] } = details!
    return entries.map((entry, index) => {
      const position = positions[index]!
      const run = runAt(runs, position)
      if (run) this.ownRanges.set(run.id, [[0, run.isCurrent ? Number.MAX_SAFE_INTEGER : run.upTo]])
      // A file whose header is damaged names no run, but a keeper may have its lines under that name.
      const isNamed = run !== undefined && (run.isCurrent || fileOf(position) <= fileOf(run.upTo))
      if (!isNamed && entry.type !== 'gap') {
        const [after, upTo] = this.ownRanges.get(UNNAMED_RUN)?.[0] ?? [position, position]
        this.ownRanges.set(UNNAMED_RUN, [[Math.min(after, position - 1), Math.max(upTo, position)]])
      }
      return { ...entry, origin: { run: isNamed ? run.id : UNNAMED_RUN, position, isOwn: true } }
    })
  }
}

export function stoppedAnswering(serverId: string): NotRunningError {
  return new NotRunningError(`${serverId} stopped answering while its ledger was read: repeat the command`)
}

const later = (oneMs: number, otherMs: number): number => Math.max(oneMs, otherMs)

function fileOf(position: number): number {
  return Math.floor(position / POSITIONS_A_FILE)
}

/** Groups the parts that follow each other and have the same keeper. */
function byKeeper(parts: readonly CopyPart[]): CopyPart[][] {
  const groups: CopyPart[][] = []
  for (const part of parts) {
    const last = groups.at(-1)
    if (last?.[0]?.keeper === part.keeper) last.push(part)
    else groups.push([part])
  }
  return groups
}
