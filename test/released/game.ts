import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { ItemCounts } from '../../src/index.js'
import type { GameOptions, GameServer } from '../../src/server.js'
import { until } from '../until.js'
import type { Place } from './places.js'
import type { Build } from './releases.js'
import { anchorAt, LOOPBACK, PATIENT, Servers } from './servers.js'

const DIAMOND = 'minecraft:diamond'
const ORE = 'minecraft:iron_ore'
const SWORD = 'minecraft:sword'
const PLAYER = 'stéve'
const CHUNK = 'overworld/0,0'
const REASON = 'before a death'

type Hero = { level: number; bag: ItemCounts }
type Machines = Record<'hopper' | 'chest', ItemCounts>
type Game = GameServer<Hero, Machines>

const GAME = {
  player: {
    create: (): Hero => ({ level: 1, bag: { [DIAMOND]: 64, [SWORD]: 1 } }),
    inventory: (hero: Hero) => hero.bag,
    session: PATIENT,
  },
  chunk: {
    create: (): Machines => ({ hopper: {}, chest: {} }),
    inventories: (machines: Machines) => machines,
    session: PATIENT,
  },
} satisfies GameOptions<Hero, Machines>
const HUB = { ...GAME, found: true, listen: LOOPBACK }

async function hopperLines({ node }: Game) {
  return (await node.ledger.search({ by: 'hopper', ...PATIENT })).entries
}

/** A player banks diamonds and loses a sword, and a hopper makes three moves, which the ledger stores as one sum. */
async function play(game: Game) {
  const { session, state: hero } = await game.logIn(PLAYER)
  hero.level = 2
  session.storage('vault').insert(DIAMOND, 10)
  session.keepCopy(REASON)
  delete hero.bag[SWORD]
  await session.close()
  const copy = await until(async () =>
    (await game.players.earlier(PLAYER)).find(({ keptFor }) => keptFor === REASON),
  )

  const place = { world: 'overworld', position: { x: 0, y: 65, z: 0 } }
  const { id: anchor } = await anchorAt(game.node, 'vault', 0)
  await game.node.containerTransfers.create({ ...place, anchor, direction: 'input', rate: 64 }, PATIENT)
  const chunk = await game.loadChunk(CHUNK)
  const hopper = await chunk.attach('hopper', place)
  for (const amount of [1, 2, 4]) {
    chunk.state.hopper[ORE] = amount
    hopper.wake()
    await until(() => !chunk.state.hopper[ORE])
  }
  chunk.state.chest[ORE] = 9
  await chunk.session.close()
  await until(async () => (await hopperLines(game)).length, { is: 3 })
  return { copy, lines: await hopperLines(game) }
}

/** Expects the saves, the earlier save and the vault that `play` has left. */
async function checkPlayed(t: Test, game: Game, { copy }: Awaited<ReturnType<typeof play>>): Promise<void> {
  t.has(
    (await game.players.earlier(PLAYER)).find(({ id }) => id === copy.id),
    copy,
    'the earlier save has its reason',
  )
  const [player, chunk] = [await game.logIn(PLAYER), await game.loadChunk(CHUNK)]
  t.same(player.state, { level: 2, bag: { [DIAMOND]: 54 } })
  t.same(chunk.state, { hopper: {}, chest: { [ORE]: 9 } })
  t.strictSame(
    [DIAMOND, ORE].map((item) => game.node.storage('vault').quantity(item)),
    [10n, 7n],
  )
  await Promise.all([player.session.close(), chunk.session.close()])
}

/** A game of `startServer` is upgraded, and keeps its saves, the identities of its stores, and its history. */
export async function checkGame(t: Test, place: Place, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = await place.create(t, servers.directory)
  const identities = async (build: Build) => {
    const listing = await servers.command(build, 'saves', 'stores', '--json', '-d', 'hub')
    const { stores }: { stores: { identity?: string }[] } = JSON.parse(listing)
    return stores.flatMap(({ identity }) => identity ?? []).sort()
  }
  const played = await play(await servers.startGame(release, 'hub', { ...HUB, saves }))
  const known = await identities(release)
  t.equal(new Set(known).size, 2, 'the players and the chunks have an identity each')
  await servers.stop()

  // The refusals come before any login of today's, so they rest on what the release has recorded.
  const astray = await servers.startGame(today, 'hub', { ...HUB, saves: join(servers.directory, 'mistyped') })
  await t.rejects(astray.logIn(PLAYER), { code: 'SAVE_STORE_FOREIGN' }, 'the mesh knows its store')
  const stranger = await servers.startGame(today, 'stranger', { ...HUB, saves, clusterId: 'another' })
  await t.rejects(stranger.logIn('ann'), { code: 'SAVE_STORE_FOREIGN' }, 'the store knows its mesh')
  await servers.stop()

  const hub = await servers.startGame(today, 'hub', { ...HUB, saves })
  await checkPlayed(t, hub, played)
  t.strictSame(await identities(today), known)
  const lines = await hopperLines(hub)
  t.match(lines, [{ amount: 1n }, { amount: 2n }, { amount: 4n }])
  t.has(lines, played.lines, 'the sum gives the lines that the release has read from it')
  const request = { to: played.copy.id, saves: hub.saves, ...PATIENT }
  await t.rejects(hub.node.players.restore(PLAYER, request), /deals of a session on server hub have no lines/)
  await hub.node.players.restore(PLAYER, { ...request, acceptDoubling: true })
  t.same((await hub.logIn(PLAYER)).state.bag, { [DIAMOND]: 54, [SWORD]: 1 })
  await servers.stop()
}

/** The release backs up a game whose chunks are in a folder of their own, and today's command restores both places. */
export async function checkBackupOfStores(
  t: Test,
  place: Place,
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const createPlaces = async (name: string) => {
    const [saves, chunks] = [await place.create(t, servers.directory), join(servers.directory, name)]
    const start = (build: Build) =>
      servers.startGame(build, 'hub', {
        ...HUB,
        saves,
        chunk: { ...GAME.chunk, store: build.library.folderSaves(chunks) },
      })
    return { start, flags: ['--saves', saves, '--saves', chunks, '-d', 'hub'] }
  }
  const former = await createPlaces('chunks')
  const old = await former.start(release)
  const played = await play(old)
  const { session } = await old.logIn(PLAYER)
  t.match(await servers.command(release, 'backup', 'create', 'backup', ...former.flags), /^consistent/m)
  session.storage('vault').insert(DIAMOND, 20)
  await servers.stop()
  rmSync(join(servers.directory, 'hub'), { recursive: true })

  const restored = await createPlaces('restored-chunks')
  await servers.command(today, 'backup', 'verify', 'backup')
  await servers.command(today, 'backup', 'restore', 'backup', '--whole-mesh', '--yes', ...restored.flags)
  const astray = await former.start(today)
  await t.rejects(astray.logIn(PLAYER), { code: 'SAVE_STORE_REPLACED' })
  await t.rejects(astray.loadChunk(CHUNK), { code: 'SAVE_STORE_REPLACED' })
  await servers.stop()
  await checkPlayed(t, await restored.start(today), played)
  await servers.stop()
}

/** During an upgrade, each login ends the player's session on a server of the other version, and finds its last move. */
export async function checkMixedGame(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = join(servers.directory, 'saves')
  const old = await servers.startGame(release, 'hub', { ...HUB, saves })
  const current = await servers.startGame(today, 'mine', { ...GAME, saves, peers: [old.node.address] })
  for (const [visits, game] of [old, current, old, current].entries()) {
    const { session, state } = await game.logIn(PLAYER)
    t.equal(state.bag[DIAMOND], 64 - visits)
    session.storage('vault').insert(DIAMOND, 1)
  }
  for (const { node } of [old, current])
    await until(() => node.storage('vault').quantity(DIAMOND), { is: 4n })
}
