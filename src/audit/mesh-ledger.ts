import type { Limit } from '../base/util/deadline.js'
import type { LedgerEntry } from '../durable/ledger/entry.js'
import { decodeLine, linesIn } from '../durable/ledger/lines.js'
import type { LedgerSearch } from './core/inquiry-messages.js'
import type { Inquiries } from './inquiries.js'

/** A ledger entry, with the server whose ledger holds it. */
export type MeshLedgerEntry = LedgerEntry & {
  /** Name of that server. */
  readonly serverId: string
}

/** What one server contributed to a search of all ledgers. */
export interface LedgerSource {
  /** Name of the server. */
  readonly serverId: string
  /**
   * - 'answered': its newest matching lines are included.
   * - 'truncated': its answer was too large, so older lines are left out.
   * - 'no-ledger': it keeps no ledger.
   * - 'unreachable': this server has no link to it.
   * - 'silent': it did not answer in time, or runs a version that does not know the question.
   */
  readonly state: 'answered' | 'truncated' | 'no-ledger' | 'unreachable' | 'silent'
}

/** The result of `node.ledger.search()`. */
export interface MeshLedger {
  /** The newest matching entries, oldest first by the wall clocks of their servers. */
  readonly entries: readonly MeshLedgerEntry[]
  /** Every server that can write, this one included. */
  readonly servers: readonly LedgerSource[]
}

export interface ServerLedger extends LedgerSource {
  readonly entries: readonly LedgerEntry[]
}

export async function askForLedger(
  inquiries: Inquiries,
  serverId: string,
  search: LedgerSearch,
  limit: Limit,
): Promise<ServerLedger> {
  const reply = await inquiries.ask(serverId, { type: 'ledger', ...search }, limit)
  if (!reply?.lines) return { serverId, state: reply ? 'no-ledger' : 'silent', entries: [] }
  const entries = [...linesIn(reply.lines)].flatMap(({ line }) => {
    const read = decodeLine(line)
    return typeof read === 'object' && 'timeMs' in read ? [read] : []
  })
  return { serverId, state: reply.isTruncated ? 'truncated' : 'answered', entries }
}

/** The sort is stable, so lines of one server with equal times keep their order. */
export function mergeLedgers(ledgers: readonly ServerLedger[], limit: number): MeshLedger {
  const entries = ledgers
    .flatMap(({ entries, serverId }) => entries.map((entry) => ({ ...entry, serverId })))
    .sort((left, right) => left.timeMs - right.timeMs)
  return {
    entries: entries.slice(-limit),
    servers: ledgers.map(({ serverId, state }) => ({ serverId, state })),
  }
}
