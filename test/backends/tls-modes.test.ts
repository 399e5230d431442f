import { join } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import pg from 'pg'
import t from 'tap'
import { mariaSettings } from '../../src/backends/sql/mariadb/mariadb-settings.js'
import { postgresSettings } from '../../src/backends/sql/postgres/postgres-settings.js'
import { readSavesUrl, recordedDatabase } from '../../src/backup/saves/database-url.js'
import { mariadbTlsOf } from '../../src/base/model/database-url/mariadb-url.js'
import { urlForPg } from '../../src/base/model/database-url/postgres-url.js'
import { silentLogger } from '../../src/base/model/logger.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { mariadbPlace } from '../../src/server/places/mariadb-place.js'
import { postgresPlace } from '../../src/server/places/postgres-place.js'
import { WHO } from './tls.js'

const place = (url: string) => ({ ...WHO, url, driver: {}, password: undefined, prefix: 'silo' })

/** What the driver makes of its settings. */
function checkOfPg(config: pg.ClientConfig): string {
  const ssl = new pg.Client(config).ssl as unknown as ConnectionOptions | false
  if (!ssl) return 'clear text'
  if (ssl.rejectUnauthorized === false) return 'nothing'
  return ssl.checkServerIdentity ? 'authority' : 'name'
}

function checkOfMariaBackend(url: string): string {
  const { config, isTlsOptional } = mariaSettings(place(url))
  if (typeof config.ssl !== 'object') return 'clear text'
  if (isTlsOptional) return 'if offered'
  if (!config.ssl.rejectUnauthorized) return 'nothing'
  return config.ssl.verifyIdentity ? 'name' : 'authority'
}

t.test('a URL of PostgreSQL protects a backend and saves alike', async (t) => {
  const ca = join(t.testdir({ 'ca.pem': 'ca' }), 'ca.pem')
  const compatible = 'uselibpqcompat=true&sslmode'
  const checks = {
    'clear text': [
      '',
      'sslmode=disable',
      'ssl=false',
      'ssl=off',
      'requiressl=0',
      'sslmode=disable&sslrootcert=',
      `sslmode=disable&sslrootcert=${ca}`,
    ],
    nothing: [
      'sslmode=no-verify',
      'ssl=no-verify',
      'ssl=true&sslmode=no-verify',
      'sslmode=no-verify&channel_binding=require',
      `${compatible}=require`,
      `${compatible}=prefer`,
    ],
    authority: [`${compatible}=verify-ca&sslrootcert=${ca}`, `${compatible}=require&sslrootcert=${ca}`],
    name: [
      ...[
        'sslmode=prefer',
        'sslmode=require',
        'sslmode=verify-ca',
        'sslmode=verify-full&sslrootcert=',
        'ssl=true',
        'ssl-mode=REQUIRED',
      ],
      ...['channel_binding=require', 'sslnegotiation=direct', `sslrootcert=${ca}`, `${compatible}=verify-ca`],
      `sslrootcert=${ca}&ssl=no-verify`,
      ...[
        'sslmode=disable&ssl=true',
        'sslmode=disable&sslmode=require',
        'sslmode=no-verify&sslmode=verify-full',
      ],
      ...['sslmode=disable&sslrootcert=system', `${compatible}=require&sslrootcert=system`],
    ],
  }
  for (const [check, queries] of Object.entries(checks))
    for (const query of queries) {
      const url = `postgres://game@db/game?${query}`
      const configs = [postgresSettings(place(url)).config, { connectionString: urlForPg(url) }]
      t.same(configs.map(checkOfPg), [check, check], query)
    }
})

t.test('a MariaDB backend verifies what its URL does not waive, and saves what it demands', async (t) => {
  const ca = join(t.testdir({ 'ca.pem': 'ca' }), 'ca.pem')
  for (const [query, ofBackend, ofSaves] of [
    ['ssl=false', 'clear text', 'off'],
    ['sslmode=prefer', 'if offered', 'preferred'],
    ['sslMode=trust', 'nothing', 'unverified'],
    ['ssl={"rejectUnauthorized":false}', 'nothing', 'unverified'],
    ['ssl-mode=VERIFY_CA', 'authority', 'verify-ca'],
    [`ssl-ca=${ca}`, 'authority', 'verify-ca'],
    ['tls=true', 'name', 'verify-full'],
    ['sslaccept=strict', 'name', 'verify-full'],
    ['ssl-mode=VERIFY_IDENTIY', 'name', 'verify-full'],
    ['sslMode=verify-full&verifyServerCertificate=false', 'name', 'verify-full'],
    ['sslMode=verify-full&disableSslHostnameVerification=true', 'name', 'verify-full'],
    // The roles differ on these, as the manual says.
    ['ssl-mode=PREFERRED', 'name', 'preferred'],
    ['ssl-mode=REQUIRED', 'name', 'required'],
    ['ssl-mode=VERIFY_IDENTITY&ssl-ca=', 'name', 'verify-full'],
    ['useSSL=true', 'name', 'required'],
    [`useSSL=true&ssl-ca=${ca}`, 'name', 'verify-ca'],
    ['ssl={"rejectUnauthorized":true}', 'name', 'verify-ca'],
    ['ssl={"rejectUnauthorized":true}&sslMode=trust', 'name', 'verify-ca'],
    [`sslmode=prefer&ssl-ca=${ca}`, 'name', 'preferred'],
    ['ssl=true&trustServerCertificate=true', 'nothing', 'verify-full'],
    ['ssl=true&sslMode=trust', 'nothing', 'verify-full'],
    ['ssl=true&disableSslHostnameVerification=true', 'authority', 'verify-full'],
  ] as const) {
    const url = `mariadb://game@db/game?${query}`
    t.same([checkOfMariaBackend(url), mariadbTlsOf(url).mode], [ofBackend, ofSaves], query)
  }
  t.match(mariaSettings(place(`mariadb://db/game?ssl=true&ssl-ca=${ca}`)).config.ssl, { ca: 'ca' })
})

t.test('a parameter that the driver would ignore does not choose this machine', async (t) => {
  for (const query of ['hostaddr=10.0.0.9', 'service=prod', 'socketPath=/run'])
    t.throws(() => postgresSettings(place(`postgres:///game?${query}`)), /names no host/)
  t.throws(() => readSavesUrl('mariadb:///game?host=db', 'MYSQL_PWD'), /names no host/)
  t.equal(recordedDatabase('mysql:///game'), 'game', 'but an earlier backup may have recorded no host')
})

t.test('every role refuses an empty parameter about TLS that could have asked for more', async (t) => {
  const options = { connections: undefined, environment: createRealEnvironment(), logger: silentLogger }
  for (const [scheme, settingsOf, openPlace, names] of [
    [
      'postgres',
      postgresSettings,
      postgresPlace,
      ['sslmode', 'ssl', 'sslrootcert', 'sslcert', 'sslkey', 'channel_binding'],
    ],
    ['mariadb', mariaSettings, mariadbPlace, ['sslMode', 'ssl', 'useSSL', 'ssl-ca', 'ssl-key']],
  ] as const)
    for (const name of names) {
      const url = `${scheme}://127.0.0.1/game?${name}=`
      const refusal = { message: new RegExp(`the parameter ${name} is empty`) }
      t.throws(() => settingsOf(place(url)), refusal, `backend: ${url}`)
      await t.rejects(openPlace(url, options), refusal, `saves: ${url}`)
      t.throws(() => readSavesUrl(url, 'a file'), refusal, `backup: ${url}`)
      t.ok(settingsOf({ ...place(url), driver: { ssl: { ca: 'ca' } } }).config.ssl, `options: ${url}`)
    }
  for (const url of [
    'mariadb://db/game?ssl=&sslVerifyCert=false',
    'mariadb://db/game?ssl-mode=REQUIRED&ssl-ca=',
    'mariadb://db/game?ssl-mode=VERIFY_CA&ssl-ca=',
    'mariadb://db/game?ssl-ca=ca.pem&ssl-mode=',
    'mariadb://db/game?useSSL=false&ssl-mode=',
    'postgres://db/game?sslmode=disable&ssl=',
    'postgres://db/game?uselibpqcompat=true&sslmode=require&sslrootcert=',
  ])
    t.throws(() => readSavesUrl(url, 'a file'), /is empty/, url)
  t.equal(recordedDatabase('mysql://db/game?ssl='), 'game', 'an earlier backup may have recorded one')
})
