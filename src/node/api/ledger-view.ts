import { MAX_LINES_ASKED } from '../../audit/core/inquiry-messages.js'
import { askForLedger, type MeshLedger, mergeLedgers, type ServerLedger } from '../../audit/mesh-ledger.js'
import { AbortedError, ConfigError, InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { LedgerEntry } from '../../durable/ledger/entry.js'
import { checkQuery, type LedgerOptions, type LedgerQuery } from '../../durable/ledger/query.js'
import type { NodeCore } from '../node-core.js'

/** Options of `node.ledger.search()`. */
export interface LedgerSearchOptions extends Omit<LedgerOptions, 'follow' | 'limit'> {
  /** How many of the newest entries to return, from 1 to 2,000. Default 100. */
  readonly limit?: number
  /** How long to wait for the other servers, in milliseconds. Default 5,000. */
  readonly timeoutMs?: number
}

const FILTERS = {
  item: true,
  storage: true,
  by: true,
  sinceMs: true,
  loose: true,
  limit: true,
  signal: true,
} as const

/** `node.ledger`: a human-readable audit trail of the operations on this server. */
export class LedgerView {
  readonly #core: NodeCore
  readonly #itemNamespace: string

  /** @internal */
  constructor(core: NodeCore, itemNamespace: string) {
    this.#core = core
    this.#itemNamespace = itemNamespace
  }

  /**
   * Iterates over this server's deposits, withdrawals, batches, transfer moves, settlements and refusals, oldest
   * first. Each line says who did what, when, and with what outcome. `limit` selects only the newest lines, and
   * `follow` keeps yielding new ones until `signal` fires or the loop exits.
   *
   * A line is written once its operation is durable. A gap entry stands for lines that could not be written or were
   * lost in a crash. A transfer's first move of an item gets its own lines; later moves are summed into one line per
   * side each minute, or less often under load.
   * @throws ConfigError if this node keeps no ledger (option `ledger`); InvalidArgumentError; DiskError from the
   * iteration
   */
  entries(options: LedgerOptions = {}): AsyncIterableIterator<LedgerEntry> {
    requireKnownOptions('ledger.entries', options, { ...FILTERS, follow: true })
    const { durableState, recorder } = this.#core
    if (!durableState.ledger)
      throw new ConfigError('this node keeps no ledger: start it with the option ledger')
    const query = checkQuery(options, this.#itemNamespace)
    recorder?.writeSums()
    return shown(durableState.ledger.entries(query))
  }

  /**
   * Searches the ledgers of all servers, and merges their newest matching entries by time. The result says which
   * servers did not answer or keep no ledger, since their lines are then missing.
   * @throws InvalidArgumentError, AbortedError, DiskError
   */
  async search(options: LedgerSearchOptions = {}): Promise<MeshLedger> {
    requireKnownOptions('ledger.search', options, { ...FILTERS, timeoutMs: true })
    const { limit = 100, signal, timeoutMs = 5_000 } = options
    if (limit > MAX_LINES_ASKED)
      throw new InvalidArgumentError(
        `ledger: a search of all servers has a limit of at most ${MAX_LINES_ASKED}`,
      )
    if (!(Number.isFinite(timeoutMs) && timeoutMs > 0))
      throw new InvalidArgumentError('ledger: timeoutMs is above 0')
    const query = { ...checkQuery(options, this.#itemNamespace), limit }
    const { auditor, config, gossip, view } = this.#core
    const ask = async (serverId: string): Promise<ServerLedger> => {
      if (serverId === config.serverId) return this.#searchHere(query)
      if (!gossip.linkTo(serverId)) return { serverId, state: 'unreachable', entries: [] }
      return askForLedger(auditor.inquiries, serverId, query, { timeoutMs, signal })
    }
    const ledgers = await Promise.all(view.knownServers().sort().map(ask))
    if (signal?.aborted) throw new AbortedError('the search of the ledgers was aborted')
    const { entries, servers } = mergeLedgers(ledgers, limit)
    return { entries: entries.map(jsonSafe), servers }
  }

  async #searchHere(query: LedgerQuery): Promise<ServerLedger> {
    const { config, durableState, recorder } = this.#core
    const entries: LedgerEntry[] = []
    recorder?.writeSums()
    for await (const entry of durableState.ledger?.entries(query) ?? []) entries.push(entry)
    return { serverId: config.serverId, state: durableState.ledger ? 'answered' : 'no-ledger', entries }
  }
}

async function* shown(entries: AsyncIterable<LedgerEntry>): AsyncGenerator<LedgerEntry> {
  for await (const entry of entries) yield jsonSafe({ ...entry })
}
