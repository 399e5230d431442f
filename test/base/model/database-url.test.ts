import t from 'tap'
import { mariadbTlsOf } from '../../../src/base/model/database-url/mariadb-url.js'
import { splitPassword } from '../../../src/base/model/database-url/password.js'
import { mayBeHost, placeOfSaves, withoutPassword } from '../../../src/base/model/database-url/place.js'
import { urlForLibpq, urlForPg } from '../../../src/base/model/database-url/postgres-url.js'

t.test('a mistyped URL is told from a folder', async (t) => {
  const URL = 'postgres://game:sesame@db/game'
  const kinds = {
    postgres: [URL, 'PostgreSQL://game@/game?host=/run'],
    mariadb: ['mysql://db/game', 'mariadb://db/game'],
    unsupported: ['redis://db'],
    folder: [
      'saves',
      'postgres',
      'mysql/saves',
      'C:\\Users\\a@b\\saves',
      '/srv/game@1/12:30/saves',
      '\\\\nas\\c$\\saves',
    ],
    mistyped: [
      ...[`"${URL}"`, ` ${URL}`, `jdbc:${URL}`, `DATABASE_URL=${URL}`],
      ...[
        '$DATABASE_URL',
        '$(DATABASE_URL)',
        '%DATABASE_URL%',
        '{{ url }}',
        'undefined',
        'mysql -h db -psesame',
      ],
      ...['sqlite:saves.db', 'postgres:/db/game', 'postgres//db/game', 'game:sesame@db/game', 'db:5432/game'],
      ...['db.internal:5432', '[::1]:3306', 'game@db/game', 'PGPASSWORD=sesame psql -h db', '$ psql -h db'],
    ],
  }
  for (const [kind, texts] of Object.entries(kinds))
    for (const text of texts) t.equal(placeOfSaves(text).kind, kind, text)
  t.equal(withoutPassword("PGPASSWORD='se same' psql -p5432"), 'PGPASSWORD=*** psql -p5432')
  t.equal(withoutPassword('mysql -h db -psesame game'), 'mysql -h db -p*** game')
  t.equal(withoutPassword('/srv/jdbc:mysql:/game:se@s/ame@db/game'), '/srv/jdbc:***@db/game')
  t.equal(withoutPassword('/srv/PGPASSWORD=sesame psql -h db'), '/srv/PGPASSWORD=*** psql -h db')
  const hosts = ['localhost', '10.0.0.5', 'db.internal/game', 'game@db', 'postgres']
  t.same([...hosts, 'saves', 'data/saves', './db.internal', '../saves'].filter(mayBeHost), hosts)
  t.equal(withoutPassword('C:\\Users\\a@b'), 'C:\\Users\\a@b')
})

t.test('pg and libpq each get a URL in their own words', async (t) => {
  const base = 'postgres://game:100%@/game?'
  for (const [given, ofPg, ofLibpq] of [
    ['host=/run&schema=other', 'host=/run&schema=other', 'host=/run'],
    ['sslmode=require', 'sslmode=verify-full', 'sslmode=require'],
    ['sslmode=no-verify', 'sslmode=no-verify', 'sslmode=require'],
    ['ssl=1&sslaccept=accept_invalid_certs', 'sslmode=verify-full', 'sslmode=require'],
    ['uselibpqcompat=true&sslmode=require', 'sslmode=no-verify', 'sslmode=require'],
    ['ssl=false', 'sslmode=disable', 'sslmode=disable'],
    ['sslMode=REQUIRED', 'sslmode=verify-full', 'sslmode=require'],
    ['requiressl=1', 'sslmode=verify-full', 'sslmode=require'],
    ['requiressl=0&host=db', 'host=db', 'host=db'],
    ['supa=x?sslmode=require', 'sslmode=verify-full&supa=x?sslmode=require', 'sslmode=require'],
    ['channel_binding=require', 'sslmode=verify-full', 'channel_binding=require'],
    ['sslrootcert=system', 'sslmode=verify-full', 'sslrootcert=all.pem&sslmode=verify-full'],
    ['sslmode=verify-full', 'sslmode=verify-full', 'sslrootcert=all.pem&sslmode=verify-full'],
  ]) {
    t.equal(urlForPg(base + given), base + ofPg)
    t.equal(urlForLibpq(base + given, { ofSystem: 'all.pem', areConfigured: false }), base + ofLibpq)
  }
  const pinned = `${base}sslmode=verify-full`
  t.equal(urlForLibpq(pinned, { ofSystem: 'all.pem', areConfigured: true }), pinned)
})

t.test('the strictest wish of a MySQL URL counts', async (t) => {
  for (const [query, mode] of [
    ['charset=utf8mb4', undefined],
    ['useSSL=false&verifyServerCertificate=true', 'off'],
    ['ssl-mode=PREFERRED', 'preferred'],
    ['ssl_ca=ca.pem&ssl_verify_identity=false', 'verify-ca'],
    ['ssl-ca=ca.pem&ssl-verify-server-cert=false', 'required'],
    ['ssl-mode=REQUIRED', 'required'],
    ['charset=utf8&amp;useSSL=true', 'required'],
    ['ssl={"rejectUnauthorized":false}&ssl-mode=DISABLED', 'unverified'],
    ['ssl={}&ssl-mode=REQUIRED&verifyServerCertificate=false', 'verify-ca'],
    ['ssl=Amazon+RDS', 'verify-ca'],
    ['useSSL=true&verifyServerCertificate=true', 'verify-ca'],
    ['sslcert=ca.pem', 'verify-ca'],
    ['sslaccept=strict', 'verify-full'],
    ['ssl-mode=REQIURED', 'verify-full'],
  ])
    t.equal(mariadbTlsOf(`mysql://db/game?${query}`).mode, mode, query!)
})

t.test('no part of a password stays in the URL for a backup', async (t) => {
  for (const [text, url, password] of [
    ['postgres://game@db/game?sslmode=require', 'postgres://game@db/game?sslmode=require', undefined],
    ['postgres://game:a%2Fb@db:5432/game', 'postgres://game@db:5432/game', 'a/b'],
    ['postgres://game:a@b:c%@db/game', 'postgres://game@db/game', 'a@b:c%'],
    ['postgres://game:a@/game?host=/run', 'postgres://game@/game?host=/run', 'a'],
    ['postgres://game:a@db/game?password=b@c&ssl=true', 'postgres://game@db/game?ssl=true', 'b@c'],
    ['mariadb://root:@db/game', 'mariadb://root@db/game', undefined],
  ] as const)
    t.strictSame(splitPassword(text), { url, ...(password && { password }) })
  for (const cut of '/?#') t.equal(splitPassword(`postgres://game:123${cut}x@db/game`), undefined)
})
