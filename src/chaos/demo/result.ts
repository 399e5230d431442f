/** The figures of the demo. They come from its history and the harness's judge; only the audit comes from the mesh. */
import type { History } from '../core/history/history.js'
import { PLAYER_ITEMS } from '../core/history/plays.js'
import type { FinalRead, Operation } from '../core/history/records.js'
import { backedWithdrawals } from '../core/judge/backed-withdrawals.js'
import { bookItems, keyOf } from '../core/judge/books.js'
import type { Check } from '../core/judge/check.js'
import { conservation } from '../core/judge/conservation.js'
import { convergence } from '../core/judge/convergence.js'
import { durability } from '../core/judge/durability.js'
import { finalState } from '../core/judge/final-state.js'
import { playersItems } from '../core/judge/players/count.js'
import { giftsAreKept } from '../core/judge/players/gifts.js'
import { playersReturn } from '../core/judge/players/service.js'
import { withdrawalsSettle } from '../core/judge/settlements.js'
import { type Tally, tallyItems } from '../core/judge/tally.js'
import { type PlayerFigures, playerFiguresOf } from '../core/player-figures.js'
import { sum } from '../harness/faults/words.js'
import { type AuditRow, type AuditVerdict, judgeAudits } from './audit-verdict.js'
import { isChest } from './chests.js'
import type { DemoCounts } from './scenario.js'
import { UPDATE } from './update.js'

/** The checks of the harness that apply to what players, farms and builders do. */
const CHECKS: readonly Check[] = [
  convergence,
  conservation,
  durability,
  playersItems,
  giftsAreKept,
  playersReturn,
  backedWithdrawals,
  withdrawalsSettle,
  finalState,
]
const ALL_CHESTS = 'all-chests'

/** The item operations of one server's farms and builders, and what it shows of their items at the end. */
export interface ServerFigures {
  readonly id: string
  readonly wasKilled: boolean
  readonly operations: number
  readonly acknowledged: number
  /** Refused at once, or compensated later. */
  readonly refused: number
  readonly itemsIn: number
  readonly itemsOut: number
  readonly kindsSeen: number
  readonly itemsSeen: number
}

/** The anchors and transfers that the builders asked for. */
export interface StructureFigures {
  /** If the servers differ, these two are the lowest counts. */
  readonly anchors: number
  readonly transfers: number
  readonly acknowledged: number
  /** Acknowledged, and missing on some server. */
  readonly lost: number
  readonly unknown: { readonly happened: number; readonly didNot: number }
}

export interface DemoResult {
  readonly servers: readonly ServerFigures[]
  readonly players: PlayerFigures
  readonly counts: DemoCounts
  readonly converged: boolean
  readonly convergenceMs: number
  readonly tally: Tally
  /** The violations that the judge has found in the run. */
  readonly findings: readonly string[]
  readonly structure: StructureFigures
  readonly leaderChanges: number
  /** `moved` is a lower bound: the items that ended in a chest into which nobody had put them. */
  readonly movedItems: { readonly put: number; readonly moved: number }
  /** How many items every server shows under the new name. */
  readonly renamed: number
  readonly withdrawals: Readonly<Record<'backed' | 'provisional' | 'confirmed' | 'compensated', number>>
  readonly audit: AuditVerdict
  readonly seconds: number
}

/** What the history does not record. */
export interface DemoFacts extends Pick<DemoResult, 'counts' | 'seconds'> {
  readonly audits: readonly (readonly AuditRow[])[]
}

export function resultOf(logged: History, { counts, audits, seconds }: DemoFacts): DemoResult {
  const history = withNewNames(logged)
  const pooled = withChestsPooled(history)
  const { run, reads } = history
  const { rested = 0, converged } = run
  return {
    servers: reads.map((read) => figuresOf(history, read)),
    players: playerFiguresOf(history),
    counts,
    converged: converged !== undefined,
    convergenceMs: Math.round((converged ?? reads[0]!.at) - rested),
    tally: tallyItems(pooled),
    findings: CHECKS.flatMap((check) => check(pooled).findings.map(({ text }) => text)),
    structure: structureOf(history),
    leaderChanges: leaderChangesOf(history),
    movedItems: movedItemsOf(history),
    renamed: Math.min(
      ...reads.map(({ quantities }) => total(quantities.filter(([, item]) => item === UPDATE.to))),
    ),
    withdrawals: withdrawalsOf(history),
    audit: judgeAudits(audits),
    seconds,
  }
}

/** The farms go on using the old name of the renamed item, while the servers must count it under the new one. */
function withNewNames(history: History): History {
  const operations = history.operations.map((each) =>
    'item' in each && each.item === UPDATE.from ? { ...each, item: UPDATE.to } : each,
  )
  return { ...history, operations }
}

/**
 * No log says what transfers have moved from chest to chest, so all chests are judged as one storage. A move is an atomic
 * batch and never changes their sum, which therefore changes only if an item is lost or duplicated.
 */
function withChestsPooled(history: History): History {
  const operations = history.operations.map((each) =>
    'storage' in each && isChest(each.storage) ? { ...each, storage: ALL_CHESTS } : each,
  )
  const reads = history.reads.map((read) => ({
    ...read,
    quantities: read.quantities.map(
      ([storage, item, quantity]) => [isChest(storage) ? ALL_CHESTS : storage, item, quantity] as const,
    ),
  }))
  return { ...history, operations, reads }
}

function figuresOf({ operations, faults }: History, read: FinalRead): ServerFigures {
  const { server } = read
  const quantities = read.quantities.filter(([, item]) => !item.startsWith(PLAYER_ITEMS))
  const own = operations.filter((each) => 'item' in each).filter((each) => each.server === server)
  const standing = own.filter(stands)
  const items = (type: Operation['type']) =>
    sum(standing.map((each) => (each.type === type ? each.amount : 0)))
  return {
    id: server,
    wasKilled: faults.some(({ down }) => down.includes(server)),
    operations: own.length,
    acknowledged: standing.length,
    refused: own.filter((each) => each.outcome === 'failed' || ('settled' in each && !stands(each))).length,
    itemsIn: items('deposit'),
    itemsOut: items('withdraw'),
    kindsSeen: quantities.length,
    itemsSeen: total(quantities),
  }
}

function stands(operation: Operation): boolean {
  if (operation.outcome !== 'ok') return false
  return operation.type !== 'withdraw' || operation.backed === true || operation.settled === 'confirmed'
}

function structureOf({ operations, reads }: History): StructureFigures {
  const shown = reads.map(({ anchors, transfers = [] }) => new Set([...anchors, ...transfers]))
  const isEverywhere = (id: string) => shown.every((ids) => ids.has(id))
  const idsWith = (outcome: Operation['outcome']) =>
    operations
      .filter((each) => each.outcome === outcome)
      .flatMap((each) => ('anchor' in each ? [each.anchor] : 'transfer' in each ? [each.transfer] : []))
  const [acknowledged, unknown] = [idsWith('ok'), idsWith('unknown')]
  const happened = unknown.filter(isEverywhere).length
  return {
    anchors: Math.min(...reads.map(({ anchors }) => anchors.length)),
    transfers: Math.min(...reads.map(({ transfers = [] }) => transfers.length)),
    acknowledged: acknowledged.length,
    lost: acknowledged.filter((id) => !isEverywhere(id)).length,
    unknown: { happened, didNot: unknown.length - happened },
  }
}

function leaderChangesOf({ raft }: History): number {
  const leaders = raft.toSorted((left, right) => left.term - right.term).flatMap(({ leader }) => leader ?? [])
  return leaders.filter((leader, position) => position > 0 && leader !== leaders[position - 1]).length
}

function movedItemsOf(history: History): DemoResult['movedItems'] {
  const operations = history.operations.filter((each) => 'storage' in each && isChest(each.storage))
  const books = bookItems({ ...history, operations })
  // A deposit with an unknown outcome may explain what is in its chest, so those items do not count as moved.
  const surplus = ([storage, item, quantity]: FinalRead['quantities'][number]) =>
    isChest(storage) ? Math.max(0, Number(quantity) - (books.get(keyOf({ storage, item }))?.most ?? 0)) : 0
  return {
    put: sum([...books.values()].map(({ least }) => least)),
    moved: Math.min(...history.reads.map(({ quantities }) => sum(quantities.map(surplus)))),
  }
}

function withdrawalsOf({ operations }: History): DemoResult['withdrawals'] {
  const accepted = operations
    .filter((each) => each.type === 'withdraw')
    .filter(({ outcome }) => outcome === 'ok')
  const provisional = accepted.filter(({ backed }) => !backed)
  return {
    backed: accepted.length - provisional.length,
    provisional: provisional.length,
    confirmed: provisional.filter(({ settled }) => settled === 'confirmed').length,
    compensated: provisional.filter(({ settled }) => settled === 'compensated').length,
  }
}

function total(quantities: FinalRead['quantities']): number {
  return sum(quantities.map(([, , quantity]) => Number(quantity)))
}
