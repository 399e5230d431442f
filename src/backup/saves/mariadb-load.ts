import { RefusedError } from '../../base/model/program-errors.js'
import { piecesOfFile } from '../../platform/file-listing.js'
import { IDENTITY_SUFFIX } from '../../save-stores/identity/place.js'
import { plain } from '../../terminal/visible.js'
import { recordedDatabase } from './database-url.js'
import { MariadbClient } from './mariadb-client.js'
import { FIND_TABLES_OF_SAVES } from './mariadb-dump.js'
import {
  type DumpPlace,
  type LoadOptions,
  MARIADB_FILE,
  notEmptyMessage,
  type SaveLoad,
} from './save-dump.js'
import { SqlDumpContents } from './sql-dump-contents.js'
import { portableDump } from './sql-dump-filter.js'
import { SqlDumpNames } from './sql-dump-names.js'

const FIND_TABLES = 'SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()'

/** Feeds the dump to the client of MariaDB or MySQL. The events of a rehearsal stay disabled, since they may act on other databases. */
export function mariadbLoad(
  text: string,
  { context, directory, signal }: DumpPlace,
  { isRehearsal, recorded }: LoadOptions,
): SaveLoad {
  const client = new MariadbClient(text, context.variables, signal)
  let hasBegun = false
  let isSurveyed = false
  const readDump = () => {
    const source = recorded && recordedDatabase(recorded.from)
    const names = new SqlDumpNames(source, client.database)
    const dump = piecesOfFile(`${directory}/${MARIADB_FILE}`)
    return { names, pieces: portableDump(dump, { disablesEvents: isRehearsal, names }) }
  }
  /** In a database of the former name, that name leads to the restored tables. */
  const strayIn = ({ bound, database }: SqlDumpNames) =>
    database === client.database ? '' : bound.join(', ')
  const requireSelfContained = async () => {
    const { names, pieces } = readDump()
    for await (const _ of pieces) signal.throwIfAborted()
    if (names.database === undefined)
      throw new RefusedError(
        'this backup does not say which database it was made of, so a rehearsal could write to that one. Rehearse with a newer backup',
      )
    if (strayIn(names))
      throw new RefusedError(
        `a rehearsal could reach the live database ${names.database}, because these name it: ${strayIn(names)}. Take that name out of them and make a new backup, or rehearse on another server, in a database of that name`,
      )
    isSurveyed = true
  }
  return {
    kind: 'mariadb',
    to: text,
    async check() {
      await client.connect()
      const [table] = (await client.ask(FIND_TABLES)).flat()
      if (table !== undefined) throw new RefusedError(notEmptyMessage(text, table))
      if (isRehearsal && !isSurveyed) await requireSelfContained()
    },
    async load() {
      hasBegun = true
      const { names, pieces } = readDump()
      await client.startClient().feed(pieces)
      if (strayIn(names))
        context.stderr.write(
          `${plain(`These still name the former database ${names.database}, so change them before the games start: ${strayIn(names)}`)}.\n`,
        )
    },
    async read() {
      const ofIdentities = (await client.ask(FIND_TABLES))
        .flat()
        .filter((name) => name.endsWith(IDENTITY_SUFFIX))
      const tables = [...new Set([...(await client.ask(FIND_TABLES_OF_SAVES)).flat(), ...ofIdentities])]
      const arrived = new SqlDumpContents()
      if (tables.length > 0)
        await client.startDump(['--skip-triggers'], { onOutput: arrived.push }, tables).ended
      return arrived.contents
    },
    async setIdentity(name, identity) {
      await client.ask(
        `UPDATE \`${name.replaceAll('`', '``')}\` SET identity = '${identity}' WHERE id = 1; COMMIT`,
      )
    },
    undo: async () => !hasBegun,
  }
}
