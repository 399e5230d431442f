import { InvalidArgumentError } from '../base/model/errors.js'
import { warnIfUntested } from '../platform/driver-versions.js'
import { Creation, type SaveStoresOptions, settingsOf } from './creation.js'
import { postgresCutsOf } from './cuts/postgres-cuts.js'
import { PostgresHistory } from './earlier/postgres-history.js'
import { PostgresRecords } from './identity/postgres-records.js'
import { postgresTokens } from './identity/postgres-tokens.js'
import { sharedRecords } from './identity/shared-records.js'
import { borrowerOf, isClient, type PostgresSavesPool } from './postgres-pool.js'
import { PostgresSaveTable } from './postgres-table.js'
import { PostgresRows } from './queue/postgres-rows.js'
import { parseJson } from './save-format.js'
import { type ArchivingSaveStores, saveStores } from './save-stores.js'
import { earlierTableOf, quoteTableName } from './table-name.js'

/**
 * Keeps saves in a table of PostgreSQL, and creates the table if it is missing at first. The pool stays the game's: end
 * it after the node has stopped. Each write is one statement, so a server that freezes holds no lock.
 * The name is in lower case, and may have the form `schema.table`. An existing table `(id, state, mark)` with the
 * state as JSON text can be shared with the game's former store. The pool's type parsers, character set and isolation
 * level do not matter, and a save commits synchronously even where `synchronous_commit` is off. A single `Client`, or
 * an object that only has `query`, cannot recover from an outage, and neither can a pool on all of whose connections
 * the game's own queries hang. `keepEarlier` needs a `Pool`.
 * @throws InvalidArgumentError
 */
export function postgresSaves(
  pool: PostgresSavesPool,
  table: string,
  options: SaveStoresOptions = {},
): ArchivingSaveStores {
  if (typeof pool?.query !== 'function' || 'getConnection' in pool)
    throw new InvalidArgumentError('postgresSaves: the first argument must be a Pool of the package pg')
  warnIfUntested('pg')
  const name = quoteTableName('postgresSaves', table, '"')
  const { create, retention } = settingsOf('postgresSaves', options)
  if (retention && isClient(pool))
    throw new InvalidArgumentError(
      'postgresSaves: keepEarlier needs a Pool, because on a single Client a copy that waits or fails would hold up the saves',
    )
  const borrower = borrowerOf(pool)
  const saves = new PostgresSaveTable(borrower, name, new Creation(`table ${name}`, create))
  const records = new PostgresRecords(borrower, table)
  const rows = new PostgresRows(borrower, saves, records)
  const earlier = earlierTableOf('postgresSaves', table, retention !== undefined)
  return saveStores({
    slotOf: (id) => ({
      async read(context) {
        const save = saves.saveIn(await rows.select(id, context))
        return save && { state: parseJson(save.json, `${id} in table ${name}`), mark: save.mark }
      },
      readRaw: (signal) => saves.readRaw(id, signal),
      swap: (expected, { json, mark }, signal) => rows.swap({ id, expected, mark, json }, signal),
      claim: rows.canClaim
        ? ({ expected, mark, store }, signal) =>
            rows.claim({ id, expected, mark, identity: store.identity! }, signal)
        : undefined,
      remove: (expected, signal) => saves.remove(id, expected, signal),
    }),
    jointOf: (id) => ({ store: postgresCutsOf(borrower), address: { table: saves, id } }),
    // On a single client, a token could become part of a transaction of the game, where no other server sees it.
    ...(borrower.isPool && { tokens: postgresTokens(borrower, records) }),
    records: sharedRecords(borrower.queue, name, records),
    presentAmong: (ids, signal) => saves.presentAmong(ids, signal),
    list: (signal, withStates) => saves.list(signal, withStates),
    history: earlier
      ? new PostgresHistory(borrower, quoteTableName('postgresSaves', earlier, '"'), create)
      : undefined,
    retention,
  })
}
