import { randomBytes } from 'node:crypto'
import { Redis } from 'ioredis'
import t from 'tap'
import { MeshNode, type Storage } from '../../../src/index.js'
import { RedisBackend } from '../../../src/redis.js'
import { until } from '../../until.js'
import { PrivateRedis, withoutRedisServer } from './private-redis.js'

for (const [what, options] of [
  ['comes back with its data', ['--appendonly', 'yes', '--appendfsync', 'always']],
  ['comes back empty', ['--appendonly', 'no']],
] as const) {
  t.test(`a Redis that is killed and ${what}`, { skip: withoutRedisServer }, async (t) => {
    const redis = await PrivateRedis.start(t, options)
    const secret = randomBytes(32)
    const nodes = await Promise.all(
      ['a', 'b'].map((serverId) => {
        const backend = new RedisBackend({ url: redis.url })
        return MeshNode.start({ clusterId: 'test', serverId, secret, backend, syncIntervalMs: 100 })
      }),
    )
    t.teardown(() => Promise.all(nodes.map((node) => node.stop())))
    const [a, b] = nodes.map((node) => node.storage('vault')) as [Storage, Storage]
    const both = (quantity: bigint) => () => [a, b].every((vault) => vault.quantity('stone') === quantity)
    a.deposit('stone', 10)
    b.deposit('stone', 1)
    await until(both(11n))
    await redis.kill()
    a.deposit('stone', 20)
    b.deposit('stone', 2)
    t.equal(a.tryWithdraw('stone', 30)?.kind, 'backed', 'withdrawals within rights go on')
    await redis.start(options)
    await until(both(3n))
    const client = new Redis(redis.url)
    await client.script('FLUSH')
    b.deposit('stone', 4)
    await until(both(7n))
    await client.quit()
    t.pass('and after it has forgotten its scripts')
  })
}
