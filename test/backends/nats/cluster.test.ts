import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { MeshNode } from '../../../src/index.js'
import { NatsBackend } from '../../../src/nats.js'
import { PrivateNats, withoutNatsServer as skip } from './private-nats.js'

const PATIENT = { timeoutMs: 300_000 }

const urlsOf = (servers: readonly PrivateNats[]) => servers.map(({ address }) => `nats://${address}`)

t.test('each server of a cluster is killed in turn: items and locks go on', { skip }, async (t) => {
  const cluster = await PrivateNats.startCluster(t)
  const secret = randomBytes(32)
  const nodes = await Promise.all(
    ['a', 'b'].map((serverId) => {
      const backend = new NatsBackend({ url: urlsOf(cluster), replicas: 3 })
      return MeshNode.start({ clusterId: 'test', serverId, secret, backend, syncIntervalMs: 100 })
    }),
  )
  t.teardown(() => Promise.all(nodes.map((node) => node.stop())))
  const tokens: bigint[] = []
  let quantity = 0n
  const work = async () => {
    for (const node of nodes) {
      node.storage('vault').deposit('stone', 1)
      quantity += 1n
      await node.locks
        .executeAtomic('door', ({ fencingToken }) => tokens.push(fencingToken), PATIENT)
        // A lease may end while NATS elects a leader. The token was given all the same.
        .catch((error) => (error.code === 'LOCK_LOST' ? undefined : Promise.reject(error)))
    }
    while (nodes.some((node) => node.storage('vault').quantity('stone') !== quantity)) await delay(20)
  }
  await work()
  for (const nats of cluster) {
    await nats.kill()
    await work()
    t.pass(`without ${nats.address}`)
    await nats.start()
    await work()
  }
  t.equal(tokens.length, 14)
  t.ok(
    tokens.every((token, at) => at === 0 || token > tokens[at - 1]!),
    `tokens grow: ${tokens.join(' ')}`,
  )
})
