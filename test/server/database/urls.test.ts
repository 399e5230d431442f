import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { inspect } from 'node:util'
import { Kysely, MysqlDialect, sql } from 'kysely'
import t from 'tap'
import { MariaConnections } from '../../../src/backends/sql/mariadb/mariadb-connections.js'
import { mariaSettings } from '../../../src/backends/sql/mariadb/mariadb-settings.js'
import { MariadbClient } from '../../../src/backup/saves/mariadb-client.js'
import { PostgresClient } from '../../../src/backup/saves/postgres-client.js'
import { withParameter } from '../../../src/base/model/database-url/parameters.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { userInsteadOfRoot } from '../../../src/platform/server-program.js'
import { openPlace } from '../../../src/server/places/open-place.js'
import type { SavePlace } from '../../../src/server/places/save-place.js'
import { resolveSettings } from '../../../src/server/settings.js'
import { SHARED_URL as MARIADB, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { PrivateMaria, withoutMariaServer } from '../../backends/sql/private-mariadb.js'
import { PrivatePostgres, withoutPostgresServer } from '../../backends/sql/private-postgres.js'
import { certificateFor, WHO } from '../../backends/tls.js'
import { query } from './servers.js'

const environment = createRealEnvironment()
const variables = { ...process.env, MYSQL_PWD: 'secret-word', PGPASSWORD: 'secret-word' }

/** Whether the game and its backup connect. */
async function connects(url: string): Promise<boolean[]> {
  const place = await openPlace(url, { environment, logger: silentLogger })
  const ofBackup = [url.replace(':secret-word', ''), variables, new AbortController().signal] as const
  const outcomes = await Promise.allSettled([
    place.open('saves', {}).of('ann').read(),
    url.startsWith('postgres')
      ? new PostgresClient(...ofBackup).run('psql', ['--command=SELECT 1']).ended
      : new MariadbClient(...ofBackup).connect(),
  ])
  await place.close!()
  return outcomes.map(({ status }) => status === 'fulfilled')
}

/** The cipher of a backend's connection, which is empty in clear text. */
async function cipherOfBackend(url: string): Promise<string> {
  const { config, isTlsOptional } = mariaSettings({
    ...WHO,
    url,
    driver: {},
    password: undefined,
    prefix: 'silo',
  })
  const db = new Kysely({ dialect: new MysqlDialect({ pool: new MariaConnections(config, isTlsOptional) }) })
  try {
    return (await sql<{ Value: string }>`show session status like 'Ssl_cipher'`.execute(db)).rows[0]!.Value
  } finally {
    await db.destroy()
  }
}

/** Why a game with this URL does not start, or does not become ready. */
async function causeOf(url: string): Promise<string> {
  let place: SavePlace | undefined
  try {
    place = await openPlace(url, { environment, logger: silentLogger })
    place.open('saves', {})
    await place.ping!(new AbortController().signal)
    return 'none'
  } catch (error) {
    return String(error)
  } finally {
    await place?.close?.()
  }
}

t.test('a URL that names no host, or cuts its password short, is refused', async (t) => {
  for (const url of ['postgres:///game', 'postgres://game@/game', 'mysql:///game'])
    t.match(await causeOf(url), /saves: the URL names no host/, url)
  for (const scheme of ['postgres', 'mysql'])
    t.match(await causeOf(`${scheme}://game:1#sesame@127.0.0.1:1/game`), /^(?!.*sesame).*%23/)
})

t.test('a URL whose saves would go to another place than it names is refused', async (t) => {
  const refused = [
    ...['?dbname=other', '/game?hostaddr=::1', '/game?schema=other', '/game#2'].map(
      (rest) => `postgres://127.0.0.1:1${rest}`,
    ),
    ...['/game?database=other', '/game?port=2', '/game?socket=/other', '/game#2'].map(
      (rest) => `mysql://127.0.0.1:1${rest}`,
    ),
  ]
  for (const url of refused) t.match(await causeOf(url), /saves: .* would be ignored/, url)
  for (const name of ['database', 'host', 'port', 'user', 'password'])
    t.match(
      await causeOf(`mysql://127.0.0.1:1/game?${name}=2`),
      /obeyed by older ones.*check first which database/,
    )
  for (const url of refused.filter((each) => each.startsWith('mysql')))
    t.throws(
      () => new MariadbClient(url, variables, new AbortController().signal),
      /--saves: .* would be ignored/,
    )
  const place = await openPlace('postgres://127.0.0.1:1/game?schema=other', {
    environment,
    logger: silentLogger,
  })
  t.teardown(place.close!)
  t.ok(place.open('other.saves', {}), 'a store that names its schema needs no parameter')
})

t.test(
  'saves reach a database of PostgreSQL whose name needs escapes',
  { skip: withoutPostgres },
  async (t) => {
    const name = `silo ${process.pid}@50%^`
    await query(SHARED_URL, `create database "${name}"`)
    t.teardown(() => query(SHARED_URL, `drop database "${name}" with (force)`))
    const server = SHARED_URL.replace(/\/[^/]*$/, '')
    for (const path of [name, encodeURIComponent(name)])
      t.equal(await causeOf(`${server}/${path}?application_name=my game`), 'none', path)
  },
)

t.test('a connection without a database is named', { skip: withoutMaria }, async (t) => {
  t.match(await causeOf(new URL('/', MARIADB).href), /names no database/)
})

t.test('PostgreSQL that insists on TLS says so', { skip: withoutPostgresServer }, async (t) => {
  const rules = join(mkdtempSync(join(tmpdir(), 'silo-hba-')), 'hba.conf')
  t.teardown(() => rmSync(dirname(rules), { recursive: true }))
  chmodSync(dirname(rules), 0o755)
  writeFileSync(rules, 'hostnossl all strict all reject\nhost all all all trust\nlocal all all trust\n')
  const { host } = new URL((await PrivatePostgres.start(t, [`--hba_file=${rules}`])).url)
  t.match(await causeOf(`postgres://strict@${host}/game`), /insist on TLS.*sslmode=/)
})

t.test('a variable behind a byte order mark is refused, unless it is none of ours', async (t) => {
  const dataDir = t.testdir()
  const settingsWith = (name: string) =>
    resolveSettings({ dataDir }, 'saves', { [name]: 'other' }, environment)
  for (const name of ['\ufeffSILO_MESH_SAVES', '\ufeffSILO_MESH_SERVER_ID', '\ufffd\ufffdS'])
    await t.rejects(settingsWith(name), { code: 'CONFIG_INVALID', message: /byte order mark/ })
  t.equal((await settingsWith('\ufeffMOTD')).saves, 'saves')
})

t.test('MariaDB with a self-signed certificate', { skip: withoutMariaServer }, async (t) => {
  const { certFile, keyFile } = certificateFor(t, 'IP:127.0.0.1')
  const database = await PrivateMaria.start(t, [`--ssl-cert=${certFile}`, `--ssl-key=${keyFile}`])
  await database.run("alter user mesh@'%' require ssl")
  t.match(await causeOf(database.url), /insist on TLS.*ssl-mode=REQUIRED/)
  const verified = `ssl-mode=VERIFY_IDENTITY&ssl-ca=${certFile}`
  for (const query of ['ssl-mode=REQUIRED', 'ssl-mode=PREFERRED', 'useSSL=true&connectionLimit=2', verified])
    t.same(await connects(`${database.url}?${query}`), [true, true], query)
  for (const query of ['sslmode=prefer', verified])
    t.match(await cipherOfBackend(`${database.url}?${query}`), /AES|CHACHA/, query)
  for (const query of ['ssl=true', 'ssl-mode=VERIFY_CA', 'ssl={}&ssl-mode=REQUIRED'])
    t.same(await connects(`${database.url}?${query}`), [false, false], query)
  t.same(await connects(`${database.url.replace('127.0.0.1', 'localhost')}?${verified}`), [false, false])
})

t.test('MariaDB without TLS', { skip: withoutMariaServer }, async (t) => {
  const { url } = await PrivateMaria.start(t, ['--skip-ssl'])
  t.same(await connects(`${url}?ssl-mode=PREFERRED`), [true, true])
  t.same(await connects(`${url}?ssl-mode=REQUIRED`), [false, false])
  t.equal(await cipherOfBackend(`${url}?sslmode=prefer`), '')
})

t.test('a bare % in a password means itself in every role', { skip: withoutMariaServer }, async (t) => {
  const database = await PrivateMaria.start(t, [])
  await database.run("alter user mesh@'%' identified by '50%^off'")
  const url = database.url.replace('secret-word', '50%^off')
  t.equal(await causeOf(url), 'none')
  t.equal(await cipherOfBackend(url), '')
})

t.test('PostgreSQL with a self-signed certificate', { skip: withoutPostgresServer }, async (t) => {
  const { certFile, keyFile } = certificateFor(t, 'DNS:localhost,IP:127.0.0.1')
  const user = await userInsteadOfRoot('postgres')
  if (user) chownSync(keyFile, user.uid, user.gid)
  const { url } = await PrivatePostgres.start(t, [
    '--ssl=on',
    `--ssl_cert_file=${certFile}`,
    `--ssl_key_file=${keyFile}`,
  ])
  for (const query of ['sslmode=no-verify&schema=public', `sslmode=verify-full&sslrootcert=${certFile}`])
    t.same(await connects(`${url}?${query}`), [true, true], query)
  t.same(await connects(`${url}?sslrootcert=system`), [false, false])
})

t.test('a mistyped URL is a folder only if that exists', async (t) => {
  const root = t.testdir()
  const saves = `${join(root, 'jdbc')}:mysql://game:sesame@127.0.0.1/game`
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) }
  await t.rejects(openPlace(saves, { environment, logger }), {
    code: 'CONFIG_INVALID',
    message: /^(?!.*sesame)/,
  })
  t.same(readdirSync(root), [])
  mkdirSync(saves, { recursive: true })
  const place = await openPlace(saves, { environment, logger })
  t.match(warnings, [/^(?!.*sesame).*stay in the local folder/])

  writeFileSync(join(saves, 'blocked'), '')
  mkdirSync(join(saves, 'damaged'))
  writeFileSync(join(saves, 'damaged', 'ann.json'), '{')
  for (const name of ['blocked', 'damaged']) {
    const reading = place.open(name, {}).of('ann').read({ signal: new AbortController().signal })
    t.match(
      await reading.catch(inspect),
      /^(?!.*sesame).*jdbc:\*\*\*@/s,
      `the error of a ${name} save has no password`,
    )
  }
})

t.test('a read-only PostgreSQL does not count as reached', { skip: withoutPostgres }, async (t) => {
  const url = withParameter(SHARED_URL, 'options', '-c default_transaction_read_only=on')
  const place = await openPlace(url, { environment, logger: silentLogger })
  t.teardown(place.close!)
  await t.rejects(place.ping!(new AbortController().signal), /must lead to the primary/)
})
