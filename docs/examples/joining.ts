import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { JoinRefusedError, MeshNode, redeemInvite } from 'silo-mesh'

const root = await mkdtemp(join(tmpdir(), 'joining-'))
await using _files = { [Symbol.asyncDispose]: () => rm(root, { recursive: true }) }
await using lobby = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'lobby-1',
  secret: randomBytes(32),
  dataDir: join(root, 'lobby-1'),
  listen: { host: '127.0.0.1', port: 0 },
  found: true,
})
await lobby.storage('vault').deposit('minecraft:diamond', 100).durable
const { token } = await lobby.invites.create({ role: 'member' })

// This part runs on the new machine. The options contain no secret, so store them for later starts.
const dataDir = join(root, 'mine-1')
const options = await redeemInvite({ token, serverId: 'mine-1', directory: dataDir })
await using mine = await MeshNode.start({ ...options, dataDir })
await mine.ready
log('mine-1 sees', mine.storage('vault').quantity('minecraft:diamond'))

// A token lets one server join, unless `uses` says more.
try {
  await redeemInvite({ token, serverId: 'mine-2', directory: join(root, 'mine-2') })
} catch (error) {
  if (!(error instanceof JoinRefusedError)) throw error
  log('refused:', error.reason)
}
