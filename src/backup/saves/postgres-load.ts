import { RefusedError } from '../../base/model/program-errors.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { outputOf } from '../../platform/piped-program.js'
import { makeTemporaryDirectory, removeTree } from '../../platform/temporary-directory.js'
import { plain } from '../../terminal/visible.js'
import { checkPostgresUrl } from './database-url.js'
import { loadsInto, PostgresClient, type PsqlSession } from './postgres-client.js'
import { postgresContents, RELATIONS } from './postgres-contents.js'
import { restoreSearchPath } from './postgres-search-path.js'
import {
  type DumpPlace,
  type LoadOptions,
  notEmptyMessage,
  PG_RESTORE_FLAGS,
  POSTGRES_FILE,
  type SaveLoad,
} from './save-dump.js'

/** These need a superuser or the former machine, and a subscription would tie the copy to a live database. */
const WITHOUT_SERVER_OBJECTS = [
  '--no-tablespaces',
  '--no-security-labels',
  '--no-publications',
  '--no-subscriptions',
]

const FIND_RELATION = `SELECT name FROM ${RELATIONS} WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') ORDER BY relkind, name::text LIMIT 1;`

/** The list of a dump quotes a schema's name in some entries, and not in others. */
const LIST_SCHEMAS =
  'SELECT nspname::text FROM pg_namespace UNION SELECT quote_ident(nspname) FROM pg_namespace;'

/** Captures the name in the entry of an event trigger, and matches that of its comment too. */
const EVENT_TRIGGER = /^\d+; \d+ \d+ (?:EVENT TRIGGER - (.+) \S+$|COMMENT - EVENT TRIGGER )/

/** Row security can be forced on a table's owner, but the owner can lift that. */
const FIND_FORCED = `SELECT name FROM ${RELATIONS} WHERE relkind = 'r' AND row_security_active(oid);`

/** Runs `pg_restore` on a database without tables. */
export function postgresLoad(
  text: string,
  { context, directory, signal }: DumpPlace,
  { recorded }: LoadOptions,
): SaveLoad {
  checkPostgresUrl(text)
  const { environment, variables } = context
  const client = new PostgresClient(text, variables, signal)
  const file = `${directory}/${POSTGRES_FILE}`
  let entries: string[] = []
  let leftOut: string[] = []
  let isLoaded = false
  const inSession = async <Result>(work: (session: PsqlSession) => Promise<Result>) => {
    const session = await client.openUnsharedSession()
    const result = await work(session)
    await session.close()
    return result
  }
  return {
    kind: 'postgres',
    to: text,
    check: () =>
      inSession(async (session) => {
        const [relation] = await session.ask(FIND_RELATION)
        if (relation !== undefined) throw new RefusedError(notEmptyMessage(text, relation))
        const [program, server] = [await client.versionOf('pg_restore'), await session.serverVersion()]
        if (!loadsInto(program, server))
          throw new RefusedError(
            `pg_restore ${program} cannot load into PostgreSQL ${server}. Put the programs of version ${server} first on the PATH, or restore into a server of version ${program}`,
          )
        const list = await outputOf({
          program: 'pg_restore',
          words: ['--list', '--', file],
          variables,
          signal,
        }).catch(explainNewerDump)
        const schemas = await session.ask(LIST_SCHEMAS)
        entries = list.split(/\r?\n/).filter((entry) => !isOfAdministrator(entry, schemas))
        if ((await session.ask('SHOW is_superuser;'))[0] === 'on') return
        leftOut = entries.flatMap((entry) => EVENT_TRIGGER.exec(entry)?.[1] ?? [])
        entries = entries.filter((entry) => !EVENT_TRIGGER.test(entry))
      }),
    async load() {
      const scratch = await makeTemporaryDirectory('silo-mesh-restore-')
      try {
        await writeTextFile(environment.disk, { directory: scratch, name: 'list' }, entries.join('\n'))
        // The rows arrive before their policies, but a materialized view is filled after them.
        const flags = [
          ...PG_RESTORE_FLAGS,
          ...WITHOUT_SERVER_OBJECTS,
          '--enable-row-security',
          `--use-list=${scratch}/list`,
        ]
        await client.run('pg_restore', [...flags, '--', file]).ended
        isLoaded = true
      } finally {
        await removeTree(scratch)
      }
      if (leftOut.length > 0)
        context.stderr.write(
          `Only a superuser can create event triggers, so these are left out: ${plain(leftOut.join(', '))}.\n`,
        )
      const note = await restoreSearchPath(inSession, recorded?.search_path)
      if (note) context.stderr.write(`${plain(note)}\n`)
    },
    read: () =>
      inSession(async (session) => {
        const forced = await session.ask(FIND_FORCED)
        await session.ask(`BEGIN; ${forced.map((name) => setForce(name, 'NO FORCE')).join(' ')}`)
        const contents = await postgresContents(session)
        await session.ask('ROLLBACK;')
        return contents
      }),
    async setIdentity(name, identity) {
      // The store lets every role read its identity, and the restore has left that grant out with all others.
      const statements = `UPDATE ${name} SET identity = '${identity}' WHERE id = 1; GRANT SELECT ON ${name} TO PUBLIC;`
      await inSession(async (session) => {
        const isForced = (await session.ask(FIND_FORCED)).includes(name)
        await session.ask(
          isForced
            ? `BEGIN; ${setForce(name, 'NO FORCE')} ${statements} ${setForce(name, 'FORCE')} COMMIT;`
            : statements,
        )
      })
    },
    undo: async () => !isLoaded,
  }
}

function setForce(table: string, force: 'FORCE' | 'NO FORCE'): string {
  return `ALTER TABLE ${table} ${force} ROW LEVEL SECURITY;`
}

/** An empty database may come with schemas and extensions, which our role can neither create again nor comment on. */
function isOfAdministrator(entry: string, schemas: readonly string[]): boolean {
  const described = entry.replace(/^\d+; \d+ \d+ /, '')
  return (
    described.startsWith('COMMENT - EXTENSION ') ||
    schemas.some((name) =>
      [`SCHEMA - ${name} `, `COMMENT - SCHEMA ${name} `].some((start) => described.startsWith(start)),
    )
  )
}

function explainNewerDump(error: Error): never {
  if (!error.message.includes('unsupported version')) throw error
  throw new RefusedError(
    `the dump was made by a newer pg_dump than this pg_restore. Use the programs of that version, and a server that they suit (${error.message})`,
  )
}
