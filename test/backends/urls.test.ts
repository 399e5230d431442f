import pg from 'pg'
import t from 'tap'
import { connectOptions } from '../../src/backends/nats/nats-options.js'
import { redisPlace, withServerName } from '../../src/backends/redis/redis-place.js'
import { mariaSettings } from '../../src/backends/sql/mariadb/mariadb-settings.js'
import { postgresSettings } from '../../src/backends/sql/postgres/postgres-settings.js'
import { sqliteAt } from '../../src/backends/sql/sqlite/sqlite-backend.js'
import { warningsAbout } from '../../src/backends/sql/sqlite/sqlite-engine.js'
import { requireNoIgnoredPlace } from '../../src/base/model/database-url/ignored-parts.js'
import { isOlderVersion } from '../../src/base/util/older-version.js'
import { WHO } from './tls.js'

const place = (url: string, driver = {}) => ({ ...WHO, url, driver, password: undefined, prefix: 'silo' })
const postgres = (query: string, driver = {}) =>
  postgresSettings(place(`postgres://u@db/game${query}`, driver))
const maria = (query: string, driver = {}) => mariaSettings(place(`mariadb://u@db/game${query}`, driver))
const redis = (url: string, options = {}) => redisPlace([url], options)

t.test('a password with characters of the syntax is understood, or named as the cause', async (t) => {
  t.equal(redis('redis://u:50%off@db').servers[0]!.password, '50%off')
  t.equal(redis('redis://u:a%23b@c@db').servers[0]!.password, 'a#b@c')
  t.equal(mariaSettings(place('mariadb://u:50%off@db/game')).config.password, '50%off')
  t.equal(connectOptions(['nats://u:50%off@db'], undefined).pass, '50%off')
  for (const password of ['se#cret', '12#secret', '12/secret', '12?secret', 'se/cret'])
    t.throws(() => redis(`redis://u:${password}@db`), /^(?!.*cret).*%23 %2F %3F/)
})

t.test(
  'a setting is refused only if the connection would lack the protection that it asks for',
  async (t) => {
    const refused = { code: 'CONFIG_INVALID' }
    for (const url of ['redis://db?ssl=true', 'redis://db?tls', 'redis://db?ssl_cert_reqs=required'])
      t.throws(() => redis(url), refused, url)
    t.throws(
      () => redis('rediss://db?ssl_cert_reqs=required', { tls: { rejectUnauthorized: false } }),
      refused,
    )
    t.throws(() => redisPlace(['rediss://a', 'redis://b'], {}), refused)
    t.throws(() => connectOptions(['nats://db?tls=true'], undefined), refused)
    for (const query of [
      '?gssencmode=require',
      '?sslmode=no-verify&sslVerify=true',
      '?sslrootcert=/no/such/file',
    ])
      t.throws(() => postgres(query), refused, query)
    for (const query of ['?encrypt=true', '?ssl-ca=/no/such/file'])
      t.throws(() => maria(query), refused, query)
    t.throws(() => redis('redis://db/0#?tls=true'), refused)
    t.throws(() => redis('redis://a,b'), refused)
    t.throws(() => sqliteAt({ url: 'sqlite://folder/absent.sqlite' }), refused)
  },
)

t.test('a text with a bare % arrives as it stands, and any other arrives decoded', async (t) => {
  const bare = ['p%^x', '100% {ü}', 'a%41%', 'x%ff', 'a|b%;=@c'].map((text) => [text, text] as const)
  for (const [given, meant] of [...bare, ['a%2Fb%40c%25', 'a/b@c%'], ['a^b c', 'a^b c']] as const) {
    const login = `${given}:${given}@db`
    const { config } = postgresSettings(place(`postgres://${login}/${given}?options=-c a=50%`))
    const { database, password, user } = new pg.Client(config)
    t.same([user, password, database], [meant, meant, meant], `PostgreSQL: ${given}`)
    const ofMaria = mariaSettings(place(`mariadb://${login}/${given}`)).config
    t.has(ofMaria, { user: meant, password: meant, database: meant })
    t.has(redis(`redis://${login}`).servers[0], { username: meant, password: meant })
    t.has(connectOptions([`nats://${login}`], undefined), { user: meant, pass: meant })
  }
})

t.test('a parameter that names the default port only repeats the URL', async (t) => {
  for (const [scheme, port] of Object.entries({ mysql: 3306, postgres: 5432, rediss: 6379, nats: 4222 })) {
    const check = (text: string) => () => requireNoIgnoredPlace(text, new URL(text), 'saves', [])
    t.doesNotThrow(check(`${scheme}://db?port=${port}`))
    t.throws(check(`${scheme}://db:1?port=${port}`), /would be ignored/)
    t.throws(check(`${scheme}://db?port=1`), /would be ignored/)
  }
})

t.test('a part that names another place or user than the driver would use is refused', async (t) => {
  const ignored = { code: 'CONFIG_INVALID', message: /^(?!.*other).*would be ignored.*then only remove it/ }
  for (const name of [
    'dbname',
    'database',
    'db',
    'hostaddr',
    'service',
    'username',
    'Host',
    'search_path',
    'a=b;host',
  ])
    t.throws(() => postgres(`?${name}=other`), ignored, name)
  for (const name of ['dbname', 'schema', 'socket', 'unix_socket', 'pwd'])
    t.throws(() => maria(`?${name}=other`), ignored, name)
  for (const name of ['database', 'host', 'port', 'password']) {
    t.throws(() => redis(`redis://db?${name}=other`), ignored, name)
    t.throws(() => connectOptions([`nats://db?${name}=other`], undefined), ignored, name)
  }
  for (const settings of [postgres, maria]) t.throws(() => settings('#2'), ignored)
  t.throws(() => postgres('%232'), /cannot read a # or \?/)
  t.throws(() => redis('redis://db/game'), /its data is in database 0/)
  t.throws(() => redis('redis://db/1?db=2'), /its data is in database 1/)
  t.throws(() => connectOptions(['nats://db/game'], undefined), /path in the URL would be ignored/)
  t.throws(() => sqliteAt({ url: 'sqlite:absent.sqlite?mode=rwc' }), /without a host or parameters/)
  t.match(postgres('?dbname=game').warnings, [/dbname has no effect/], 'a repetition does no harm')
  t.equal(maria('?database=other').config.database, 'other')
})

t.test('no parameter is ignored without a word', async (t) => {
  for (const [url, database] of [
    ['redis://db/2?pool_size=5', 2],
    ['redis://db?ssl=false', 0],
    ['redis://db#secure-cache', 0],
    ['rediss://db?ssl_cert_reqs=required', 0],
    ['redis://db?family=5', 0],
  ] as const)
    t.has(redis(url), { database, warnings: { length: 1 } }, url)
  for (const urls of [['tls://db?tls=true'], ['nats://a@one', 'nats://b@two']]) {
    const warnings: string[] = []
    connectOptions(urls, undefined, {}, warnings)
    t.equal(warnings.length, 1, urls.join())
  }
  for (const query of ['?pool_timeout=3', '?connect_timeout=x'])
    t.equal(postgres(query).warnings.length, 1, query)
  t.same(postgres('?sslmode=requierd').config.ssl, { rejectUnauthorized: true })
  t.match(maria('?verifyServerCertificate=true').warnings, [/TLS is not turned on/])
  t.match(maria('?currentSchema=game').warnings, [/currentSchema has no effect/])
  t.equal(maria('?useSSL=no&sslMode=off').config.ssl, undefined)
  t.match(maria('?useSSL=yes').config.ssl, { rejectUnauthorized: true })
  t.match(maria('?autoReconnect=true').warnings, [/autoReconnect has no effect/])
  t.equal(maria('?connectionLimit=2').config.connectionLimit, 2)
  t.equal(postgres('?connect_timeout=3').config.connectionTimeoutMillis, 3_000)
  for (const url of ['redis://db/3', 'redis://db/3/', 'redis://db?db=3']) t.equal(redis(url).database, 3, url)
})

t.test('TLS is never dropped or weakened unless the settings say so', async (t) => {
  const sentinels = { sentinels: [{ host: 's', port: 1 }], name: 'm' }
  const tls = { ca: 'ca' }
  t.match(redis('redis://db', { ...sentinels, tls }).servers, [
    { tls, sentinelTLS: tls, enableTLSForSentinelMode: true },
  ])
  t.equal(
    redis('rediss://db', { ...sentinels, enableTLSForSentinelMode: true }).servers[0]!.sentinelTLS,
    undefined,
  )
  t.same(withServerName(redis('rediss://db', { tls: undefined }).servers[0]!).tls, { servername: 'db' })
  t.ok(connectOptions(['nats://one', 'tls://two'], undefined, { tls: null }).tls)
  t.same(postgres('?sslmode=require', { ssl: tls }).config.ssl, tls)
  t.same(postgres('?sslmode=verify-full', { ssl: { rejectUnauthorized: false } }).config.ssl, {
    rejectUnauthorized: true,
  })
  t.same(postgres('?sslmode=no-verify').config.ssl, { rejectUnauthorized: false })
  t.throws(() => postgres('?sslmode=disable', { ssl: tls }), /remove one of them/)
  const checked = { verifyIdentity: true, rejectUnauthorized: true }
  for (const query of [
    '?useSSL=true',
    '?ssl=true',
    '?sslMode=REQUIRED',
    '?ssl-mode=VERIFY_IDENTITY',
    '?ssl={}',
  ])
    t.same(maria(query).config.ssl, checked, query)
  t.same(maria('?useSSL=false', { ssl: tls }).config.ssl, { ...checked, ...tls })
  t.equal(maria('?useSSL=false').config.ssl, undefined)
  t.match(maria('?useSSL=true&verifyServerCertificate=false').config.ssl, { rejectUnauthorized: false })
})

t.test('a demand for TLS counts wherever it stands', async (t) => {
  for (const query of [
    '?application_name=game#1&sslmode=verify-full',
    '?pgbouncer=true?sslmode=require',
    '?a=b;sslmode=require',
  ])
    t.ok(postgres(query).config.ssl, query)
  t.ok(maria('?password=ab#cd&useSSL=true').config.ssl)
})

t.test('a URL without a host, a socket or a file is refused', async (t) => {
  const noHost = { code: 'CONFIG_INVALID', message: /names no host/ }
  for (const url of ['redis:/db:6390', 'redis:db:6390', 'redis://', 'redis:///2?host=db'])
    t.throws(() => redis(url), noHost, url)
  t.throws(() => connectOptions(['nats:db:4222'], undefined), noHost)
  for (const url of [
    'postgres:///game',
    'postgres:db/game',
    'postgres://game@/game',
    'postgres:///game?host=',
  ])
    t.throws(() => postgresSettings(place(url)), noHost, url)
  t.throws(() => mariaSettings(place('mysql:///game')), noHost)
  t.throws(() => sqliteAt({ url: 'sqlite:' }), { code: 'CONFIG_INVALID' })

  t.equal(redis('redis://', { path: '/run/redis.sock' }).servers[0]!.path, '/run/redis.sock')
  t.match(
    postgresSettings(place('postgres://game@/game?host=/run')).config.connectionString,
    /host=%2Frun|host=\/run/,
  )
  t.has(mariaSettings(place('mysql://game@/game?socketPath=/run/my')).config, {
    user: 'game',
    socketPath: '/run/my',
  })
})

t.test('versions', async (t) => {
  t.same(
    ['2.9.10', '2.9.21', '2.10.0', '2.12.0-RC.1'].map((each) => isOlderVersion(each, '2.9.21')),
    [true, false, false, false],
  )
  t.match(warningsAbout('3.51.2'), [/WAL-reset/])
  t.same(warningsAbout('3.51.3'), [])
})
