/** The command lines of private database servers on loopback, for chaos runs, tests and benchmarks. */
import { isRoot, runProgram, ServerProgram, userInsteadOfRoot } from './server-program.js'
import { giveDirectoryTo } from './temporary-directory.js'

/** Makes a server, not yet started, on data that has been installed. `options` are further words of its command line. */
export type InstalledDatabase = (port: number, options?: readonly string[]) => ServerProgram

/** `options` come first, because Redis takes a configuration file only as its first word. */
export function redisProgram(directory: string, port: number, options: readonly string[]): ServerProgram {
  const place = ['--bind', '127.0.0.1', '--port', String(port), '--dir', directory]
  const snapshots = options.includes('--sentinel') || options.includes('--save') ? [] : ['--save', '']
  return new ServerProgram({ program: 'redis-server', words: [...options, ...place, ...snapshots], port })
}

/** Without a directory the server has no JetStream. */
export function natsProgram(
  directory: string | undefined,
  port: number,
  options: readonly string[] = [],
): ServerProgram {
  const streams = directory === undefined ? [] : ['--jetstream', '--store_dir', directory]
  const words = ['--addr', '127.0.0.1', '--port', String(port), ...streams, ...options]
  return new ServerProgram({ program: 'nats-server', words, port })
}

/** Installs a PostgreSQL whose superuser is `mesh`. Without a password file, it trusts every connection. */
export async function installPostgres(directory: string, passwordFile?: string): Promise<InstalledDatabase> {
  const data = `${directory}/postgres`
  const user = await userInsteadOfRoot('postgres')
  if (user) await giveDirectoryTo(directory, user)
  const access = passwordFile ? ['--auth=scram-sha-256', `--pwfile=${passwordFile}`] : ['--auth=trust']
  await runProgram(
    'initdb',
    [`--pgdata=${data}`, '--username=mesh', ...access, '--no-sync', '--locale=C'],
    user,
  )
  return (port, options = []) => {
    const words = ['-D', data, '-p', String(port), '-h', '127.0.0.1', '-k', '', ...options]
    return new ServerProgram({ program: 'postgres', words, port, user })
  }
}

/** Installs a MariaDB whose user `root` has no password. */
export async function installMariaDb(directory: string): Promise<InstalledDatabase> {
  const common = [
    '--no-defaults',
    `--datadir=${directory}/mariadb`,
    // At startup MariaDB deletes all temporary tables in `tmpdir`, including those of other servers.
    `--tmpdir=${directory}`,
    // MariaDB refuses to run as root without this option.
    ...(isRoot() ? ['--user=root'] : []),
  ]
  await runProgram('mariadb-install-db', [
    ...common,
    '--auth-root-authentication-method=normal',
    '--skip-test-db',
  ])
  const files = [`--socket=${directory}/mariadb.sock`, `--pid-file=${directory}/mariadb.pid`]
  return (port, options = []) => {
    const words = [...common, ...files, `--port=${port}`, '--bind-address=127.0.0.1', ...options]
    return new ServerProgram({ program: 'mariadbd', words, port })
  }
}
