import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { RedisBackend } from '../../../src/redis.js'
import { backendConformance } from '../../../src/testing.js'
import { PrivateCluster } from './private-cluster.js'
import { withoutRedisServer } from './private-redis.js'

t.test('a cluster of three masters', { skip: withoutRedisServer }, async (t) => {
  const { urls } = await PrivateCluster.start(t)
  let news = 0
  const server = (serverId: string) => ({ clusterId: 'news', serverId, onNews: () => news++ })
  const [one, two] = await Promise.all(
    ['one', 'two'].map((serverId) => new RedisBackend({ url: urls }).connect(server(serverId))),
  )
  for (const partition of ['', 'nether', 'end']) {
    await two!.cells.positions(partition)
    const before = news
    // The subscription may take a moment longer than the call.
    for (let to = 1; news === before; to++) {
      await one!.cells.offer([{ partition, replica: 'a@1', from: to - 1, to, bytes: Uint8Array.of(1) }])
      await delay(20)
    }
    t.pass(
      `offers in partition ${JSON.stringify(partition)} wake other servers, whatever master has its slot`,
    )
  }
  await Promise.all([one!.close(), two!.close()])

  let count = 0
  backendConformance(
    (name, body) => t.test(name, body),
    () => {
      const prefix = `test-${count++}`
      // One server of the cluster is enough to find the others.
      return {
        open: () => new RedisBackend({ url: urls[count % urls.length]!, prefix }),
        close: async () => undefined,
      }
    },
  )
})
