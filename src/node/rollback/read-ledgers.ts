import { type LedgerSearch, MAX_LINES_ASKED } from '../../audit/core/inquiry-messages.js'
import type { LedgerSource } from '../../audit/mesh-ledger.js'
import { AbortedError, NotRunningError } from '../../base/model/errors.js'
import type { Limit } from '../../base/util/deadline.js'
import { inSlices } from '../../base/util/slices.js'
import { LINE_LAG_MS } from '../../durable/ledger/core/reversals.js'
import { type LedgerEntry, type LedgerGap, type LedgerLine, RESTORE_BY } from '../../durable/ledger/entry.js'
import { TAKEN_BACK_BY } from '../../items/retries/take-back.js'
import type { RollbackAccess } from '../access/rollback.js'
import { askLedger } from '../ask-ledger.js'
import type { Cover, Planner, Selection } from './core/planner.js'
import { type Restore, restoreOf } from './core/restores.js'
import { cutLedger } from './cut-ledger.js'

/** How many ledgers are read at once. Each answer takes up to 2 MiB. */
const READ_AT_ONCE = 8

/** Why a plan may lack operations of a server. */
export interface Doubt {
  readonly serverId: string
  /**
   * 'unreachable', 'silent', 'no-ledger' and 'unsettled' (it has too many unsettled operations) leave the server to a later
   * plan. 'departed': its ledger left the mesh with it. 'removed': its ledger begins at `timeMs`. Others are gaps.
   */
  readonly cause:
    | Exclude<LedgerSource['state'], 'answered' | 'truncated'>
    | 'unsettled'
    | 'departed'
    | LedgerGap['reason']
  /** The time of the latest such gap. */
  readonly timeMs?: number
}

/** Whether a later plan may find the operations that this doubt is about. */
export function isLeftForLater({ cause }: Doubt): boolean {
  return cause === 'unreachable' || cause === 'silent' || cause === 'unsettled'
}

/** Feeds the planner the ledgers of all servers. @throws AbortedError, NotRunningError, DiskError */
export async function readLedgers(
  core: RollbackAccess,
  selection: Selection,
  planner: Planner,
  limit: Limit,
): Promise<{ covers: Cover[]; doubts: Doubt[] }> {
  const readings = readingsOf(core, selection.sinceMs, limit)
  const answering: LedgerReading[] = []
  // A restore on one server has reversed the operations of all of them.
  await forEach(readings, limit, async (reading) => {
    const lines = await reading.restoreLines()
    if (!lines) return
    planner.addRestores(reading.serverId, lines)
    answering.push(reading)
  })
  const covers: Cover[] = []
  await forEach(answering, limit, async (reading) => {
    const cover = await reading.feed(planner, selection)
    if (cover) covers.push(cover)
  })
  const doubts = [
    ...departedServers(core).map((serverId): Doubt => ({ serverId, cause: 'departed' })),
    ...readings.flatMap((reading) => [...reading.doubts.values()]),
  ]
  return { covers, doubts: doubts.sort((left, right) => left.serverId.localeCompare(right.serverId)) }
}

/** The restores in the ledgers of the servers that answer. @throws as `readLedgers` */
export async function readRestores(core: RollbackAccess, sinceMs: number, limit: Limit): Promise<Restore[]> {
  const found: LedgerLine[][] = []
  await forEach(readingsOf(core, sinceMs, limit), limit, async (reading) => {
    found.push((await reading.restoreLines()) ?? [])
  })
  return found.flat().flatMap((line) => restoreOf(line) ?? [])
}

function readingsOf(core: RollbackAccess, sinceMs: number, limit: Limit): LedgerReading[] {
  return core.view.knownServers().map((serverId) => new LedgerReading(core, serverId, sinceMs, limit))
}

async function forEach(
  readings: readonly LedgerReading[],
  { signal }: Limit,
  read: (reading: LedgerReading) => Promise<void>,
): Promise<void> {
  const left = [...readings]
  const work = async () => {
    for (let reading = left.pop(); reading; reading = left.pop()) await read(reading)
  }
  await Promise.all(Array.from({ length: READ_AT_ONCE }, work))
  if (signal?.aborted) throw new AbortedError('the planning was aborted')
}

function departedServers({ directory, durableState, view }: RollbackAccess): string[] {
  const { fenced, retired } = durableState.partitions.gone
  const names = new Set([...directory.all().keys(), ...fenced.keys(), ...retired.keys()])
  return [...names].filter((serverId) => view.hasDeparted(serverId))
}

class LedgerReading {
  /** One for each cause for which this ledger is incomplete. */
  readonly doubts = new Map<Doubt['cause'], Doubt>()

  constructor(
    private readonly core: RollbackAccess,
    readonly serverId: string,
    private readonly sinceMs: number,
    private readonly limit: Limit,
  ) {}

  /** Returns undefined if the server gave no lines. */
  async restoreLines(): Promise<LedgerLine[] | undefined> {
    const lines: LedgerLine[] = []
    const search = { by: RESTORE_BY, loose: true, sinceMs: this.sinceMs, limit: MAX_LINES_ASKED }
    return (await this.walk(search, (line) => lines.push(line))) ? lines : undefined
  }

  /** Returns undefined if the server has no part in the plan. */
  async feed(planner: Planner, selection: Selection): Promise<Cover | undefined> {
    const { core, serverId } = this
    const isHere = serverId === core.config.serverId
    const cut = isHere
      ? await cutLedger(core, selection)
      : await core.auditor.reportRequests.ask(serverId, { type: 'cut', ...selection }, this.limit)
    if (!cut) return this.doubt('silent')
    if (!cut.unsettled) return this.doubt('unsettled')
    // Undos and compensations come after the end of the range, so the search has none.
    const search = { ...selection, untilMs: undefined, withUndos: true, limit: MAX_LINES_ASKED }
    const takenBack: LedgerLine[] = []
    const duplicates = { ...search, by: TAKEN_BACK_BY, item: undefined }
    if (
      !(await this.walk(
        duplicates,
        (line) => line.by === TAKEN_BACK_BY && line.operationId && takenBack.push(line),
      ))
    )
      return undefined
    const ledger = planner.server({ serverId, untilMs: cut.untilMs, skipped: cut.unsettled }, takenBack)
    // Lines keep the name that their item had at the time, so after a rename only the planner can tell which match.
    const item = planner.history.isUnchangedSince(selection.sinceMs) ? selection.item : undefined
    const sinceMs = Math.max(0, selection.sinceMs - LINE_LAG_MS)
    if (!(await this.walk({ ...search, item, sinceMs }, ledger.add))) return undefined
    await inSlices(core.environment, ledger.undos(), ledger.addUndo)
    const range = ledger.tradeRange()
    const neighbours = { ...search, ...range, item: undefined, storage: undefined }
    if (range) await this.walk(neighbours, ledger.addNeighbour)
    return ledger.cover()
  }

  /** Visits lines from the newest to the oldest. Returns false if the server gave none. */
  private async walk(search: LedgerSearch, visit: (line: LedgerLine) => unknown): Promise<boolean> {
    const { core, serverId } = this
    const take = (entry: LedgerEntry) =>
      entry.type === 'gap'
        ? entry.timeMs >= this.sinceMs && this.doubt(entry.reason, entry.timeMs)
        : visit(entry)
    for (let before: number | undefined; ; ) {
      const { details, entries, keptSinceMs, state } = await askLedger(
        core,
        serverId,
        { ...search, before },
        this.limit,
      )
      if (!details) {
        if (before !== undefined)
          throw new NotRunningError(
            `${serverId} stopped answering while its ledger was read: repeat the command`,
          )
        this.doubt(state === 'no-ledger' || state === 'unreachable' ? state : 'silent')
        return false
      }
      if (keptSinceMs !== undefined && keptSinceMs > this.sinceMs) this.doubt('removed', keptSinceMs)
      await inSlices(core.environment, entries.toReversed(), take)
      before = details.positions[0]
      if (!details.hasOlder || before === undefined) return true
    }
  }

  private doubt(cause: Doubt['cause'], timeMs?: number): undefined {
    if (!this.doubts.has(cause))
      this.doubts.set(cause, { serverId: this.serverId, cause, ...(timeMs !== undefined && { timeMs }) })
  }
}
