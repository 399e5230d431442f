import { AbortedError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Limit } from '../../base/util/deadline.js'
import { LINE_LAG_MS } from '../../durable/ledger/core/reversals.js'
import { type LedgerLine, RESTORE_BY } from '../../durable/ledger/entry.js'
import { mayBeMachine } from '../../durable/ledger/machines.js'
import { askLedger } from '../../history/ask-ledger.js'
import { surveyLedgers } from '../../history/survey.js'
import type { RollbackAccess } from '../access/rollback.js'
import type { Cover, Planner, Selection } from './core/planner.js'
import { type Restore, type RestoreNotice, restoreOf } from './core/restores.js'
import { type CopyFacts, forWorld, isExcused, usableCopies } from './core/usable-copies.js'
import type { Doubt } from './doubts.js'
import { type Cut, LedgerReading, type ReadingParts, stoppedAnswering } from './ledger-reading.js'
import type { RestoreNotices } from './restore-notices.js'

/** How many ledgers are read at once. Each answer takes up to 2 MiB. */
const READ_AT_ONCE = 8
const NO_COPIES = { parts: [], missing: [], unsure: [], spans: [] }

/** Feeds the planner the ledgers of all servers. @throws AbortedError, NotRunningError, DiskError */
export async function readLedgers(
  core: RollbackAccess,
  notices: RestoreNotices,
  selection: Selection,
  planner: Planner,
  limit: Limit,
): Promise<{ covers: Cover[]; doubts: Doubt[] }> {
  const readings = await readingsOf(core, selection, limit)
  const cuts = new Map<LedgerReading, Cut>()
  const withRestores = new Set<LedgerReading>()
  // A player's restore on one server has reversed the operations of all of them.
  await forEach(readings, limit, async (reading) => {
    const { fed, unfed, unread } = await reading.restoreLines(notices)
    planner.addUnreadRestores(unread)
    const cut = fed && (await reading.cut(selection))
    if (cut) {
      planner.addRestores(reading.serverId, fed, unfed)
      cuts.set(reading, cut)
      if (fed.length > 0) withRestores.add(reading)
    } else planner.addRestores(reading.serverId, [], [...(fed ?? []), ...unfed])
  })
  const covers: Cover[] = []
  await forEach([...cuts.keys()], limit, async (reading) => {
    const cover = await reading.feed(planner, selection, cuts.get(reading)!)
    if (cover) covers.push(cover)
    // The planner already counts on reversing the selected ones of those restores.
    else if (withRestores.has(reading)) throw stoppedAnswering(reading.serverId)
  })
  const covered = new Set(covers.map(({ serverId }) => serverId))
  await forEach(readings, limit, (reading) => reading.checkClock(selection, covered.has(reading.serverId)))
  const doubts = readings.flatMap((reading) => [...reading.doubts.values()])
  return { covers, doubts: doubts.sort((left, right) => left.serverId.localeCompare(right.serverId)) }
}

/** The players' restores in all ledgers and copies that can be read, and the notices of the others. @throws as `readLedgers` */
export async function readRestores(
  core: RollbackAccess,
  notices: RestoreNotices,
  sinceMs: number,
  limit: Limit,
): Promise<{ restores: Restore[]; unread: RestoreNotice[] }> {
  const found: LedgerLine[][] = []
  const unread: RestoreNotice[] = []
  await forEach(await readingsOf(core, { by: RESTORE_BY, sinceMs }, limit), limit, async (reading) => {
    const lines = await reading.restoreLines(notices)
    found.push(lines.fed ?? [], lines.unfed)
    unread.push(...lines.unread)
  })
  return { restores: found.flat().flatMap((line) => restoreOf(line) ?? []), unread }
}

/** Asks every member what it holds, and makes a reading for each name that may have lines in the range. */
async function readingsOf(
  core: RollbackAccess,
  {
    by,
    sinceMs,
    untilMs = Number.MAX_SAFE_INTEGER,
    world,
  }: Pick<Selection, 'by' | 'sinceMs'> & Partial<Selection>,
  limit: Limit,
): Promise<LedgerReading[]> {
  const { answers, histories, stops } = await surveyLedgers(core, limit)
  const range = { sinceMs: sinceMs - LINE_LAG_MS, untilMs, mayBeMachine: mayBeMachine(by) }
  const members = new Map(answers.map((answer) => [answer.serverId, answer]))
  const isKeeperAway = answers.some(
    ({ details, serverId, state }) =>
      !details && state !== 'no-ledger' && core.directory.get(serverId)?.keeper,
  )
  const parts = { core, sinceMs, limit, askKeeper: oneAtATime(core, limit) }
  return [...new Set([...members.keys(), ...histories.keys()])].map((serverId) => {
    const answer = members.get(serverId)
    const facts: CopyFacts = {
      history: forWorld(histories.get(serverId) ?? NO_COPIES, world),
      own: answer?.details?.runs,
      isKeeperAway,
      standingOf: (replica) => standingOf(core, serverId, replica),
    }
    const stop = stops.get(serverId)
    const excused = stop && isExcused(stop, facts, range) ? stop.report.replica : undefined
    const copies = usableCopies(
      { ...facts, standingOf: (replica) => (replica === excused ? 'final' : facts.standingOf(replica)) },
      range,
    )
    const reading = new LedgerReading(parts, serverId, answer?.details, copies.parts, facts.history)
    const isAway = answer !== undefined && !answer.details
    if (isAway && !excused)
      reading.doubtAbsence(stop && stop.run === undefined ? { state: 'no-ledger' } : answer)
    // What a member that is away has not passed on is still in its own ledger.
    for (const cause of copies.doubts) if (!(isAway && cause === 'departed')) reading.doubt(cause)
    return reading
  })
}

function standingOf(core: RollbackAccess, serverId: string, replica: ReplicaId) {
  const { gone } = core.durableState.partitions
  if (core.retirements.isSettled(replica)) return 'final'
  return gone.isFenced(replica) || core.view.hasDeparted(serverId) ? 'retiring' : 'member'
}

/** A keeper runs one search of its copies for each server, and would let a second one wait for its repeat. */
function oneAtATime(core: RollbackAccess, limit: Limit): ReadingParts['askKeeper'] {
  const last = new Map<string, Promise<unknown>>()
  return (keeper, search) => {
    const ask = () => askLedger(core, keeper, search, limit)
    const answer = (last.get(keeper) ?? Promise.resolve()).then(ask, ask)
    last.set(keeper, answer)
    return answer
  }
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
