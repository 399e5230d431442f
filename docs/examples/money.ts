import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { formatDecimal, MeshNode } from 'silo-mesh'

const common = {
  clusterId: 'skyblock',
  secret: randomBytes(32),
  listen: { host: '127.0.0.1', port: 0 },
  itemScales: { 'shop:coins': 2 },
}
await using lobby = await MeshNode.start({ ...common, serverId: 'lobby-1', found: true, ephemeral: true })
await using mine = await MeshNode.start({
  ...common,
  serverId: 'mine-1',
  peers: [lobby.address],
  durability: 'memory',
})
await mine.ready

const purse = lobby.storage('purse/ada')
purse.deposit('shop:coins', '12.34')
await purse.withdraw('shop:coins', '0.04')
log('balance:', formatDecimal(purse.quantity('shop:coins'), 2))

/**
 * Sets a balance, and returns by how much it changed. The lock keeps other calls out. Everything is written as a difference,
 * so deposits that take no lock are kept as well.
 */
async function setBalance(node: MeshNode, player: string, units: bigint): Promise<bigint> {
  return node.locks.executeAtomic(`balance:${player}`, async () => {
    const storage = node.storage(`purse/${player}`)
    const difference = units - (await storage.read('shop:coins', { level: 'QUORUM' }))
    if (difference > 0n) await storage.deposit('shop:coins', difference).reached('QUORUM')
    if (difference < 0n) await storage.withdraw('shop:coins', -difference, { level: 'STRONG' })
    return difference
  })
}

// Both servers set the balance again and again, and a third party pays in at the same time.
let expected = purse.quantity('shop:coins')
const race = async (node: MeshNode, units: bigint) => {
  for (let round = 0n; round < 10n; round++) {
    const difference = await setBalance(node, 'ada', units + round)
    expected += difference + 1n
    node.storage('purse/ada').deposit('shop:coins', '0.01')
  }
}
await Promise.all([race(lobby, 10_000n), race(mine, 500n)])
const balance = await purse.read('shop:coins', { level: 'STRONG' })
log('lost:', expected - balance)
