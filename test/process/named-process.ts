import { MeshNode } from '../../src/index.js'
import { SECRET } from '../node/loopback-mesh.js'

/** What the test asks of the process: to deposit so many diamonds. The answer, as whom it writes, comes once they are durable. */
export interface Deposit {
  readonly amount: number
}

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
process.on('message', ({ amount }: Deposit) => {
  const receipt = node.storage('vault').deposit('minecraft:diamond', amount)
  receipt.durable.then(() => process.send?.(node.status().replica))
})
process.send?.(node.status().replica)
