import {
  BackendPermissionError,
  BackendReadOnlyError,
  BackendRefusedError,
  BackendSchemaError,
  ConfigError,
  SiloMeshError,
} from '../../../base/model/errors.js'

/** Lists each SQLite result by both number and name, because the two drivers report it differently. */
const MEANINGS: readonly (readonly [number, string, new (message: string) => Error, advice: string])[] = [
  [8, 'SQLITE_READONLY', BackendReadOnlyError, 'The file and its folder must be writable'],
  [
    11,
    'SQLITE_CORRUPT',
    BackendRefusedError,
    'The file is damaged. Move it away: the servers will rewrite their data',
  ],
  [14, 'SQLITE_CANTOPEN', BackendPermissionError, 'Its folder must exist, and must be writable'],
  [26, 'SQLITE_NOTADB', BackendSchemaError, 'The file belongs to another program. Name another one'],
]
/** `better-sqlite3` looks for the folder itself, and its error has no code. */
const NO_FOLDER = /directory does not exist/
const FOREIGN = /no such (column|table)/

/** Transactions are serialised, so the only possible conflict is a row that already exists. */
export function isSqliteConflict(error: unknown): boolean {
  return error instanceof Error && error.message.includes('UNIQUE constraint failed')
}

export function isSqliteBusy(error: unknown): boolean {
  return error instanceof Error && error.message.includes('database is locked')
}

export function explainSqlite(error: unknown): Error {
  if (error instanceof SiloMeshError) return error
  const { code: given, errcode = 0, message } = error as { code?: unknown; errcode?: number; message: string }
  const code = NO_FOLDER.test(message) ? 'SQLITE_CANTOPEN' : given
  const text = `SQLite: ${message}`
  for (const [number, name, Meaning, advice] of MEANINGS) {
    if ((errcode & 0xff) === number || String(code).startsWith(name)) return new Meaning(`${text}. ${advice}`)
  }
  if (FOREIGN.test(message))
    return new BackendSchemaError(
      `${text}. The tables belong to another program or were altered: choose a different \`prefix\``,
    )
  return new Error(text)
}

const CLASSES = [
  BackendPermissionError,
  BackendReadOnlyError,
  BackendRefusedError,
  BackendSchemaError,
  ConfigError,
]

/** An error in a form that can be posted from the worker thread to the main thread. */
export interface ErrorText {
  readonly name: string
  readonly message: string
}

export function errorFrom({ name, message }: ErrorText): Error {
  const Class = CLASSES.find((each) => each.name === name) ?? Error
  return new Class(message)
}
