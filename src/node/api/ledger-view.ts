import { ConfigError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { LedgerEntry } from '../../durable/ledger/entry.js'
import { checkQuery, type LedgerOptions } from '../../durable/ledger/query.js'
import type { NodeCore } from '../node-core.js'

/** `node.ledger`: who did what on this server, for people. */
export class LedgerView {
  readonly #core: NodeCore
  readonly #itemNamespace: string

  /** @internal */
  constructor(core: NodeCore, itemNamespace: string) {
    this.#core = core
    this.#itemNamespace = itemNamespace
  }

  /**
   * What was done on this server (deposits, withdrawals, batches, moves of transfers, settlements, refusals): who,
   * what, when, and how it ended. Oldest first; only the newest `limit`, when given. With `follow` it continues with
   * new lines until `signal` or the end of the loop. A line is written when its operation is durable. A gap represents
   * lines that could not be written or were lost in a crash. What a transfer moves of one kind of item is added up. The
   * first move has its own lines. What follows within a minute, or longer when much moves, has one line for each side.
   * @throws ConfigError when this node keeps no ledger (option `ledger`); InvalidArgumentError. The iteration: DiskError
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
