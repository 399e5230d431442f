import { SqlDumpLines } from './sql-dump-lines.js'
import type { SqlDumpNames } from './sql-dump-names.js'

const NAME = '(?:`(?:[^`]|``)*`|"(?:[^"]|"")*")'
/** Only a superuser may name another account as the definer, and that account may not exist here. */
const DEFINER = new RegExp(
  String.raw`^((?:/\*!\d+ CREATE\*/ )?/\*!\d+ |CREATE )DEFINER=${NAME}(?:@${NAME})? ?`,
)
/** A dump switches to the collation that a routine was made with, and names the live database for that. */
const ALTER_DATABASE = new RegExp(`^ALTER DATABASE ${NAME} (?=CHARACTER SET )`)
/** The option `databases` in an option file has the dump go back into the live database. */
const CHOICE_OF_DATABASE = /^(USE |CREATE DATABASE |\/\*!\d+ DROP DATABASE )/
/** MariaDB refuses the rows of a locked table whose default is a sequence, and an empty database needs no locks. */
const LOCK = /^LOCK TABLES /
/** MariaDB's first line, which other clients reject. The client's binary mode does the same job. */
const SANDBOX = /^\/\*M?!999999\\- /
/** MySQL keeps the semicolon after a trigger that was made among other statements, and then rejects it in the dump. */
const LAST_SEMICOLON = /;( \*\/ ?;;\r?)$/
const ENABLED_EVENT = /^(\/\*!\d+ CREATE\*\/ .*? EVENT .*? ON COMPLETION (?:NOT )?PRESERVE) ENABLE /

/** Rewrites a dump of MariaDB or MySQL so that any account can load it, and only into the database that it has chosen. */
export async function* portableDump(
  dump: AsyncIterable<Buffer>,
  { disablesEvents, names }: { readonly disablesEvents: boolean; readonly names: SqlDumpNames },
): AsyncIterable<Buffer> {
  let kept: string[] = []
  const lines = new SqlDumpLines((line, isInProgram) => {
    if (!isInProgram && [SANDBOX, CHOICE_OF_DATABASE, LOCK].some((each) => each.test(line))) return
    const portable = line
      .replace(DEFINER, '$1')
      .replace(ALTER_DATABASE, 'ALTER DATABASE ')
      .replace(LAST_SEMICOLON, '$1')
    const text = names.rewrite(
      disablesEvents ? portable.replace(ENABLED_EVENT, '$1 DISABLE ') : portable,
      isInProgram,
    )
    if (text !== undefined) kept.push(text, '\n')
  })
  for await (const piece of dump) {
    lines.push(piece)
    yield Buffer.from(kept.join(''), 'latin1')
    kept = []
  }
}
