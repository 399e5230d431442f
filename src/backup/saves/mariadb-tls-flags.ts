import type { MariadbTls } from '../../base/model/database-url/mariadb-url.js'
import { demandsTls, verifies } from '../../base/model/database-url/tls-modes.js'
import { UsageError } from '../../base/model/program-errors.js'

/**
 * The flags with which the programs of each make do what a URL demands of TLS. If it demands nothing, `~/.my.cnf` decides.
 * @throws UsageError
 */
export function tlsFlagsOf(
  { files, mode, ofDriver = {} }: MariadbTls,
  systemAuthorities: string | undefined,
): { mariadb: string[]; mysql: string[] } {
  if (typeof ofDriver === 'object' && (ofDriver.key || ofDriver.passphrase || ofDriver.pfx))
    throw new UsageError(
      '--saves: other users of this machine can read a key in a flag. Name its file with the parameter ssl-key',
    )
  if (!demandsTls(mode)) return { mariadb: [], mysql: [] }
  if (verifies(mode) && !files.ca && (typeof ofDriver === 'string' || ofDriver.ca))
    throw new UsageError(
      "--saves: the database's programs need the authority as a file. Name it with the parameter ssl-ca",
    )
  const ca = verifies(mode) ? (files.ca ?? systemAuthorities) : undefined
  const paths = Object.entries({ ...files, ca }).flatMap(([name, path]) =>
    path ? [`--ssl-${name}=${path}`] : [],
  )
  const ofMysql = mode === 'verify-full' ? 'VERIFY_IDENTITY' : 'VERIFY_CA'
  return {
    // These programs cannot check the authority without the name.
    mariadb: [...paths, '--ssl', `--ssl-verify-server-cert=${Number(verifies(mode))}`],
    mysql: [...paths, `--ssl-mode=${verifies(mode) ? ofMysql : 'REQUIRED'}`],
  }
}
