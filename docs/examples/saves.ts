import { log } from 'node:console'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { folderSaves, MeshNode, plainInventory } from 'silo-mesh'

const directory = mkdtempSync(join(tmpdir(), 'saves-'))
const start = (serverId: string, peers: string[]) =>
  MeshNode.start({
    clusterId: 'skyblock',
    serverId,
    secret: new Uint8Array(32).fill(1),
    dataDir: join(directory, serverId),
    listen: { host: '127.0.0.1', port: 0 },
    found: peers.length === 0,
    peers,
  })

const players = folderSaves(join(directory, 'players'))

async function logIn(node: MeshNode, name: string) {
  const items = { diamond: 64 }
  const session = await node.saves.open({ player: name }, { ...players.of(name), ...plainInventory(items) })
  return { items, session }
}

const hub = await start('hub', [])
const mine = await start('mine', [hub.address])
await mine.ready

// A synchronous operation passes the session's scope and changes the player in the same turn.
let steve = await logIn(mine, 'steve')
mine.storage('vault').deposit('diamond', 24, { scope: steve.session.scope })
steve.items.diamond -= 24

// An asynchronous one goes through run(), so that no save falls between its two halves.
await steve.session.run(async (scope) => {
  const { amount } = await mine.storage('vault').withdraw('diamond', 4, { scope })
  steve.items.diamond += Number(amount)
})

// Logging in elsewhere closes the first session.
steve = await logIn(hub, 'steve')
const inVault = await hub.storage('vault').read('diamond', { level: 'STRONG' })
log('steve has', steve.items.diamond, 'and the vault', inVault)

await Promise.all([mine.stop(), hub.stop()])
rmSync(directory, { recursive: true })
