import t from 'tap'
import { MeshNode, type MeshNodeOptions } from '../../../src/index.js'
import { startDhtNodes } from '../../../src/platform/hyperswarm/dht-nodes.js'
import { udpPorts } from '../../udp-ports.js'

const common = { clusterId: 'skyblock', secret: new Uint8Array(32).fill(3) }
const topic = 'a-topic-that-nobody-can-guess'

t.test('two servers without any address find each other by the topic', async (t) => {
  const nodes = await startDhtNodes({ host: '127.0.0.1', port: await udpPorts(), others: [] })
  t.teardown(() => nodes.close())
  const swarm = { topic, dht: [nodes.addresses[0]!] }
  const start = async (serverId: string, options: Partial<MeshNodeOptions> = {}) => {
    const node = await MeshNode.start({ ...common, serverId, swarm, durability: 'memory', ...options })
    t.teardown(() => node.stop())
    return node
  }
  const t0 = performance.now()
  const a = await start('a', { found: true, ephemeral: true })
  const b = await start('b')
  await b.ready
  t.comment(`ready after ${performance.now() - t0}`)
  a.storage('vault').deposit('minecraft:diamond', 5)
  t.equal(await b.storage('vault').read('minecraft:diamond', { level: 'STRONG' }), 5n)
  await b.anchors.create({ storage: 'vault', world: 'w', position: { x: 1, y: 2, z: 3 } })
  t.equal(a.address, '')
})
