import { Redis } from 'ioredis'
import type { Test } from 'tap'
import { freePort } from '../../../src/platform/free-port.js'
import { until } from '../../until.js'
import { PrivateRedis } from './private-redis.js'

const SLOTS = 16_384
const MASTERS = 3

/** A Redis Cluster of the test's own: three masters, each with as many replicas as asked for. */
export class PrivateCluster {
  private constructor(
    readonly masters: readonly PrivateRedis[],
    /** Of the masters, in their order. */
    readonly replicas: readonly PrivateRedis[],
  ) {}

  static async start(t: Test, { replicas: count = 0 } = {}): Promise<PrivateCluster> {
    const started = await Promise.all(Array.from({ length: MASTERS + count * MASTERS }, () => startNode(t)))
    const nodes = started.map(({ redis }) => redis)
    const clients = nodes.map(({ url }) => new Redis(url))
    t.teardown(() => {
      for (const client of clients) client.disconnect()
    })
    const masters = clients.slice(0, MASTERS)
    for (const [at, client] of masters.entries()) {
      const from = Math.floor((at * SLOTS) / MASTERS)
      await client.call('CLUSTER', 'ADDSLOTSRANGE', from, Math.floor(((at + 1) * SLOTS) / MASTERS) - 1)
      await client.call('CLUSTER', 'SET-CONFIG-EPOCH', at + 1)
    }
    for (const { bus, redis } of started.slice(1))
      await clients[0]!.call('CLUSTER', 'MEET', '127.0.0.1', redis.port, bus)
    const ids = await Promise.all(masters.map((client) => client.call('CLUSTER', 'MYID') as Promise<string>))
    for (const [at, client] of clients.slice(MASTERS).entries()) {
      const id = ids[at % MASTERS]!
      await until(async () => String(await client.call('CLUSTER', 'NODES')).includes(id))
      await client.call('CLUSTER', 'REPLICATE', id)
    }
    for (const client of clients) {
      const isReady = async () => {
        const info = String(await client.call('CLUSTER', 'INFO'))
        const known = new RegExp(`cluster_known_nodes:${nodes.length}\\b`)
        return info.includes('cluster_state:ok') && known.test(info)
      }
      await until(async () => await isReady())
    }
    for (const client of clients.slice(MASTERS))
      await until(async () => (await client.info('replication')).includes('master_link_status:up'))
    for (const client of clients) client.disconnect()
    return new PrivateCluster(nodes.slice(0, MASTERS), nodes.slice(MASTERS))
  }

  /** The master that has a key, and its replica. */
  async holderOf(key: string): Promise<[PrivateRedis, PrivateRedis]> {
    const client = new Redis(this.masters[0]!.url)
    const slot = Number(await client.call('CLUSTER', 'KEYSLOT', key))
    client.disconnect()
    const at = this.masters.findIndex((_, index) => slot < Math.floor(((index + 1) * SLOTS) / MASTERS))
    return [this.masters[at]!, this.replicas[at]!]
  }

  get urls(): string[] {
    return this.masters.map(({ url }) => url)
  }
}

async function startNode(t: Test): Promise<{ redis: PrivateRedis; bus: string }> {
  const bus = String(await freePort())
  const timing = ['--cluster-node-timeout', '2000', '--cluster-replica-validity-factor', '0']
  const redis = await PrivateRedis.start(t, ['--cluster-enabled', 'yes', '--cluster-port', bus, ...timing])
  return { redis, bus }
}
