import { Redis } from 'ioredis'
import t from 'tap'
import { RedisBackend } from '../../../src/redis.js'
import { checkEdit } from '../edited-by-hand.js'
import { PrivateRedis, withoutRedisServer } from './private-redis.js'

const LOG = 'silo:{test}:log'
const CELLS = 'silo:{test/}'

/** Each resolves with the number of keys or fields that it has removed. */
const EDITS: Readonly<Record<string, (client: Redis) => Promise<number>>> = {
  'the bytes of pieces are deleted': async (client) => client.del(await client.keys(`${CELLS}:bytes:*`)),
  'their list is deleted': async (client) => client.del(await client.keys(`${CELLS}:pieces:*`)),
  'the positions are deleted': (client) => client.del(`${CELLS}:partition:positions`),
  'a command is deleted': (client) => client.hdel(`${LOG}:commands`, '2'),
  'all commands are deleted': (client) => client.del(`${LOG}:commands`),
  'the ends of the log are deleted': (client) => client.del(`${LOG}:ends`),
}

t.test('what an operator deletes in Redis is repaired', { skip: withoutRedisServer }, async (t) => {
  t.jobs = 4
  for (const [name, edit] of Object.entries(EDITS))
    t.test(name, async (t) => {
      const { url } = await PrivateRedis.start(t)
      await checkEdit(
        t,
        () => new RedisBackend({ url }),
        async () => {
          const client = new Redis(url)
          t.ok(await edit(client).finally(() => client.disconnect()), 'something was deleted')
        },
      )
    })
})

t.test(
  'a piece within a stored one brings back a deleted position',
  { skip: withoutRedisServer },
  async (t) => {
    const { url } = await PrivateRedis.start(t)
    const session = await new RedisBackend({ url }).connect({
      clusterId: 'test',
      serverId: 'a',
      onNews: () => undefined,
    })
    const client = new Redis(url)
    t.teardown(() => Promise.all([session.close(), client.disconnect()]))
    const offer = (from: number, to: number) =>
      session.cells.offer([{ partition: '', replica: 'a@1', from, to, bytes: Uint8Array.of(1) }])
    await offer(0, 10)
    await client.del(`${CELLS}:partition:positions`)
    t.same([await offer(0, 5), await offer(5, 12)], [true, true])
  },
)
