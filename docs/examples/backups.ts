import { log } from 'node:console'
import { MeshNode } from 'silo-mesh'

const secret = crypto.getRandomValues(new Uint8Array(32))
await using node = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'lobby-1',
  secret,
  durability: 'memory',
})

/** Stands for a job of the game. Its `pause` resolves when the round that is under way has finished. */
const taxes = { pause: async () => log('paused'), resume: () => log('resumed') }

node.on('hold', async ({ released, waitUntil }) => {
  waitUntil(taxes.pause())
  await released
  taxes.resume()
})
log('the taxes pause for backups')
