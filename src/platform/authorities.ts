/** Finds the certificates of authorities for the programs of a database, which unlike Node have none of their own. */
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

type Variables = Readonly<Record<string, string | undefined>>

/** Those of Debian and Alpine, of Red Hat, of SUSE, and of macOS and the BSDs. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
]

export function systemAuthorities(variables: Variables): string | undefined {
  return variables.SSL_CERT_FILE || BUNDLES.find((path) => existsSync(path))
}

export function hasLibpqAuthorities({ APPDATA, HOME, PGSERVICE, PGSSLROOTCERT }: Variables): boolean {
  const folder = APPDATA ? join(APPDATA, 'postgresql') : join(HOME ?? homedir(), '.postgresql')
  return Boolean(PGSSLROOTCERT || PGSERVICE) || existsSync(join(folder, 'root.crt'))
}
