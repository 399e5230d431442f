/** One Minecraft server with the plugin and an embedded node. flying-squid takes over its process, so each gets its own. */
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { MeshNode, type SaveOptions, type SaveSession, type Saves } from 'silo-mesh'
import { Vec3 } from 'vec3'
import type { SavedInventory } from '../plugin/inventory.js'
import { installSharedChest } from '../plugin/plugin.js'
import type { Server } from '../plugin/squid.js'
import { Stacks } from '../plugin/stacks.js'
import {
  CHEST,
  FIRST_CONTENT,
  type GameStack,
  MACHINES,
  type ServerRequest,
  type ServerSetup,
  SPAWN,
  STARTER_KIT,
  STORAGE,
  VERSION,
} from './stage.js'

const { name, directory, gamePort, checkpoints, mesh }: ServerSetup = JSON.parse(process.argv[2]!)
const saveDirectory = join(directory, 'saves')
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))

const node = await MeshNode.start({
  clusterId: 'play',
  serverId: name,
  secret: await readFile(join(directory, 'secret')),
  dataDir: join(directory, name),
  ...(name === 'lobby'
    ? { found: true, listen: { host: '127.0.0.1', port: mesh.port }, advertise: mesh.proxy }
    : { peers: [mesh.proxy] }),
})
await node.ready

// The defaults of flying-squid listen on all addresses and contact Mojang's login servers.
const server: Server = createRequire(import.meta.url)('flying-squid').createMCServer({
  host: '127.0.0.1',
  port: gamePort,
  'online-mode': false,
  version: VERSION,
  motd: `silo-mesh: ${name}`,
  'max-players': 10,
  generation: { name: 'superflat', options: {} },
  'view-distance': 2,
  'max-entities': 100,
  'player-list-text': { header: { text: name }, footer: { text: 'silo-mesh' } },
  gameMode: 0,
  difficulty: 0,
  kickTimeout: 60_000,
  logging: false,
  plugins: {},
})
// flying-squid adds two listeners to the process at every login.
process.setMaxListeners(0)
await server.waitForReady(60_000)
server.getSpawnPoint = async () => new Vec3(SPAWN.x, SPAWN.y, SPAWN.z)
// The blocks are not saved, so a chunk that was unloaded would be generated again without them.
server.overworld.unloadColumn = () => undefined
const machine = MACHINES[name]
for (const [block, { x, y, z }] of [
  ['ender_chest', CHEST],
  [machine.block, machine.position],
] as const)
  await server.setBlock(
    server.overworld,
    new Vec3(x, y, z),
    server.registry.blocksByName[block]!.defaultState,
  )

const stacks = new Stacks(node, server.registry)
const asOwed = (all: readonly GameStack[]) =>
  all.map((stack) => [stacks.itemOf(stack as never).text, stack.count] as const)
const unmarked = new Set<SaveSession>()
await installSharedChest(server, {
  node,
  saves: checkpoints ? node.saves : { open: openWithoutCheckpoints },
  storage: STORAGE,
  world: name,
  saveDirectory,
  starterKit: asOwed(STARTER_KIT),
  machines: [{ position: machine.position, stock: asOwed(machine.stock) }],
})

const ANSWERS: Record<ServerRequest, () => Promise<GameStack[]>> = {
  async furnish() {
    await node.storages.create({ id: STORAGE, capacity: { items: 100_000, kinds: 10_000 } })
    const anchor = await node.anchors.create({ storage: STORAGE, world: name, position: CHEST })
    for (const [world, { position, transfer }] of Object.entries(MACHINES))
      await node.containerTransfers.create({ anchor: anchor.id, world, position, ...transfer })
    for (const [text, count] of asOwed(FIRST_CONTENT)) node.storage(STORAGE).deposit(text, count)
    await node.flush()
    return []
  },
  async 'close-saves'() {
    await Promise.all([node.saves.closeAll(), ...[...unmarked].map((session) => session.close())])
    await node.flush('QUORUM', { timeoutMs: 60_000 })
    return []
  },
  async storage() {
    const { entries } = await node.storage(STORAGE).list({ level: 'QUORUM', timeoutMs: 60_000 })
    return entries.map(({ text, quantity }) => inGame(text, Number(quantity)))
  },
  async machines() {
    const { state } = JSON.parse(await readFile(join(saveDirectory, `world-${name}.json`), 'utf8'))
    return Object.values<SavedInventory>(state).flatMap(({ slots, owed }) => [
      ...slots.map(([, text, count]) => inGame(text, count)),
      ...owed.map(([text, count]) => inGame(text, count)),
    ])
  },
}

process.on('message', (request: ServerRequest) =>
  ANSWERS[request]().then(
    (answer) => process.send!({ answer }),
    (error) => process.send!({ error: String(error) }),
  ),
)
process.send!({ answer: [] })

function inGame(text: string, count: number): GameStack {
  const { name, nbt } = stacks.stackOf(node.item(text), 1)!
  return { name, nbt, count }
}

/** The obvious way to save, for `--no-checkpoints`: the same files at the same moments, but nothing is undone after a crash. */
async function openWithoutCheckpoints<State>(
  scope: Parameters<Saves['open']>[0],
  { read, apply, snapshot, write }: SaveOptions<State>,
): Promise<SaveSession> {
  const closed = new AbortController()
  let queue: Promise<unknown> = Promise.resolve()
  const run = (task: () => unknown) => (queue = queue.then(task, task))
  const save = () => run(() => write({ state: snapshot(), mark: '' }, { replaces: null }))
  const close = () => {
    if (!unmarked.delete(session)) return queue
    closed.abort()
    return save()
  }
  const session = { scope, signal: closed.signal, run, save, close } as unknown as SaveSession
  apply((await read())?.state)
  await save()
  unmarked.add(session)
  return session
}
