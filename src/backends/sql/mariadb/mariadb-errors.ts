import {
  BackendLoginError,
  BackendPermissionError,
  BackendReadOnlyError,
  BackendRefusedError,
  BackendSchemaError,
  BackendTlsError,
  SiloMeshError,
} from '../../../base/model/errors.js'
import { isTlsRefusal } from '../../tls-errors.js'

/** Record changed, lock wait timeout, deadlock; duplicate entry: two servers have created the same row. */
const CONFLICTS = [1020, 1205, 1213, 1062]

const MEANINGS: readonly (readonly [
  numbers: readonly number[],
  new (message: string) => Error,
  advice: string,
])[] = [
  [[1045, 1698], BackendLoginError, 'Check the user name and the password'],
  [[1049], BackendRefusedError, 'Create it, or name another one in the URL'],
  [[1046], BackendRefusedError, 'Name one in the URL, after the port'],
  [
    [1044, 1142, 1227],
    BackendPermissionError,
    'Grant the user all privileges on the database, or let another one create the tables',
  ],
  [[1290, 1792, 1836], BackendReadOnlyError, 'Connect to the primary server'],
  [
    [1054, 1146],
    BackendSchemaError,
    'The tables belong to another program or were altered: choose a different `prefix`',
  ],
  [[1665], BackendRefusedError, 'Set binlog_format to MIXED or ROW'],
  [[3159], BackendTlsError, 'Add ?ssl=true to the URL'],
  [[1153], BackendRefusedError, 'Raise max_allowed_packet to 16M'],
]

export function isMariaConflict(error: unknown): boolean {
  return CONFLICTS.includes(Number((error as { errno?: unknown }).errno))
}

/** Errors of the driver hold the statement with all values. None of them is kept as the cause. */
export function explainMaria(error: unknown): Error {
  if (error instanceof SiloMeshError) return error
  const { errno, message } = error as { errno?: unknown; message: string }
  const text = `MariaDB: ${message}`
  for (const [numbers, Meaning, advice] of MEANINGS)
    if (numbers.includes(Number(errno))) return new Meaning(`${text}. ${advice}`)
  if (isTlsRefusal(error))
    return new BackendTlsError(
      `${text}. Check \`ssl\` in the options, and the certificate of the server; docs/guide/backends.md says how to relax the check`,
    )
  return new Error(text)
}
