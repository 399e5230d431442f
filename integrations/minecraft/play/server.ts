/** One Minecraft server with the plugin and an embedded node. flying-squid takes over its process, so each gets its own. */
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { folderSaves, PLAYER_OPTIONS, type SaveEnvelope, type SaveSession, type SaveStore } from 'silo-mesh'
import { type SaveDescription, startServer } from 'silo-mesh/server'
import { Vec3 } from 'vec3'
import type { SavedInventory } from '../plugin/inventory.js'
import { installSharedChest } from '../plugin/plugin.js'
import { describeSaves } from '../plugin/saves.js'
import type { Server } from '../plugin/squid.js'
import { Stacks } from '../plugin/stacks.js'
import { reportToParent, serveParent } from './platform.js'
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

const { chunk, player } = describeSaves(server, saveDirectory, () => asLoose(STARTER_KIT))
const game = await startServer({
  player: checkpoints ? behindProxy(player) : withoutCheckpoints(player, 'players'),
  chunk: checkpoints ? chunk : withoutCheckpoints(chunk, 'chunks'),
  saves: saveDirectory,
  clusterId: 'play',
  serverId: name,
  secret: await readFile(join(directory, 'secret')),
  dataDir: join(directory, name),
  ...(name === 'lobby'
    ? { found: true, listen: { host: '127.0.0.1', port: mesh.port }, advertise: mesh.proxy }
    : { peers: [mesh.proxy] }),
  // The play tells its own story, and must not pick up the settings of a real network.
  logger: false,
  variables: {},
})
const { node } = game
await node.ready
const stacks = new Stacks(node, server.registry)
const asLoose = (all: readonly GameStack[]) =>
  all.map((stack) => [stacks.itemOf(stack as never).text, stack.count] as const)
// The mine's world begins as a save of version 0.2 of the plugin, so that each play shows that those carry over.
const worldFile = join(saveDirectory, `world-${name}.json`)
if (name === 'mine' && !existsSync(worldFile)) {
  const { x, y, z } = machine.position
  const state = { [`machine:${x},${y},${z}`]: { slots: [], owed: asLoose(machine.stock) } }
  await writeFile(worldFile, JSON.stringify({ state, mark: null }))
}
let latestSession: SaveSession | undefined
await installSharedChest(server, {
  mesh: {
    loadChunk: (id, options) => game.loadChunk(id, options),
    together: (sessions, change) => (checkpoints ? game.together(sessions, change) : change()),
    async logIn(id, options) {
      const loggedIn = await game.logIn(id, options)
      latestSession = loggedIn.session
      return loggedIn
    },
  },
  stacks,
  storage: STORAGE,
  world: name,
  machines: [{ position: machine.position, stock: asLoose(machine.stock) }],
})

const ANSWERS: Record<ServerRequest, () => Promise<GameStack[]>> = {
  kit: async () => [...STARTER_KIT],
  async furnish() {
    if (!(await node.storages.get(STORAGE)))
      await node.storages.create({ id: STORAGE, capacity: { items: 100_000, kinds: 10_000 } })
    const anchor = await node.anchors.create({ storage: STORAGE, world: name, position: CHEST })
    for (const [world, { position, transfer }] of Object.entries(MACHINES))
      await node.containerTransfers.create({ anchor: anchor.id, world, position, ...transfer })
    for (const [text, count] of asLoose(FIRST_CONTENT)) node.storage(STORAGE).deposit(text, count)
    await node.flush()
    return [...FIRST_CONTENT]
  },
  async 'close-saves'() {
    await node.saves.closeAll()
    await node.flush('QUORUM', { timeoutMs: 60_000 })
    return []
  },
  async storage() {
    const { entries } = await node.storage(STORAGE).list({ level: 'QUORUM', timeoutMs: 60_000 })
    return entries.map(({ text, quantity }) => inGame(text, Number(quantity)))
  },
  async 'reconciled-debts'() {
    const session = latestSession!
    const signal = AbortSignal.timeout(60_000)
    while (session.awaitedServers.length > 0) await sleep(50, undefined, { signal })
    return session.debts.map(({ amount, text }) => inGame(text, Number(amount)))
  },
  async machines() {
    const store = folderSaves(join(saveDirectory, 'chunks')).of(name)
    const { debts, state } = (await store.read<SaveEnvelope<Record<string, SavedInventory>>>())!.state
    return [
      ...Object.values(state).flatMap(({ loose = [], slots }) => [
        ...slots.map(([, text, count]) => inGame(text, count)),
        ...loose.map(([text, count]) => inGame(text, count)),
      ]),
      ...debts.map(({ amount, text }) => inGame(text, Number(amount))),
    ]
  },
}

serveParent(ANSWERS)
reportToParent('started')

function inGame(text: string, count: number): GameStack {
  const { name, nbt } = stacks.stackOf(node.item(text), 1)!
  return { name, nbt, count }
}

/** The play cuts its link in a proxy, behind which a killed server looks like a silent one. Its bots would wait for a minute. */
function behindProxy<State>(description: SaveDescription<State>): SaveDescription<State> {
  return { ...description, session: { takeOverSilentAfterMs: PLAYER_OPTIONS.takeOverAfterMs } }
}

/** For `--no-checkpoints`: ordinary autosaves, whose marks are ignored, so that nothing is undone after a crash. */
function withoutCheckpoints<State>(
  description: SaveDescription<State>,
  folder: string,
): SaveDescription<State> {
  const stores = folderSaves(join(saveDirectory, folder))
  const of: typeof stores.of = (id, options) => {
    const store = stores.of(id, options)
    const careless: SaveStore<unknown> = {
      comparesAndSwaps: true,
      async read(context) {
        const stored = await store.read(context)
        return stored && { state: stored.state, mark: null }
      },
      async write(save, context) {
        await store.write(save, { ...context, replaces: (await store.read(context))?.mark ?? null })
      },
    }
    return careless as typeof store
  }
  const session = { ...description.session, takeOverAfterMs: undefined, takeOverSilentAfterMs: undefined }
  return { ...description, store: { ...stores, of }, session }
}
