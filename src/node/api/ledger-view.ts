import { ConfigError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { LedgerEntry } from '../../durable/ledger/entry.js'
import { checkQuery, type LedgerOptions } from '../../durable/ledger/query.js'
import type { NodeCore } from '../node-core.js'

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
    requireKnownOptions('ledger.entries', options, {
      item: true,
      storage: true,
      by: true,
      sinceMs: true,
      limit: true,
      follow: true,
      signal: true,
    })
    const { durableState, recorder } = this.#core
    if (!durableState.ledger)
      throw new ConfigError('this node keeps no ledger: start it with the option ledger')
    const query = checkQuery(options, this.#itemNamespace)
    recorder?.writeSums()
    return shown(durableState.ledger.entries(query))
  }
}

async function* shown(entries: AsyncIterable<LedgerEntry>): AsyncGenerator<LedgerEntry> {
  for await (const entry of entries) yield jsonSafe({ ...entry })
}
