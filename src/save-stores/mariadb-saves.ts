import { InvalidArgumentError } from '../base/model/errors.js'
import { warnIfUntested } from '../platform/driver-versions.js'
import { Creation, type SaveStoresOptions, settingsOf } from './creation.js'
import { mariadbCutsOf } from './cuts/mariadb-cuts.js'
import { MariadbHistory } from './earlier/mariadb-history.js'
import { MariadbRecords } from './identity/mariadb-records.js'
import { mariadbTokens } from './identity/mariadb-tokens.js'
import { sharedRecords } from './identity/shared-records.js'
import { borrowerOf, type MariadbSavesPool } from './mariadb-pool.js'
import { MariadbSaveTable } from './mariadb-table.js'
import { MariadbRows } from './queue/mariadb-rows.js'
import { parseJsonBytes } from './save-format.js'
import { type ArchivingSaveStores, saveStores } from './save-stores.js'
import { earlierTableOf, quoteTableName } from './table-name.js'

/**
 * Keeps saves in a table of MariaDB or MySQL, and creates the table if it is missing at first. The pool comes from
 * `mysql2` or `mysql2/promise`, and stays the game's: end it after the node has stopped.
 * It refuses a table with other column types, or without the key. `max_allowed_packet` limits the size of a save.
 * Without `autocommit`, a game server that freezes before its commit keeps that one save locked. A user who may
 * override `read_only`, such as `root`, goes on writing to a former primary.
 * @throws InvalidArgumentError
 */
export function mariadbSaves(
  pool: MariadbSavesPool | { promise(): MariadbSavesPool },
  table: string,
  options: SaveStoresOptions = {},
): ArchivingSaveStores {
  if (
    typeof (pool as Partial<MariadbSavesPool>)?.getConnection !== 'function' ||
    !('promise' in pool || 'pool' in pool)
  )
    throw new InvalidArgumentError(
      'mariadbSaves: the first argument must come from createPool() of the package mysql2',
    )
  warnIfUntested('mysql2')
  const name = quoteTableName('mariadbSaves', table, '`')
  const { create, retention } = settingsOf('mariadbSaves', options)
  const borrower = borrowerOf('promise' in pool ? pool.promise() : pool)
  const saves = new MariadbSaveTable(borrower, name, new Creation(`table ${name}`, create))
  const earlier = earlierTableOf('mariadbSaves', table, retention !== undefined)
  const records = new MariadbRecords(borrower, table)
  const rows = new MariadbRows(borrower, saves, records.name)
  return saveStores({
    slotOf: (id) => ({
      async read(context) {
        const raw = await rows.select(id, context)
        return raw && { state: parseJsonBytes(raw.bytes, `${id} in table ${name}`), mark: raw.mark }
      },
      readRaw: (signal) => saves.readRaw(id, signal),
      swap: (expected, { json, mark }, signal) => rows.swap({ id, expected, mark, json }, signal),
      claim: rows.canClaim
        ? ({ expected, mark, store }, signal) =>
            rows.claim({ id, expected, mark, identity: store.identity! }, signal)
        : undefined,
      remove: (expected, signal) => saves.remove(id, expected, signal),
    }),
    jointOf: (id) => ({ store: mariadbCutsOf(borrower), address: { table: saves, id } }),
    ...(borrower.isPool && records.name && { tokens: mariadbTokens(borrower, records.name) }),
    records: sharedRecords(borrower.queue, name, records),
    presentAmong: (ids, signal) => saves.presentAmong(ids, signal),
    list: (signal, withStates) => saves.list(signal, withStates),
    history: earlier
      ? new MariadbHistory(borrower, quoteTableName('mariadbSaves', earlier, '`'), create)
      : undefined,
    retention,
  })
}
