import t from 'tap'
import { freePort } from '../../../src/platform/free-port.js'
import { FaultyRelay } from '../../backends/sql/faulty-relay.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { until } from '../../until.js'
import { findingsOf, site } from './servers.js'

t.test('a server is ready from the first answer of its database on', { skip: withoutPostgres }, async (t) => {
  const { database, start } = site(t)
  const relay = await FaultyRelay.before(await database(SHARED_URL))
  const accept = relay.silence()
  const http = `127.0.0.1:${await freePort()}`
  const server = await start('lobby', { saves: relay.url, http })
  const readiness = async () => (await fetch(`http://${http}/readyz`)).status
  t.equal(await readiness(), 503, 'while its first connection hangs')
  await until(() => findingsOf(server).length > 0)
  t.match(findingsOf(server), [{ severity: 'failure', message: /has not reached its database.*no answer/ }])

  accept()
  await until(async () => (await readiness()) === 200)
  relay.close()
  await t.rejects(server.logIn('ann'), { code: 'SAVE_CALLBACK_FAILED' })
  t.match(findingsOf(server), [{ severity: 'warning', message: /logins fail, 1 in a row/ }])
  t.equal(await readiness(), 200)
})
