import type { CommandContext, TextSink } from '../../terminal/context.js'
import { painter, printTable } from '../../terminal/output.js'
import { describePlayers, type PlayerFigures } from '../core/player-figures.js'
import type { DemoResult } from './result.js'
import { UPDATE } from './update.js'

const MAX_FINDINGS = 10

/** The demo's last line with --json. Fields may be added, but none changes its meaning. */
export interface DemoJson extends PlayerFigures {
  readonly servers: number
  /** The item operations in the servers' own logs, and how many of them were acknowledged as durable. */
  readonly operations: number
  readonly acknowledged: number
  readonly converged: boolean
  /** The numbers of items lost and duplicated. */
  readonly lost: number
  readonly duplicated: number
  readonly kills: number
  readonly cuts: number
  readonly backend_kills: number
  /** The anchors and transfers that exist at the end. */
  readonly anchors: number
  readonly transfers: number
  /** A lower bound on the items that transfers moved: those that ended in a chest into which nobody had put them. */
  readonly items_moved: number
  /** The acknowledged strong operations, and how many of them are missing on some server at the end. */
  readonly strong_acknowledged: number
  readonly strong_lost: number
  readonly leader_changes: number
  /** The backed and the provisional withdrawals, and how the provisional ones settled. */
  readonly withdrawals_backed: number
  readonly withdrawals_provisional: number
  readonly withdrawals_confirmed: number
  readonly withdrawals_compensated: number
  /** How many items have a negative quantity at the end. */
  readonly overdrawn: number
  readonly audit: 'balanced' | 'unbalanced'
  readonly convergence_ms: number
  readonly seconds: number
}

export function isGood(result: DemoResult): boolean {
  const { converged, findings, audit } = result
  const isNothingWrong = findings.length === 0 && audit.isBalanced && audit.overdrawn === 0
  return converged && isNothingWrong && hasHappened(result)
}

/** A run in which nothing happened proves nothing. */
function hasHappened({
  servers,
  players,
  counts,
  leaderChanges,
  movedItems,
  structure,
}: DemoResult): boolean {
  const hasPlayed = servers.every(({ acknowledged }) => acknowledged > 0) && players.moves > 0
  return (
    hasPlayed && structure.acknowledged > 0 && movedItems.moved > 0 && leaderChanges >= counts.leaderKills
  )
}

export function toJson({
  servers,
  players,
  counts,
  converged,
  convergenceMs,
  tally,
  structure,
  movedItems,
  withdrawals,
  audit,
  leaderChanges,
  seconds,
}: DemoResult): DemoJson {
  return {
    servers: servers.length,
    operations: servers.reduce((sum, { operations }) => sum + operations, 0),
    acknowledged: servers.reduce((sum, { acknowledged }) => sum + acknowledged, 0),
    converged,
    lost: tally.lost,
    duplicated: tally.duplicated,
    ...players,
    kills: counts.kills,
    cuts: counts.cuts,
    backend_kills: counts.backendKills,
    anchors: structure.anchors,
    transfers: structure.transfers,
    items_moved: movedItems.moved,
    strong_acknowledged: structure.acknowledged,
    strong_lost: structure.lost,
    leader_changes: leaderChanges,
    withdrawals_backed: withdrawals.backed,
    withdrawals_provisional: withdrawals.provisional,
    withdrawals_confirmed: withdrawals.confirmed,
    withdrawals_compensated: withdrawals.compensated,
    overdrawn: audit.overdrawn,
    audit: audit.isBalanced ? 'balanced' : 'unbalanced',
    convergence_ms: convergenceMs,
    seconds,
  }
}

export function printReport(
  sink: TextSink,
  variables: CommandContext['variables'],
  result: DemoResult,
): void {
  const {
    servers,
    converged,
    convergenceMs,
    tally,
    findings,
    structure,
    movedItems,
    renamed,
    leaderChanges,
    counts,
    seconds,
  } = result
  const paint = painter(sink, variables)
  const rows = servers.map(({ id, wasKilled, operations, acknowledged, refused, ...items }) => [
    wasKilled ? `${id} (killed, restarted)` : id,
    ...[operations, acknowledged, operations - acknowledged - refused, refused].map(number),
    ...[items.itemsIn, items.itemsOut, items.kindsSeen, items.itemsSeen].map(number),
  ])
  const head = [
    'server',
    'operations',
    'acknowledged',
    'unknown',
    'refused',
    'items in',
    'items out',
    'kinds seen',
    'items seen',
  ]
  for (const line of describePlayers(result.players)) sink.write(`${line}\n`)
  sink.write('Meanwhile, farms and hoppers filled and emptied storages of their own:\n')
  printTable(sink, head, rows)
  const { happened, didNot, unclear } = tally.unknown
  if (happened + didNot + unclear > 0) {
    const doubt = unclear > 0 ? `, ${unclear} may or may not have happened` : ''
    sink.write(
      `The kill left ${counted(happened + didNot + unclear, 'operation')} without an answer: by the final quantities ` +
        `${happened} had happened, ${didNot} had not${doubt}.\n`,
    )
  }
  sink.write(
    converged
      ? `All servers equal ${convergenceMs} ms after the last operation: vectors, checksums, and every quantity.\n`
      : `The servers did ${paint('not', 'bad')} become equal within ${convergenceMs} ms.\n`,
  )
  const { happened: made, didNot: notMade } = structure.unknown
  const open = made + notMade > 0 ? `; of ${made + notMade} without an answer ${made} had happened` : ''
  sink.write(
    `Strong group: ${counted(structure.anchors, 'anchor')} and ${counted(structure.transfers, 'transfer')} on every server, ` +
      `${counted(structure.acknowledged, 'operation')} acknowledged, ${number(structure.lost)} lost${open}` +
      `${leaderChanges > 0 ? `; leadership passed on ${times(leaderChanges)}` : ''}.\n`,
  )
  sink.write(
    `Transfers: of ${counted(movedItems.put, 'item')} put into chests ${number(movedItems.moved)} ended in another one.\n`,
  )
  sink.write(
    `Update: ${UPDATE.from} got another name while a server was away; every server has ${counted(renamed, 'item')} of it.\n`,
  )
  const { backed, provisional, confirmed, compensated } = result.withdrawals
  const { audit } = result
  sink.write(
    `Withdrawals: ${number(backed)} backed, ${number(provisional)} provisional, of which ${number(confirmed)} were confirmed and ` +
      `${number(compensated)} compensated; ${counted(audit.overdrawn, 'item')} overdrawn; the audit is ` +
      `${audit.isBalanced ? 'balanced' : paint('unbalanced', 'bad')}.\n`,
  )
  for (const line of [...findings.slice(0, MAX_FINDINGS), ...audit.wrong]) sink.write(`  ${line}\n`)
  if (!hasHappened(result))
    sink.write('  Too little has happened to judge: run it for longer, with --seconds.\n')
  const disturbance =
    counts.backendKills > 0
      ? `backend killed ${times(counts.backendKills)}`
      : `${counted(counts.cuts, 'link')} cut`
  const word = isGood(result) ? paint('PASSED', 'good') : paint('FAILED', 'bad')
  sink.write(
    `${paint(word, 'strong')}: ${counted(tally.lost, 'item')} lost, ${number(tally.duplicated)} duplicated, in all inventories and storages ` +
      `(${disturbance}, ${counted(counts.kills, 'server')} killed, ${seconds} s).\n`,
  )
}

/** Formats a count with its noun, as in "1 item" and "2 items". */
function counted(value: number, noun: string): string {
  return `${number(value)} ${noun}${value === 1 ? '' : 's'}`
}

function times(count: number): string {
  return count === 1 ? 'once' : `${number(count)} times`
}

function number(value: number): string {
  return value.toLocaleString('en')
}
