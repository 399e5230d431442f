import { spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { freePort } from '../../../src/platform/free-port.js'
import { isRoot, runProgram, ServerProgram, userInsteadOfRoot } from '../../../src/platform/server-program.js'
import { PrivateMaria, withoutMariaServer } from './private-mariadb.js'
import { PrivatePostgres, withoutPostgresServer } from './private-postgres.js'

type Owner = Pick<Test, 'teardown'>

/** MariaDB installs a program of this name too. */
export const MYSQLD = process.env.SILO_TEST_MYSQLD ?? 'mysqld'
const isMysql = /^(?!.*MariaDB).* Ver /.test(String(spawnSync(MYSQLD, ['--version']).stdout))

export const withoutMysql = !isMysql && 'service missing: SILO_TEST_MYSQLD does not name the mysqld of MySQL'

export const withoutPgBouncer =
  spawnSync('pgbouncer', ['--version']).error !== undefined &&
  'service missing: the program pgbouncer is not installed'

/** Why `startDatabases` cannot run here; false when it can. */
export const withoutDatabases =
  withoutPostgresServer || withoutMariaServer || withoutPgBouncer || withoutMysql

/**
 * Starts every database that the stores support, and returns the URLs of their superusers. None has a standby. A commit
 * waits for one on PostgreSQL with `synchronous_commit = on`, and on the others once semi-synchronous replication is enabled.
 */
export async function startDatabases(owner: Owner) {
  const [postgres, mariadb, mysql] = await Promise.all([
    PrivatePostgres.start(owner, ['--synchronous_standby_names=absent', '--synchronous_commit=local']),
    PrivateMaria.start(owner, ['--log-bin=binlog', '--rpl-semi-sync-master-timeout=3600000']),
    startMysql(owner),
  ])
  return {
    postgres: postgres.url,
    pgbouncer: await startPgBouncer(owner, postgres),
    mariadb: `mariadb://root@127.0.0.1:${mariadb.port}`,
    mysql,
  }
}

export async function startMysql(owner: Owner): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'silo-mysql-'))
  const port = await freePort()
  const common = ['--no-defaults', `--datadir=${directory}/data`, `--tmpdir=${directory}`]
  if (isRoot()) common.push('--user=root')
  await runProgram(MYSQLD, [...common, '--initialize-insecure'])
  const place = [`--port=${port}`, '--bind-address=127.0.0.1', `--socket=${directory}/socket`, '--mysqlx=0']
  const replication = ['--plugin-load-add=semisync_source.so', '--rpl-semi-sync-source-timeout=3600000']
  await runIn(
    owner,
    directory,
    new ServerProgram({ program: MYSQLD, words: [...common, ...place, ...replication], port }),
  )
  return `mysql://root@127.0.0.1:${port}`
}

export async function startPgBouncer(...given: Parameters<typeof restartablePgBouncer>): Promise<string> {
  return (await restartablePgBouncer(...given)).url
}

export async function restartablePgBouncer(
  owner: Owner,
  postgres: PrivatePostgres,
  pooling: readonly string[] = ['pool_mode = transaction'],
) {
  const directory = mkdtempSync(join(tmpdir(), 'silo-pgbouncer-'))
  chmodSync(directory, 0o755)
  const [port, file] = [await freePort(), join(directory, 'pgbouncer.ini')]
  const settings = [
    '[databases]',
    `postgres = host=127.0.0.1 port=${postgres.port} user=mesh password=secret-word`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    'unix_socket_dir =',
    'auth_type = any',
    ...pooling,
    'ignore_startup_parameters = extra_float_digits',
  ]
  writeFileSync(file, settings.join('\n'))
  const user = await userInsteadOfRoot('postgres')
  const program = new ServerProgram({ program: 'pgbouncer', words: [file], port, user })
  await runIn(owner, directory, program)
  /** It then leads to that port. */
  const restart = async (target: number) => {
    await program.kill()
    writeFileSync(file, settings.join('\n').replace(`port=${postgres.port}`, `port=${target}`))
    await program.start()
  }
  return { url: `postgres://mesh@127.0.0.1:${port}/postgres`, restart }
}

async function runIn(owner: Owner, directory: string, program: ServerProgram): Promise<void> {
  owner.teardown(async () => {
    await program.kill()
    rmSync(directory, { recursive: true, force: true })
  })
  await program.start()
}
