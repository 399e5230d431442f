import { type LedgerSearch, MAX_LINES_ASKED } from '../../audit/core/inquiry-messages.js'
import type { LedgerSource } from '../../audit/mesh-ledger.js'
import { AbortedError, NotRunningError } from '../../base/model/errors.js'
import type { Limit } from '../../base/util/deadline.js'
import { inSlices } from '../../base/util/slices.js'
import type { LedgerEntry, LedgerGap, LedgerLine } from '../../durable/ledger/entry.js'
import { TAKEN_BACK_BY } from '../../items/retries/take-back.js'
import { askLedger } from '../ask-ledger.js'
import type { NodeCore } from '../node-core.js'
import type { Cover, Planner, Selection } from './core/planner.js'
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

/** Feeds the planner the ledgers of all servers. @throws AbortedError, NotRunningError, DiskError */
export async function readLedgers(
  core: NodeCore,
  selection: Selection,
  planner: Planner,
  limit: Limit,
): Promise<{ covers: Cover[]; doubts: Doubt[] }> {
  const covers: Cover[] = []
  const doubts = departedServers(core).map((serverId): Doubt => ({ serverId, cause: 'departed' }))
  const servers = core.view.knownServers()
  const work = async () => {
    for (let serverId = servers.pop(); serverId !== undefined; serverId = servers.pop()) {
      const reading = new LedgerReading(core, serverId, limit)
      const cover = await reading.feed(planner, selection)
      if (cover) covers.push(cover)
      doubts.push(...reading.doubts.values())
    }
  }
  await Promise.all(Array.from({ length: READ_AT_ONCE }, work))
  if (limit.signal?.aborted) throw new AbortedError('the planning was aborted')
  return { covers, doubts: doubts.sort((left, right) => left.serverId.localeCompare(right.serverId)) }
}

function departedServers({ directory, durableState, view }: NodeCore): string[] {
  const { fenced, retired } = durableState.partitions.gone
  const names = new Set([...directory.all().keys(), ...fenced.keys(), ...retired.keys()])
  return [...names].filter((serverId) => view.hasDeparted(serverId))
}

class LedgerReading {
  /** One for each cause for which this ledger is incomplete. They go with the draft. */
  readonly doubts = new Map<Doubt['cause'], Doubt>()

  constructor(
    private readonly core: NodeCore,
    private readonly serverId: string,
    private readonly limit: Limit,
  ) {}

  /** Returns undefined if the server has no part in the plan. */
  async feed(planner: Planner, selection: Selection): Promise<Cover | undefined> {
    const { core, serverId } = this
    const isHere = serverId === core.config.serverId
    if (!isHere && !core.gossip.linkTo(serverId)) return this.doubt('unreachable')
    const cut = isHere
      ? await cutLedger(core, selection)
      : await core.auditor.inquiries.ask(serverId, { type: 'cut', ...selection }, this.limit)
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
    const item = core.itemNames.isEmpty ? selection.item : undefined
    return (await this.walk({ ...search, item }, ledger.add)) ? ledger.cover() : undefined
  }

  /** Visits lines from the newest to the oldest. Returns false if the server gave none. */
  private async walk(search: LedgerSearch, visit: (line: LedgerLine) => unknown): Promise<boolean> {
    const { core, serverId } = this
    const take = (entry: LedgerEntry) =>
      entry.type === 'gap' ? this.doubt(entry.reason, entry.timeMs) : visit(entry)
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
      if (keptSinceMs !== undefined) this.doubt('removed', keptSinceMs)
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
