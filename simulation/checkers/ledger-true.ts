import type { LedgerEntry, LedgerLine } from '../../src/durable/ledger/entry.js'
import { TAKEN_BACK_BY } from '../../src/items/retries/take-back.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Fault, FaultKind } from '../faults/fault.js'
import type { Named } from '../run/named.js'
import { type Run, textOf } from '../run/run.js'
import { hasCode } from '../workloads/counters.js'
import type { Checker } from './checker.js'
import { compareMoves, type Span } from './written-moves.js'

/** Between two readings of a server's ledger. */
const READ_EVERY_MS = 10_000
/**
 * Within this time a line is durable after its operation. The longer limit holds while a fault slows the server. Only
 * time in which the server is not frozen and its disk does not hang counts.
 */
const WRITTEN_WITHIN_US = 3_000_000
const SLOWLY_WRITTEN_WITHIN_US = 15_000_000
const SLOW: ReadonlySet<FaultKind> = new Set(['slow-disk', 'freeze', 'lag', 'ambush'])
/** During these faults lines wait for the disk, and a crash loses the waiting lines. */
const DISK_TROUBLE: ReadonlySet<FaultKind> = new Set(['full-disk', 'disk-error', 'flip-bit'])
const DISK_ERRORS = new Set(['DISK_FAILED', 'DISK_FULL', 'NOT_RUNNING'])

interface Reading {
  readonly entries: readonly LedgerEntry[]
  /** The entries include all lines that were written before this time. */
  readonly sinceUs: number
  readonly crashes: readonly Span[]
}

/**
 * The ledger of a server lists only operations that its journal holds (G1). Once a line is read, its operation counts
 * as acknowledged, so conservation (C1) fails if the operation is missing. Each acknowledged operation has its lines,
 * except in the last moments before a crash (G2).
 */
export function ledgerTrue(run: Run): Checker {
  const lastSeenUs = new Map<number, number>()
  const crashes = new Map<number, Span[]>()

  const read = (server: Server<MeshNode>, node: MeshNode) => {
    const { generation } = server
    const sinceUs = run.nowUs
    const compared = readAll(node).then((entries) => {
      if (server.generation !== generation || run.over) return
      compare(run, server, { entries, sinceUs, crashes: crashes.get(server.number) ?? [] })
      run.cluster.after(READ_EVERY_MS, () => {
        if (server.generation === generation) run.cluster.within(server, (running) => read(server, running))
      })
    })
    // Not awaited, since the run may end during any reading.
    compared.catch((error: unknown) => {
      if (!hasCode(error, DISK_ERRORS)) run.fail('O2', `reading the ledger: ${textOf(error)}`, server.number)
    })
  }

  const endsUnwritten = (server: number, fromUs: number, toUs: number) => {
    const spans = crashes.get(server) ?? []
    spans.push({ fromUs: writtenUpToUs(run, server, fromUs), toUs })
    crashes.set(server, spans)
  }

  // A backup holds what a crash at the same moment would have left.
  run.onRestored((server, toUs) => endsUnwritten(server, toUs, toUs))
  run.onRunning((server, node) => {
    if (!run.options.ledgers[server.number]) return
    const seenUs = lastSeenUs.get(server.number)
    if (seenUs !== undefined) endsUnwritten(server.number, seenUs, run.nowUs)
    lastSeenUs.set(server.number, run.nowUs)
    read(server, node)
  })

  return {
    invariants: ['G1', 'G2'],
    observe() {
      for (const { node, number } of run.cluster.servers) if (node) lastSeenUs.set(number, run.nowUs)
    },
  }
}

async function readAll(node: MeshNode): Promise<LedgerEntry[]> {
  const entries: LedgerEntry[] = []
  for await (const entry of node.ledger.entries()) entries.push(entry)
  return entries
}

function compare(run: Run, server: Server<MeshNode>, reading: Reading): void {
  const { entries } = reading
  const written = new Set<string>()
  for (const entry of entries) {
    // In runs with transfers the operations of players have no names.
    if (run.transfers.storages.size > 0) break
    if (entry.type === 'gap' || entry.type === 'settlement' || entry.outcome !== 'durable') continue
    // A server that lost its disk may apply a retried deposit again, and then takes it back unasked.
    if (entry.by === TAKEN_BACK_BY && run.ledger.hasForgotten(server.number)) continue
    const known = entry.by === undefined ? undefined : run.named.get(entry.by)
    if (known === undefined || known.server !== server.number || !tellsOf(known, entry)) {
      run.fail(
        'G1',
        `the ledger of ${server.name} has ${describe(entry)}, which nobody asked for`,
        server.number,
      )
      return
    }
    run.checked('G1')
    const key = keyOf(entry.by!, entry.type, entry.storage)
    if (written.has(key))
      run.fail('G1', `the ledger of ${server.name} has ${describe(entry)} twice`, server.number)
    written.add(key)
    count(run, server, known, entry)
  }
  const hasGap = entries.some(
    (entry) => entry.type === 'gap' && entry.reason !== 'crash' && entry.reason !== 'restore',
  )
  const isComplete = !hasGap && !suffers(run, server.number, DISK_TROUBLE)
  const writtenUs = writtenUpToUs(run, server.number, reading.sinceUs)
  compareMoves(run, server, { ...reading, writtenUs }, isComplete)
  if (!isComplete) return
  requireLines(run, server, written, reading)
}

/**
 * A line that was read is durable, and so is its operation. After a retry it is uncertain which attempt the line
 * records.
 */
function count(run: Run, server: Server<MeshNode>, known: Named, line: LedgerLine): void {
  if (known.attempts !== 1 || line.kind === 'provisional') return
  for (const entry of known.entries) {
    if (entry.void)
      run.fail('G1', `the ledger of ${server.name} has ${describe(line)}, which was refused`, server.number)
    entry.durableUs ??= run.nowUs
  }
}

function requireLines(
  run: Run,
  server: Server<MeshNode>,
  written: ReadonlySet<string>,
  { crashes, sinceUs }: Reading,
): void {
  const beforeUs = writtenUpToUs(run, server.number, sinceUs)
  for (const [by, known] of run.named) {
    if (known.server !== server.number || known.attempts !== 1) continue
    const [entry] = known.entries
    if (entry?.durableUs === undefined || entry.durableUs > beforeUs) continue
    if (run.ledger.hasLostSince(server.number, entry.atUs)) continue
    const { atUs, durableUs } = entry
    // A retry may acknowledge an operation after a crash that was made before the crash.
    if (crashes.some(({ fromUs, toUs }) => durableUs >= fromUs && atUs <= toUs)) continue
    for (const { type, place } of known.lines) {
      run.checked('G2')
      if (written.has(keyOf(by, type, place.storage))) continue
      run.fail('G2', `the ledger of ${server.name} lacks ${type} of ${by} in ${place.storage}`, server.number)
    }
  }
}

/** Operations up to the returned time have their lines at `atUs`. */
function writtenUpToUs(run: Run, server: number, atUs: number): number {
  let leftUs = suffers(run, server, SLOW) ? SLOWLY_WRITTEN_WITHIN_US : WRITTEN_WITHIN_US
  let momentUs = atUs
  const freezes = run.options.faults
    .flatMap((fault) => (haltsWriting(fault) && fault.server === server ? [fault] : []))
    .map(({ atMs, forMs }) => ({ fromUs: atMs * 1000, toUs: (atMs + forMs) * 1000 }))
    .sort((left, right) => right.toUs - left.toUs)
  for (const { fromUs, toUs } of freezes) {
    if (fromUs >= momentUs) continue
    const awakeUs = Math.max(0, momentUs - toUs)
    if (awakeUs >= leftUs) break
    leftUs -= awakeUs
    momentUs = fromUs
  }
  return momentUs - leftUs
}

function haltsWriting(fault: Fault): fault is Fault & { server: number; forMs: number } {
  return fault.kind === 'freeze' || (fault.kind === 'sick-disk' && fault.illness === 'hung')
}

function suffers(run: Run, server: number, kinds: ReadonlySet<FaultKind>): boolean {
  return run.options.faults.some(
    (fault) =>
      kinds.has(fault.kind) && (fault.kind === 'ambush' || ('server' in fault && fault.server === server)),
  )
}

function tellsOf({ amount, item, lines }: Named, line: LedgerLine): boolean {
  const isKnown = lines.some(
    ({ type, place }) => type === line.type && place.storage === line.storage && place.world === line.world,
  )
  return isKnown && item === line.item && amount === line.amount
}

function keyOf(by: string, type: string, storage: string): string {
  return `${by} ${type} ${storage}`
}

function describe({ amount, by, item, storage, type }: LedgerLine): string {
  return `${type} ${amount} ${item} in ${storage} by ${by}`
}
