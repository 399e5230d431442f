import type { LedgerEntry, LedgerLine } from '../../src/durable/ledger/entry.js'
import { SUM_INTERVAL_US } from '../../src/items/storage/move-sums.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import type { MadeMove } from '../run/transfer-account.js'

/** A time of which lines may be missing: up to a crash. */
export interface Span {
  readonly fromUs: number
  readonly toUs: number
}

interface Reading {
  readonly entries: readonly LedgerEntry[]
  /** Moves made until then have their lines. */
  readonly writtenUs: number
  readonly crashes: readonly Span[]
}

const TRANSFER = 'transfer:'

function isOfTransfer(entry: LedgerEntry): boolean {
  return entry.type !== 'gap' && entry.by?.startsWith(TRANSFER) === true
}

/**
 * The ledger adds up what a transfer moves. Together its lines say as much as was moved: never more (G1), and no less
 * but for the sums that a crash took (G2).
 */
export function compareMoves(
  run: Run,
  server: Server<MeshNode>,
  reading: Reading,
  isComplete: boolean,
): void {
  const made = new Map<string, MadeMove[]>()
  for (const move of run.transfers.moves(server.number)) {
    const key = keyOf(move.transferId, move.item)
    made.set(key, [...(made.get(key) ?? []), move])
  }
  const lines = reading.entries.filter(isOfTransfer) as LedgerLine[]
  const told = { withdraw: new Map<string, bigint>(), deposit: new Map<string, bigint>() }
  for (const { amount, by, item, type } of lines) {
    const sums = told[type as 'withdraw' | 'deposit']
    const key = keyOf(by!.slice(TRANSFER.length), item)
    sums.set(key, (sums.get(key) ?? 0n) + amount)
    const most = sumOf(made.get(key) ?? [])
    if (sums.get(key)! > most) {
      const what = `${type} of ${sums.get(key)} ${item} by ${by}`
      run.fail('G1', `the ledger of ${server.name} has ${what}, which moved ${most}`, server.number)
    }
  }
  if (!isComplete) return
  for (const [key, moves] of made) {
    const least = sumOf(moves.filter(({ atUs }) => atUs <= reading.writtenUs && !isLost(atUs, reading)))
    for (const [type, sums] of Object.entries(told)) {
      if ((sums.get(key) ?? 0n) >= least) continue
      const what = `${type} of ${sums.get(key) ?? 0n} of ${least} by ${key}`
      run.fail('G2', `the ledger of ${server.name} has ${what}`, server.number)
    }
  }
}

/** Whether its sum may have been in memory alone when the server crashed. */
function isLost(atUs: number, { crashes }: Reading): boolean {
  return crashes.some(({ fromUs, toUs }) => atUs >= fromUs - SUM_INTERVAL_US && atUs <= toUs)
}

function sumOf(moves: readonly MadeMove[]): bigint {
  return moves.reduce((sum, { amount }) => sum + BigInt(amount), 0n)
}

function keyOf(transferId: string, item: string): string {
  return `${transferId} ${item}`
}
