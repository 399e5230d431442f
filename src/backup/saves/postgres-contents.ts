import { isStoreIdentity } from '../../base/model/store-identity.js'
import { FIRST_ROW_OF_TOKENS, IDENTITY_SUFFIX } from '../../save-stores/identity/place.js'
import type { PsqlSession } from './postgres-client.js'
import type { SaveContents } from './save-contents.js'
import { MARK_COLUMN } from './save-dump.js'

/** The relations that `pg_dump` dumps, which leaves out those of the system and of extensions. */
export const RELATIONS = `(SELECT c.oid, c.oid::regclass AS name, relname, relkind, relnamespace, relfilenode
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE nspname !~ '^(pg_|information_schema$)' AND NOT EXISTS
    (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')) AS relations`

const COLUMNS = 'pg_attribute WHERE attrelid = relations.oid AND attnum > 0 AND NOT attisdropped'

export const TABLES_OF_SAVES = `${RELATIONS} WHERE relkind = 'r' AND EXISTS (SELECT FROM ${COLUMNS} AND attname ~* '${MARK_COLUMN}')`

/**
 * The digest is a sum of the rows' hashes, so it needs no sorting. The columns go by name, since a restore may reorder
 * inherited ones. A database in SQL_ASCII may hold bytes that cannot be converted.
 */
const DIGEST = `format(
  $$coalesce(sum(('x' || encode(substr(sha256(convert_to(ROW(%s)::text, %L)), 1, 8), 'hex'))::bit(64)::bigint), 0)::text$$,
  (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attname) FROM ${COLUMNS}),
  CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END)`
const FIRST_VERSION_WITH_SHA256 = 11

const countSaves = (digest: string) => `SELECT format(
  $$SELECT json_build_object('name', %L, 'count', count(*), 'digest', %s) FROM ONLY %s$$, name, ${digest}, name)
  FROM ${TABLES_OF_SAVES} ORDER BY name::text \\gexec`

const READ_IDENTITIES = `SELECT format($$SELECT json_build_object('name', %L, 'identity', identity) FROM %s WHERE id = 1$$, name, name)
  FROM ${RELATIONS} WHERE relkind = 'r' AND right(relname, ${IDENTITY_SUFFIX.length}) = '${IDENTITY_SUFFIX}'
    AND (SELECT count(*) FROM ${COLUMNS} AND attname IN ('id', 'identity')) = 2 ORDER BY name::text \\gexec`

/** Reads what the session sees. The names are quoted for statements. */
export async function postgresContents(session: PsqlSession): Promise<SaveContents> {
  const rowsOf = async (statements: string) => (await session.ask(statements)).map((line) => JSON.parse(line))
  const identities = (await rowsOf(READ_IDENTITIES)).filter(({ identity }) => isStoreIdentity(identity))
  const digest = (await session.serverVersion()) >= FIRST_VERSION_WITH_SHA256 ? DIGEST : "quote_literal('')"
  return { saves: await rowsOf(countSaves(digest)), identities }
}

export async function postgresTokensIn(
  session: PsqlSession,
  { identities }: SaveContents,
): Promise<string[]> {
  const statements = identities.map(
    ({ name }) => `SELECT identity FROM ${name} WHERE id >= ${FIRST_ROW_OF_TOKENS};`,
  )
  return statements.length === 0 ? [] : session.ask(statements.join('\n'))
}
