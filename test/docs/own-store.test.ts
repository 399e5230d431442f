import { Redis } from 'ioredis'
import { customSaves } from 'silo-mesh'
import { startServer } from 'silo-mesh/server'
import { saveStoreConformance } from 'silo-mesh/testing'
import t, { type Test } from 'tap'
import { playersIn, redisDriver } from '../../docs/examples/own-store.js'
import { PrivateRedis, withoutRedisServer as skip } from '../backends/redis/private-redis.js'
import { defineIn } from '../define-in.js'

async function connect(t: Test): Promise<Redis> {
  const redis = new Redis((await PrivateRedis.start(t)).url).on('error', () => undefined)
  t.teardown(() => redis.disconnect())
  return redis
}

t.test("the manual's driver conforms", { skip }, async (t) => {
  const driver = redisDriver(await connect(t))
  let tables = 0
  saveStoreConformance(defineIn(t), () => customSaves(driver, `table-${tables++}`), {
    manage: (saves) => saves,
  })
})

t.test('a server stores a deal through it', { skip }, async (t) => {
  const player = playersIn(await connect(t))
  const quiet = { logger: false, control: false, stopOnSignal: false, variables: {} } as const
  await using server = await startServer({ ...quiet, player, dataDir: t.testdir() })
  const [ann, bob] = [await server.logIn('ann'), await server.logIn('bob')]
  server.together([ann.session, bob.session], () => {
    ann.state.gold! -= 30
    bob.state.gold! += 30
  })
  await ann.session.save()
  t.match(await server.players.of('bob').read(), { state: { state: { gold: 130 } } })
})
