import { spawnSync } from 'node:child_process'
import { log } from 'node:console'
import { MeshNode, saveFile } from 'silo-mesh'

// The plugin. It says where a player is saved, and how to count, add and remove the player's items.
async function logIn(node: MeshNode, player: string) {
  const items: Record<string, number> = {}
  const add = (item: string, amount: number) => {
    items[item] = (items[item] ?? 0) + amount
    return Math.abs(amount)
  }
  const session = await node.saves.open(
    { player },
    {
      ...saveFile(`data/players/${player}.json`),
      autosaveMs: 5_000,
      snapshot: () => items,
      apply: (saved) => Object.assign(items, saved ?? { 'minecraft:diamond': 64 }),
      inventory: {
        contents: () => Object.entries(items).map(([item, amount]) => ({ item, amount })),
        insert: (item, most) => add(item.text, most),
        extract: (item, most) => add(item.text, -most),
      },
    },
  )
  return { items, session, vault: session.storage('vault') }
}

// The demonstration. It first runs itself in a process that crashes. Two game servers share each process.
const crashes = process.argv[2] === 'crash'
if (!crashes)
  spawnSync(process.execPath, [...process.execArgv, process.argv[1]!, 'crash'], { stdio: 'inherit' })
const common = { clusterId: 'skyblock', secret: Buffer.from('in production, use secretFile'), ledger: {} }
const listen = { host: '127.0.0.1', port: 0 }
await using lobby = await MeshNode.start({
  ...common,
  serverId: 'lobby',
  dataDir: 'data/lobby',
  listen,
  found: true,
})
await using mine = await MeshNode.start({
  ...common,
  serverId: 'mine',
  dataDir: 'data/mine',
  peers: [lobby.address],
})
await mine.ready

const { items, session, vault } = await logIn(crashes ? lobby : mine, 'steve')
const show = (when: string) => log(when, items, 'and in the vault', vault.quantity('diamond'))
if (crashes) {
  vault.insert('diamond', 24)
  await session.save()
  await vault.insert('diamond', 30).durable // The storage has these on disk, and Steve's save does not.
  show('before the crash, on lobby:')
  process.kill(process.pid, 'SIGKILL')
}
show('after the crash, on mine:')
await vault.take('diamond', 64)
show('after taking them back:')
