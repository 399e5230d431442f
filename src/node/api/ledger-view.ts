import { ConfigError, InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { inSlices } from '../../base/util/slices.js'
import type { LedgerFilter, LedgerGroup } from '../../durable/ledger/entry.js'
import { hasExactNames, isOfNamesake, LEDGER_GROUPS, type LedgerEntry } from '../../durable/ledger/entry.js'
import { checkQuery, type LedgerOptions } from '../../durable/ledger/query.js'
import { type PageCursor, readCursor } from '../../history/core/page-cursor.js'
import { type LedgerSearch, MAX_LINES_ASKED } from '../../history/core/search.js'
import { type MeshLedger, type MeshLedgerSums, mergeLedgers, mergeSums } from '../../history/mesh-ledger.js'
import { type AllLedgers, searchAll } from '../../history/search-all.js'
import type { NodeCore } from '../node-core.js'

/** Options of `node.ledger.search()`. */
export interface LedgerSearchOptions extends Omit<LedgerOptions, 'follow' | 'limit'> {
  /** How many of the newest entries to return, from 1 to 2,000. Default 100. */
  readonly limit?: number
  /** How long to wait for the other servers, in milliseconds. Default 5,000. */
  readonly timeoutMs?: number
  /** The `next` of the previous page, to continue with older entries. */
  readonly before?: string
}

/** Options of `node.ledger.sums()`. */
export interface LedgerSumOptions extends Omit<LedgerSearchOptions, 'before' | 'deals' | 'limit'> {
  /** What the sums are kept apart by. Different items always are. Default: by nothing else. */
  readonly groupBy?: readonly LedgerGroup[]
  /** How many sums to return, from 1 to 100,000. Default 100. */
  readonly limit?: number
  /** How many of the first sums to leave out. Default 0. */
  readonly offset?: number
  /** Whether the largest net deposit or the largest net withdrawal comes first. Default 'deposits'. */
  readonly order?: 'deposits' | 'withdrawals'
}

const FILTERS = {
  item: true,
  pattern: true,
  storage: true,
  world: true,
  by: true,
  scope: true,
  sinceMs: true,
  untilMs: true,
  loose: true,
  exactBy: true,
  exactItem: true,
  limit: true,
  signal: true,
} as const

/** `node.ledger`: a human-readable audit trail of the operations on this server. */
export class LedgerView {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Iterates over this server's deposits, withdrawals, batches, transfer moves, settlements and refusals, oldest
   * first. Each line says who did what, when, and with what outcome. `limit` selects only the newest lines, and
   * `follow` keeps yielding new ones until `signal` fires or the loop exits.
   *
   * A line is written once its operation is durable. A gap entry stands for lines that could not be written or were
   * lost in a crash. A transfer's first move of an item gets its own lines; later moves are summed into one line per
   * side each minute, or less often under load. With `batchContainers`, the moves of an attached container appear only
   * once its chunk is saved, so they may follow lines with later times.
   * @throws ConfigError if this node keeps no ledger (option `ledger`); InvalidArgumentError; DiskError from the
   * iteration
   */
  entries(options: LedgerOptions = {}): AsyncIterableIterator<LedgerEntry> {
    requireKnownOptions('ledger.entries', options, { ...FILTERS, follow: true, deals: true })
    const { durableState, recorder } = this.#core
    if (!durableState.ledger)
      throw new ConfigError(
        'this node keeps no ledger: remove `ledger: false`, or pass `ledger: {}` if it has no dataDir',
      )
    const query = checkQuery(options, this.#core.vocabulary)
    recorder?.writeSums()
    return shown(durableState.ledger.entries(query))
  }

  /**
   * Searches the ledgers of all servers, and merges their newest matching entries by time. The lines of a server that is
   * away or gone come from the keepers' copies. The result says which lines are missing, and whether older entries follow.
   * @throws InvalidArgumentError, AbortedError, DiskError
   */
  async search(options: LedgerSearchOptions = {}): Promise<MeshLedger> {
    requireKnownOptions('ledger.search', options, { ...FILTERS, timeoutMs: true, before: true, deals: true })
    const { limit = 100 } = options
    if (limit > MAX_LINES_ASKED)
      throw new InvalidArgumentError(
        `ledger: a search of all servers has a limit of at most ${MAX_LINES_ASKED}`,
      )
    const query = { ...checkQuery(options, this.#core.vocabulary), limit }
    const { cursor, describe, ledgers } = await this.#askAll(query, options, readCursor(options.before))
    const { entries, next, servers } = mergeLedgers(ledgers, limit, cursor)
    // An older server ignores the world or the exact names. Its lines are dropped only here, so that the cursor moves past them.
    const wanted = entries.filter(
      (entry) => entry.type === 'gap' || (!isOfNamesake(entry, query) && hasExactNames(entry, query)),
    )
    return { entries: wanted.map(jsonSafe), ...describe(servers), next }
  }

  /**
   * Adds up the matching deposits and withdrawals in the ledgers of all servers, for each item and optionally for each
   * actor and storage. Every server sums its own lines, and the result says whatever is missing.
   * @throws InvalidArgumentError, AbortedError, DiskError
   */
  async sums(options: LedgerSumOptions = {}): Promise<MeshLedgerSums> {
    requireKnownOptions('ledger.sums', options, {
      ...FILTERS,
      timeoutMs: true,
      groupBy: true,
      offset: true,
      order: true,
    })
    const { groupBy: asked = [], limit = 100, offset = 0, order = 'deposits' } = options
    if (!Array.isArray(asked) || !asked.every((group) => LEDGER_GROUPS.includes(group)))
      throw new InvalidArgumentError("ledger: groupBy is a list of 'by', 'player', 'item' and 'storage'")
    if (!(Number.isSafeInteger(offset) && offset >= 0))
      throw new InvalidArgumentError('ledger: offset is a whole number')
    if (order !== 'deposits' && order !== 'withdrawals')
      throw new InvalidArgumentError("ledger: order is 'deposits' or 'withdrawals'")
    const groupBy = [...new Set(asked)]
    const query = checkQuery(options, this.#core.vocabulary)
    const search = { ...query, limit: MAX_LINES_ASKED, groupBy: groupsToAsk(groupBy, query), withUndos: true }
    const { describe, ledgers } = await this.#askAll(search, options)
    const { environment, itemNames } = this.#core
    const { sums, ...rest } = await mergeSums(environment, ledgers, { ...query, groupBy }, (item) =>
      itemNames.current(item),
    )
    const page = (order === 'deposits' ? sums : sums.toReversed()).slice(offset, offset + limit)
    await inSlices(environment, page, jsonSafe)
    return { sums: page, ...rest, ...describe(rest.servers) }
  }

  #askAll(
    search: LedgerSearch,
    { signal, timeoutMs = 5_000 }: Pick<LedgerSearchOptions, 'signal' | 'timeoutMs'>,
    cursor: PageCursor = readCursor(undefined),
  ): Promise<AllLedgers> {
    if (!(Number.isFinite(timeoutMs) && timeoutMs > 0))
      throw new InvalidArgumentError('ledger: timeoutMs is above 0')
    return searchAll(this.#core, search, cursor, { timeoutMs, signal })
  }
}

/** An older server ignores the world or the exact actor, so its sums must say which storage and which player they are of. */
function groupsToAsk(
  groupBy: readonly LedgerGroup[],
  { exactBy, loose, world }: LedgerFilter,
): LedgerGroup[] {
  const groups = new Set(groupBy)
  if (world !== undefined) groups.add('storage')
  if (loose && exactBy && !groups.has('by')) groups.add('player')
  return [...groups]
}

async function* shown(entries: AsyncIterable<LedgerEntry>): AsyncGenerator<LedgerEntry> {
  for await (const entry of entries) yield jsonSafe({ ...entry })
}
