import { RefusedError } from '../../base/model/program-errors.js'
import type { PsqlSession } from './postgres-client.js'
import { TABLES_OF_SAVES } from './postgres-contents.js'

type InSession = <Result>(work: (session: PsqlSession) => Promise<Result>) => Promise<Result>

interface Table {
  readonly schema: string
  readonly name: string
  readonly owner: string
  /** The owner's setting in this database, or null if the server's default applies. */
  readonly setting: string | null
}

const DEFAULT_SETTING = '"$user", public'
const SCHEMA_IN_SETTING = /"((?:[^"]|"")*)"|[^\s,]+/g

/** A role's setting overrides that of the database. */
const LIST_TABLES = `SELECT json_build_object('schema', nspname, 'name', relname, 'owner', pg_get_userbyid(relowner), 'setting',
    (SELECT substr(entry, length('search_path=') + 1) FROM pg_db_role_setting, unnest(setconfig) AS entry
      WHERE entry ~ '^search_path=' AND setrole IN (0, relowner)
        AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
      ORDER BY setrole DESC, setdatabase DESC LIMIT 1))
  FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
  WHERE pg_class.oid IN (SELECT oid FROM ${TABLES_OF_SAVES}) ORDER BY nspname, relname;`

/**
 * Finds the schemas in which the games look for their tables, which no dump carries. A backup may have a role of its own,
 * so the path of a table's owner is taken if it finds the same tables of saves and more.
 */
export async function surveySearchPath(
  session: PsqlSession,
): Promise<{ path: string[]; unchecked: string[] }> {
  const tables = await listTables(session)
  let path = session.searchPath
  const disputed = new Set<string>()
  for (const table of tables) {
    const ofOwner = pathOfOwner(table)
    if (schemaOf(table.name, ofOwner, tables) !== table.schema) continue
    if (schemaOf(table.name, path, tables) === table.schema) continue
    if (lostTables(path, ofOwner, tables).length === 0) path = ofOwner
    else disputed.add(table.owner)
  }
  const unchecked = [...disputed].map(
    (owner) =>
      `the search path of the role ${owner}, which finds other tables of saves than the one that a restore sets: ${path.join(', ')}`,
  )
  return { path, unchecked }
}

/**
 * Gives new connections to a restored database the recorded path. Without that, a game would find no table of saves, and
 * create an empty one. Returns what the operator should know. @throws RefusedError
 */
export async function restoreSearchPath(
  inSession: InSession,
  recorded: readonly string[] | undefined,
): Promise<string | undefined> {
  const { database, isOwner, path, tables } = await inSession(async (session) => ({
    database: (await session.ask('SELECT quote_ident(current_database());')).join(),
    isOwner:
      (
        await session.ask(
          "SELECT pg_has_role(datdba, 'USAGE') FROM pg_database WHERE datname = current_database();",
        )
      ).join() === 't',
    path: session.searchPath,
    tables: await listTables(session),
  }))
  if (!recorded) {
    const hidden = tables.filter(({ name }) => schemaOf(name, path, tables) === undefined)
    if (hidden.length === 0) return undefined
    const statement = setSearchPath(`DATABASE ${database}`, [
      ...new Set([...hidden.map(({ schema }) => schema), ...path]),
    ])
    return `This role's search path does not find ${namesOf(hidden)}, and the backup has not recorded the former one. Unless the games name the schema, run this before they start: ${statement}`
  }

  if (recorded.length === 0) return undefined

  // A role's own setting overrides that of the database, and needs no rights.
  const ofRole = `ROLE CURRENT_USER IN DATABASE ${database}`
  let present = path
  let done: string | undefined
  for (const subject of isOwner ? [`DATABASE ${database}`, ofRole] : [ofRole]) {
    if (present.join() === recorded.join()) break
    const statement = setSearchPath(subject, recorded)
    await inSession((session) => session.ask(statement))
    done = `The search path is as it was at the backup, after ${statement}`
    present = await inSession(async (session) => session.searchPath)
  }
  const lost = lostTables(recorded, present, tables)
  if (lost.length > 0)
    throw new RefusedError(
      `a new connection does not find ${namesOf(lost)} by its search path, so the games would begin with empty saves. Remove any search_path from the URL and from PGOPTIONS, and run this on the new database before you repeat the restore: ${setSearchPath(ofRole, recorded)}`,
    )
  return done
}

/** `subject` is a database, or a role in one. */
export function setSearchPath(subject: string, path: readonly string[]): string {
  return `ALTER ${subject} SET search_path = ${path.map((schema) => `"${schema.replaceAll('"', '""')}"`).join(', ')};`
}

async function listTables(session: PsqlSession): Promise<Table[]> {
  return (await session.ask(LIST_TABLES)).map((line) => JSON.parse(line))
}

function pathOfOwner({ owner, setting }: Table): string[] {
  return [...(setting ?? DEFAULT_SETTING).matchAll(SCHEMA_IN_SETTING)]
    .map(([word, quoted]) => quoted?.replaceAll('""', '"') ?? word.toLowerCase())
    .map((schema) => (schema === '$user' ? owner : schema))
}

function schemaOf(name: string, path: readonly string[], tables: readonly Table[]): string | undefined {
  return path.find((schema) => tables.some((table) => table.schema === schema && table.name === name))
}

/** The tables that a plain name leads to with the first path, but not with the second. */
function lostTables(first: readonly string[], second: readonly string[], tables: readonly Table[]): Table[] {
  return tables.filter(
    ({ name, schema }) =>
      schemaOf(name, first, tables) === schema && schemaOf(name, second, tables) !== schema,
  )
}

function namesOf(tables: readonly Table[]): string {
  return tables.map(({ name, schema }) => `${schema}.${name}`).join(', ')
}
