import { MeshNode } from '../../src/index.js'
import { serveParent } from '../../src/platform/serve-parent.js'
import { SECRET } from '../node/loopback-mesh.js'

/** A server in a process of its own, which can be stopped and killed. Arguments: name, data directory, address of a peer. */
const [serverId, dataDir, peer] = process.argv.slice(2) as [string, string, string]
const node = await MeshNode.start({
  clusterId: 'test',
  serverId,
  secret: SECRET,
  dataDir,
  listen: { host: '127.0.0.1', port: 0 },
  peers: [peer],
  syncIntervalMs: 100,
  heartbeatIntervalMs: 100,
  rejoinGraceMs: 300,
})

const handlers = {
  /** Deposits diamonds durably, and answers with the replica as which the server writes. */
  async deposit(amount: number) {
    await node.storage('vault').deposit('minecraft:diamond', amount).durable
    return node.status().replica
  },
}
export type Handlers = typeof handlers
serveParent(handlers)
