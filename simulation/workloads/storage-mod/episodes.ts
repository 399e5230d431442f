import type { DiskImage } from '../../../src/virtual/disk/store.js'
import type { NameIn } from '../../coverage/expected.js'
import type { Mod } from './mod.js'
import type { Host, Stage } from './stage.js'

export type EpisodeName = NameIn<'mod'>

/** Something that happens to a calm mesh. The others keep their majority without `server`. */
type Episode = (mod: Mod, server: Host) => Promise<void>

const DAY_MS = 24 * 60 * 60 * 1_000
const PLAY_MS = 2_000

export const EPISODES: Readonly<Record<EpisodeName, Episode>> = {
  restart: (mod) => restart(mod, mod.stage.random.pick(mod.stage.servers)),

  async 'restart of all'(mod) {
    const { stage } = mod
    for (const server of stage.servers) mod.feeds.stopping(server)
    await Promise.all(stage.servers.map((server) => stage.stop(server)))
    for (const server of stage.random.shuffle(stage.servers)) {
      await stage.start(server)
      await mod.play(PLAY_MS / 2)
    }
  },

  async crash(mod, server) {
    await mod.play(PLAY_MS)
    if (mod.stage.random.chance(0.5)) server.losePower()
    else server.kill()
    await returnLater(mod, server)
  },

  async split(mod, server) {
    const heal = isolate(mod.stage, server)
    await mod.play(2 * PLAY_MS)
    heal()
  },

  async 'new disk'(mod, server) {
    const { stage } = mod
    await replaceDisk(stage, server, new Map(), undefined)
    stage.emptied.add(server)
    if (stage.random.chance(0.5)) mod.titles.files.delete(server)
    await returnLater(mod, server)
  },

  async restore(mod, server) {
    const { stage } = mod
    const [image, takenUs, file] = [server.backUp(), stage.run.nowUs, mod.titles.files.get(server)]
    await mod.play(PLAY_MS)
    await mod.calm()
    await replaceDisk(stage, server, image, takenUs)
    stage.restored.add(server)
    if (stage.random.chance(0.5)) mod.titles.files.set(server, file)
    await returnLater(mod, server)
  },

  async 'old tables'(mod, server) {
    await mod.stage.stop(server)
    mod.registries.revertTables(server)
    await returnLater(mod, server)
  },

  /** Anchors take the blocks of others, and the server then loses what its table has got since. */
  async 'lost autosave'(mod, server) {
    const { registries, stage } = mod
    const [broken, moved] = [await registries.place(server), await registries.place(server)]
    const goBack = registries.autosaveAnchors(server)
    await registries.remove(server, broken)
    await registries.place(server, broken.position)
    await registries.move(server, moved)
    await registries.place(server, moved.position)
    await registries.move(server, moved)
    await stage.pass(1_000)
    server.kill()
    goBack()
    await returnLater(mod, server, 0.7)
  },

  async 'crash after a removal'(mod, server) {
    const anchor = await mod.registries.place(server)
    await mod.stage.pass(1_000)
    await mod.registries.remove(server, anchor)
    server.losePower()
    await returnLater(mod, server, 1)
  },

  /** The first server misses what the others write, if they have a majority, and then becomes the only voter. */
  async 'raft recover'(mod) {
    const { stage } = mod
    const survivor = stage.servers[0]!
    await stage.stop(survivor)
    stage.isRecovering = true
    await mod.play(2 * PLAY_MS)
    const stopped = stage.othersThan(survivor).filter(() => stage.random.chance(0.5))
    await Promise.all(stopped.map((server) => stage.stop(server)))
    stage.run.groupWrites.recoveries.add(survivor.number)
    stage.run.groupWrites.areSomeGivenUp = true
    stage.epochUs = stage.run.nowUs
    await stage.start(survivor)
    await mod.play(PLAY_MS)
    await Promise.all(stopped.map((server) => stage.start(server)))
  },

  /** The mesh's copy of a file lasts for 30 days, and a subscriber's unused name for seven. */
  async 'weeks of uptime'(mod, server) {
    const { stage } = mod
    for (let stretches = stage.random.integer(2, 3); stretches > 0; stretches--) {
      await stage.run.idle(stage.random.integer(4, 6) * DAY_MS)
      await mod.play(PLAY_MS)
      await mod.calm()
    }
    await restart(mod, server)
  },

  async reconnect(mod, server) {
    const { registries, sales, stage } = mod
    const reloads = stage.random.chance(0.5)
    await stage.demand(server, 'disconnect', async (node) => {
      if (reloads) {
        sales.unsubscribe(server, node)
        await registries.close(server)
      }
      await node.provider.disconnect()
      stage.require('X9', server, !node.provider.connected, 'the provider is connected after disconnect')
    })
    await mod.play(PLAY_MS, stage.othersThan(server))
    await stage.demand(server, 'connect', async (node) => {
      await node.provider.connect(node.identity)
      // A subscriber outlasts the reconnection, whereas a loop over `events()` ends with it.
      if (!reloads) return sales.followSales(server, node)
      sales.start(server, node)
      registries.start(server, node)
    })
    await mod.play(PLAY_MS / 2)
  },

  autosave: ({ titles }, server) => titles.deleteBesideAutosaves(server),
  'first filter': ({ workshop }, server) => workshop.setFirstFilter(server),
  'deleted hopper': ({ stage, workshop }, server) =>
    workshop.deleteHopperOfStopped(server, stage.othersThan(server)[0]!),
  'ended rename': ({ stage, workshop }, server) =>
    workshop.renameAndEnd(server, stage.othersThan(server)[0]!),
}

async function restart(mod: Mod, server: Host): Promise<void> {
  mod.feeds.stopping(server)
  mod.sales.stopping(server)
  await mod.stage.stop(server)
  await returnLater(mod, server)
}

/** A voter first waits until its group can do without it. */
async function replaceDisk(
  stage: Stage,
  server: Host,
  image: DiskImage,
  takenUs: number | undefined,
): Promise<void> {
  const { cluster, options } = stage.run
  while (!options.nonVoters!.includes(server.number) && !cluster.mayLoseDisk(server.number))
    await stage.pass(250)
  server.replaceDisk(image)
  cluster.diskReplaced(server.number, takenUs)
}

/** Players go on without the server. It sometimes starts out of reach, where it cannot know that its copy is stale. */
async function returnLater(mod: Mod, server: Host, aloneShare = 0.3): Promise<void> {
  const { stage } = mod
  await mod.play(PLAY_MS, stage.othersThan(server))
  const heal = stage.random.chance(aloneShare) ? isolate(stage, server) : undefined
  await stage.start(server)
  await mod.play(heal ? 4 * PLAY_MS : PLAY_MS)
  heal?.()
}

/** Cuts a server off from the others and from the backend, and returns the function that ends this. */
function isolate(stage: Stage, server: Host): () => void {
  const { cluster, store } = stage.run
  const trouble = { kind: 'store-cut', server: server.number, backMs: 0, forMs: 0 } as const
  const setPaths = (change: 'cut' | 'heal') => {
    for (const other of stage.othersThan(server)) {
      cluster.network.conditions[change](server.number, other.number)
      cluster.network.conditions[change](other.number, server.number)
    }
  }
  setPaths('cut')
  store?.begin(trouble)
  stage.isolated = server
  return () => {
    setPaths('heal')
    store?.end(trouble)
    stage.isolated = undefined
  }
}
