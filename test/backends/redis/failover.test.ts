import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { Redis } from 'ioredis'
import t, { type Test } from 'tap'
import { MeshNode } from '../../../src/index.js'
import { RedisBackend, type RedisBackendOptions } from '../../../src/redis.js'
import { until } from '../../until.js'
import { PrivateCluster } from './private-cluster.js'
import { PrivateRedis, withoutRedisServer } from './private-redis.js'

const skip = withoutRedisServer
const PLACE = { storage: 'vault', world: 'overworld' }

async function startNodes(t: Test, options: RedisBackendOptions): Promise<[MeshNode, MeshNode]> {
  const secret = randomBytes(32)
  const start = async (serverId: string) => {
    const backend = new RedisBackend(options)
    const node = await MeshNode.start({ clusterId: 'test', serverId, secret, backend, syncIntervalMs: 100 })
    t.teardown(() => node.stop())
    return node
  }
  const nodes = await Promise.all([start('a'), start('b')])
  await Promise.all(nodes.map((node) => node.ready))
  return nodes
}

/** How much of the first master's data a Redis has seen, in bytes. A replica may have been promoted by now. */
async function offsetOf({ url }: PrivateRedis): Promise<number> {
  const client = new Redis(url)
  const info = await client.info('replication')
  client.disconnect()
  const promotedAt = /second_repl_offset:(\d+)/.exec(info)?.[1]
  return promotedAt ? Number(promotedAt) - 1 : Number(/master_repl_offset:(\d+)/.exec(info)?.[1])
}

/** Acknowledged by the master alone: the replica has lost the connection, and is frozen. */
async function withoutReplica(
  t: Test,
  master: PrivateRedis,
  replica: PrivateRedis,
  write: () => Promise<void>,
): Promise<void> {
  await replica.signal('SIGSTOP')
  const client = new Redis(master.url)
  await client.call('CLIENT', 'KILL', 'TYPE', 'replica')
  client.disconnect()
  await write()
  const written = await offsetOf(master)
  await master.kill()
  await replica.signal('SIGCONT')
  t.ok((await offsetOf(replica)) < written, 'the replica lacks the last writes')
}

/** A replica without the last writes takes over; the servers give it what it lacks. */
async function checkFailover(
  t: Test,
  [a, b]: [MeshNode, MeshNode],
  [master, replica]: readonly [PrivateRedis, PrivateRedis],
) {
  const both = (quantity: bigint) => () =>
    [a, b].every((node) => node.storage('vault').quantity('stone') === quantity)
  a.storage('vault').deposit('stone', 1)
  const early = await a.anchors.create({ ...PLACE, position: { x: 1, y: 1, z: 1 } }, { timeoutMs: 60_000 })
  await until(both(1n))
  let late = early
  const write = async () => {
    a.storage('vault').deposit('stone', 10)
    b.storage('vault').deposit('stone', 100)
    late = await b.anchors.create({ ...PLACE, position: { x: 2, y: 1, z: 1 } }, { timeoutMs: 60_000 })
    await until(both(111n))
  }
  await withoutReplica(t, master, replica, write)
  a.storage('vault').deposit('stone', 1_000)
  t.ok(a.storage('vault').tryWithdraw('stone', 5), 'backed withdrawals go on')
  await until(both(1_106n))
  const place = { ...PLACE, position: { x: 3, y: 1, z: 1 } }
  await until(() =>
    a.anchors.create(place, { timeoutMs: 2_000 }).then(
      () => true,
      (error) => error.code === 'CONFLICT',
    ),
  )
  for (const node of [a, b])
    await until(async () => {
      const found = (await node.anchors.list()).entries.map(({ id }) => id)
      return found.length === 3 && [early.id, late.id].every((id) => found.includes(id))
    })
  t.pass('no anchor is lost')
  await Promise.all([a.stop(), b.stop()])
}

t.test('sentinels make a replica the master that lacks the last writes', { skip }, async (t) => {
  const master = await PrivateRedis.start(t)
  const replica = await PrivateRedis.start(t, ['--replicaof', '127.0.0.1', String(master.port)])
  const client = new Redis(replica.url)
  await until(async () => (await client.info('replication')).includes('master_link_status:up'))
  client.disconnect()
  const config = `${t.testdir()}/sentinel.conf`
  await writeFile(
    config,
    [
      `sentinel monitor main 127.0.0.1 ${master.port} 1`,
      'sentinel down-after-milliseconds main 1000',
      'sentinel failover-timeout main 5000',
    ].join('\n'),
  )
  const sentinel = await PrivateRedis.startWith(t, config, ['--sentinel'])
  const sentinels = [{ host: '127.0.0.1', port: sentinel.port }]
  const asked = new Redis(sentinel.url)
  await until(async () => ((await asked.call('SENTINEL', 'REPLICAS', 'main')) as unknown[]).length, { is: 1 })
  asked.disconnect()
  await checkFailover(t, await startNodes(t, { options: { sentinels, name: 'main' } }), [master, replica])
})

t.test('a cluster fails over to a replica that lacks the last writes', { skip }, async (t) => {
  const cluster = await PrivateCluster.start(t, { replicas: 1 })
  const nodes = await startNodes(t, { url: cluster.urls })
  await checkFailover(t, nodes, await cluster.holderOf('silo:{test}:log:ends'))
})
