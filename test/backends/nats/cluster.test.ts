import { randomBytes } from 'node:crypto'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import t from 'tap'
import { NatsSubjects } from '../../../src/backends/nats/nats-subjects.js'
import { MeshNode } from '../../../src/index.js'
import { NatsBackend } from '../../../src/nats.js'
import { until } from '../../until.js'
import { PrivateNats, withoutNatsServer as skip } from './private-nats.js'

const PATIENT = { timeoutMs: 300_000 }

const urlsOf = (servers: readonly PrivateNats[]) => servers.map(({ address }) => `nats://${address}`)

/** As an operator would, since silo-mesh refuses to create replicated streams on an old NATS. */
async function createStreams(cluster: readonly PrivateNats[]): Promise<void> {
  const connection = await connect({ servers: urlsOf(cluster) })
  const { streams } = await jetstreamManager(connection)
  const { allCells, cellStream, commands, keyStream } = new NatsSubjects('silo', 'test')
  const shared = { num_replicas: 3, allow_direct: true }
  await streams.add({ ...shared, name: cellStream, subjects: [allCells], max_msgs_per_subject: 1 })
  await streams.add({ ...shared, name: keyStream, subjects: [commands], deny_delete: true })
  await connection.close()
}

t.test('each server of a cluster is killed in turn: items and locks go on', { skip }, async (t) => {
  const cluster = await PrivateNats.startCluster(t)
  await createStreams(cluster)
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
    await until(() => !nodes.some((node) => node.storage('vault').quantity('stone') !== quantity))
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
