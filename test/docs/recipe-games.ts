/** The recipes of the manual as games for `testGame`. Their moves are the functions in docs/examples, which the manual prints. */

import assert from 'node:assert/strict'
import { SiloMeshError, type StoredSave, WorldPosition } from 'silo-mesh'
import type { ItemCounts, LoadedChunk } from 'silo-mesh/server'
import {
  type GameCounts,
  type GameOutcome,
  type GameTest,
  type GameTestReport,
  testGame,
} from 'silo-mesh/testing'
import { allSaves, confiscate, deletePlayer, mergeInto, wipe } from '../../docs/examples/accounts.js'
import * as deals from '../../docs/examples/deals.js'
import * as existing from '../../docs/examples/existing-game.js'
import { attachHopper, breakHopper, buildHopper, type Hopper, loadChunk } from '../../docs/examples/hopper.js'
import * as market from '../../docs/examples/market.js'
import { limitedChest, moveIn } from '../../docs/examples/network-rules.js'
import { breakStorageBlock, spillAgain } from '../../docs/examples/storage-block.js'
import { buyDiamond, onClick, visitVault } from '../../docs/examples/storages.js'
import { linkedSaves, memoryTable } from '../../src/save-stores/memory-saves.js'
import { nonEmpty } from '../non-empty.js'

export type Seeds = Pick<GameTest, 'onProgress' | 'seed' | 'seeds' | 'shrinkRuns'>
type Game = (seeds: Seeds) => Promise<GameTestReport>

const [EMERALD, DIAMOND, SWORD] = ['minecraft:emerald', 'minecraft:diamond', 'minecraft:sword']
const [MONEY, SPACE] = ['shop:coins', 'game:space']
const SWORD_CENTS = 1_250
const GOODS = ['game:coin', 'game:sword']

function gameWith(bag: ItemCounts) {
  return {
    itemScales: { [MONEY]: 2 },
    player: { create: () => ({ bag }), inventory: (hero: { bag: ItemCounts }) => hero.bag },
    chunk: {
      create: (): Record<string, ItemCounts> => ({ chest: {}, ground: {} }),
      inventories: (containers: Record<string, ItemCounts>) => containers,
    },
  } as const
}

const sumOf = (counts: GameCounts = {}) => Object.values(counts).reduce((sum, count) => sum + count, 0)

/** What a player's save and the storages that are named after the player have of an item. */
function ownedBy(
  { players, storages }: Pick<GameOutcome<unknown>, 'players' | 'storages'>,
  id: string,
  item: string,
): number {
  const own = Object.entries(storages).flatMap(([storage, items]) =>
    storage.endsWith(`:${id}`) ? [items] : [],
  )
  return [players[id]?.items, players[id]?.debts, ...own].reduce(
    (sum, counts) => sum + (counts?.[item] ?? 0),
    0,
  )
}

async function worldOf({ server, serverId, sleep }: Omit<deals.World, 'chunks'> & { serverId: string }) {
  const world: deals.World = { server, sleep, chunks: new Map() }
  await deals.keepLoaded(world, `${serverId}/0,0`, new AbortController().signal)
  return world
}

const storages: Game = (seeds) =>
  testGame({
    ...seeds,
    game: gameWith({ [EMERALD]: 1_000 }),
    stock: { shop: { [DIAMOND]: 30 }, 'free:small': { [SPACE]: 5 } },
    actions: {
      vault: ({ me, name }) => visitVault(me.session, `vault:${name}`),
      click: ({ me, pick }) =>
        onClick(me.session, pick(['inventory', 'chest'] as const), pick([EMERALD, DIAMOND])),
      buy: ({ me }) => buyDiamond(me.session),
      limited: ({ int, me, pick }) =>
        limitedChest(me.session, 'small')[pick(['put', 'take'] as const)](
          pick([EMERALD, DIAMOND]),
          int(1, 2),
        ),
    },
    check({ storages }) {
      assert.equal(sumOf(storages.till), 5 * (30 - sumOf(storages.shop)), 'each diamond is paid for')
      assert.equal(
        sumOf(storages.small),
        sumOf(storages['used:small']),
        'each item in the chest uses its space',
      )
      assert.equal(sumOf(storages.small) + sumOf(storages['free:small']), 5, 'the chest keeps its limit')
    },
  })

const trading: Game = (seeds) =>
  testGame({
    ...seeds,
    game: gameWith({ [MONEY]: 20 * SWORD_CENTS, [SWORD]: 10 }),
    stock: { shop: { [SWORD]: 20 } },
    actions: {
      async onAccount({ me, name }) {
        market.payIn(me.session, name, '8.00')
        await market.buyOnAccount(me.session, name)
      },
      offer: ({ me, name }) => market.offer(me.session, name, SWORD),
      buyAtStall: ({ me, pick, players }) => market.buyAtStall(me.session, pick(players), SWORD, '12.50'),
      list: ({ me, name }) => market.listLot(me.session, name, SWORD, SWORD_CENTS),
      buyLot: ({ me, pick, server }) => market.buyLot(me.session, pick(market.lotsForSale(server.node))),
      collect: ({ me, name, pick }) =>
        market.collect(me.session, `${pick(['mailbox', 'stall', `auction:${SWORD_CENTS}`])}:${name}`),
    },
    check(end) {
      for (const id of nonEmpty(Object.keys(end.players)))
        assert.equal(
          ownedBy(end, id, MONEY) / SWORD_CENTS + ownedBy(end, id, SWORD),
          30,
          `${id} has traded fairly`,
        )
      const listed = market.lotsForSale(end.server.node).map(({ id }) => id)
      const filled = Object.keys(end.storages).filter((id) => id.startsWith('auction:'))
      assert.deepEqual(listed.sort(), filled.sort(), 'exactly the lots with goods are for sale')
    },
  })

/** It ends with an export of all saves, and a wipe. */
const dealing: Game = (seeds) =>
  testGame({
    ...seeds,
    game: gameWith({ 'game:coin': 200, 'game:sword': 10 }),
    stock: { museum: { 'game:sword': 1 } },
    boot: (host) => worldOf(host),
    actions: {
      sell: ({ int, me, other, server }) => deals.sellSword(server, me, other, int(-20, 50)),
      chest: ({ app, int, me, pick, server }) =>
        deals.putIntoChest(server, me, pick(app.chunks.values()), pick(GOODS), int(-20, 20)),
      ground: ({ app, me, pick, server }) =>
        pick([deals.drop, deals.pickUp])(server, me, pick(app.chunks.values()), pick(GOODS)),
      click: ({ me, pick }) => onClick(me.session, pick(['inventory', 'chest'] as const), pick(GOODS)),
    },
    async check({ chunks, players, recount, server }) {
      const saves = Object.entries({ ...players, ...chunks })
      const exported = new Map<string, unknown>()
      for await (const { id, state } of allSaves(server)) exported.set(id, state)
      assert.deepEqual(exported, new Map(saves.map(([id, { state }]) => [id, state])))
      await wipe(server)
      assert.deepEqual(await recount(), {
        players: {},
        chunks: {},
        storages: { museum: { 'game:sword': 1 } },
      })
    },
  })

const hoppers: Game = (seeds) =>
  testGame({
    ...seeds,
    game: gameWith({ 'game:coin': 500 }),
    boot: async (host) => ({
      ...(await worldOf(host)),
      hopper: undefined as Hopper | undefined,
      isBuilding: false,
    }),
    actions: {
      async hopper({ app, int, me, pick, server, serverId: world }) {
        const [chunk, { hopper }, { node }] = [pick(app.chunks.values()), app, server]
        if (app.isBuilding) return
        if (hopper?.chunk === chunk && chunk.state[hopper.name]) {
          if (int(1, 10) === 1) return breakHopper(server, me, hopper)
          const fill = () => deals.move(me.state.bag, chunk.state[hopper.name]!, 'game:coin', int(1, 20))
          return server.together([me.session, chunk.session], fill)
        }
        const at = (y: number) => ({ world, position: { x: 0, y, z: 0 } })
        app.isBuilding = true
        try {
          const anchor =
            (await node.anchors.at(new WorldPosition(world, at(64).position))) ??
            (await node.anchors.create({ storage: 'guild', ...at(64) }))
          await buildHopper(node, anchor.id, at(65))
          app.hopper = await attachHopper(chunk, at(65))
        } finally {
          app.isBuilding = false
        }
      },
      // Only hoppers fill the chest, so this action is idle unless they run.
      take: ({ me }) => onClick(me.session, 'chest', 'game:coin'),
    },
  })

/** Two barrels of each server belong to its world, and have the names of shared ones. */
const BARRELS = ['s1', 's2'].flatMap((server) =>
  [0, 1, 2, 3, 4, 5].map((x) => ({ server, x, id: `barrel:${server}:${x % 4}`, ownWorld: x >= 4 })),
)
type Barrel = (typeof BARRELS)[number]
const placeOf = ({ server, x }: Barrel) => new WorldPosition(server, { x, y: 0, z: 0 })

/** Each server has barrels in its chunk, which the players of all servers use for as long as their anchors exist. */
const barrels: Game = (seeds) =>
  testGame({
    ...seeds,
    game: gameWith({ [DIAMOND]: 100 }),
    stock: Object.fromEntries(BARRELS.map(({ id }) => [id, { [DIAMOND]: 500 }])),
    settleMs: 20_000,
    shared: () => ({ built: new Set<Barrel>(), broken: new Set<Barrel>() }),
    async boot({ server, serverId, shared: { built }, sleep }) {
      await server.node.worlds.add(serverId)
      for (const barrel of BARRELS.filter((each) => each.server === serverId && !built.has(each))) {
        const { id, ownWorld, x } = barrel
        await server.node.anchors.create({
          storage: id,
          ownWorld,
          world: serverId,
          position: { x, y: 0, z: 0 },
        })
        built.add(barrel)
      }
      const world: { chunk?: LoadedChunk<Record<string, ItemCounts>> | undefined } = {}
      const keepSpilling = async () => {
        for (; ; await sleep(1_000))
          try {
            const onEnded = () => Object.assign(world, { chunk: undefined })
            world.chunk ??= await loadChunk(server, `${serverId}/0,0`, { onEnded }, sleep)
            await spillAgain(server.node, world.chunk)
          } catch (error) {
            if (!(error instanceof SiloMeshError)) throw error
          }
      }
      void keepSpilling()
      return world
    },
    actions: {
      use({ int, me, pick, server, serverId }) {
        const barrel = pick(BARRELS.filter((each) => !each.ownWorld || each.server === serverId))
        if (!server.node.anchors.at(placeOf(barrel))) return
        return me.session
          .storage(barrel.id, { world: barrel.ownWorld ? serverId : undefined })
          [pick(['insert', 'take'] as const)](DIAMOND, int(1, 9))
      },
      break({ app: { chunk }, int, pick, server, serverId, shared }) {
        if (!chunk || int(1, 4) > 1) return
        const barrel = pick(BARRELS.filter((each) => each.server === serverId))
        const anchor = server.node.anchors.at(placeOf(barrel))
        shared.broken.add(barrel)
        return anchor && breakStorageBlock(server.node, chunk, anchor)
      },
      pickUp({ app: { chunk }, int, me, pick, server }) {
        const pile = pick(Object.values(chunk?.state ?? {}))
        server.together([me.session, chunk!.session], () =>
          deals.move(pile, me.state.bag, DIAMOND, int(1, 20)),
        )
      },
    },
    async check({ recount, server, shared }) {
      // The count has reconciled the saves of absent players after the game's end, which may have undone takes. The next load fetches those.
      await server.node.worlds.add('s2')
      for (const world of ['s1', 's2'])
        await spillAgain(
          server.node,
          (await server.loadChunk(`${world}/0,0`)) as LoadedChunk<Record<string, ItemCounts>>,
        )
      const { storages } = await recount()
      const gone = BARRELS.filter((barrel) => !server.node.anchors.at(placeOf(barrel)))
      assert.ok(
        gone.every((barrel) => shared.broken.has(barrel)),
        'only broken barrels are gone',
      )
      const standing = BARRELS.filter((barrel) => !gone.includes(barrel)).map(
        ({ id, ownWorld, server: world }) => (ownWorld ? `${world}/${id}` : id),
      )
      const stranded = Object.keys(storages).filter((id) => !standing.includes(id))
      assert.deepEqual(stranded, [], 'no broken barrel keeps items')
    },
  })

/** An admin acts on players who have just left. It ends with a merger that nothing disturbs. */
const accounts: Game = (seeds) =>
  testGame({
    ...seeds,
    game: gameWith({ [EMERALD]: 500, [SWORD]: 20 }),
    actions: {
      async play({ int, kick, me, name, pick, players, server, sleep }) {
        market.listLot(me.session, name, SWORD, int(1, 3))
        await market.collect(me.session, pick(['evidence', `mailbox:${name}`]))
        await visitVault(me.session, `vault:${name}`)
        if (int(1, 4) > 1) return
        kick()
        await sleep(int(0, 100))
        const heir = pick(players.filter((each) => each !== name))
        await (int(0, 1) ? confiscate(server, name, EMERALD) : mergeInto(server, name, heir))
      },
    },
    async check(end) {
      const [former] = Object.keys(end.players)
      if (former === undefined) return
      await assert.rejects(mergeInto(end.server, 'mistyped', 'heir'), /has no save/)
      assert.ok(await mergeInto(end.server, former, 'heir'))
      const after = await end.recount()
      for (const item of [EMERALD, SWORD])
        assert.equal(
          ownedBy(after, 'heir', item),
          ownedBy(end, former, item) - (end.players[former]!.debts[item] ?? 0),
        )
    },
  })

/** Each server has a file for each of these players, which takes a moment to write. */
const OLD_PLAYERS = Array.from({ length: 40 }, (_, index) => `old${index}`)

const oldFiles = () =>
  new Map<string, StoredSave<unknown>>(
    ['s1', 's2'].flatMap((server) =>
      OLD_PLAYERS.map((id) => [`${id}@${server}`, { state: { [EMERALD]: 7 }, mark: null }] as const),
    ),
  )

const movingIn: Game = (seeds) =>
  testGame({
    ...seeds,
    game: gameWith({}),
    settleMs: 30_000,
    shared: () => ({ files: oldFiles(), moved: memoryTable() }),
    // The debts of an old file are left out, because nobody would ever settle them.
    itemsIn: ({ files, moved }) => ({
      [EMERALD]: [...files].reduce((sum, [id, file]) => {
        const save = moved.saves.get(id)
        return sum + sumOf(save ? JSON.parse(save.json).state : (file.state as ItemCounts))
      }, 0),
    }),
    async boot({ server, serverId, shared: { files, moved }, sleep }) {
      const store = linkedSaves(moved, (statement) => sleep(20).then(statement), {})
      const moveInNow = (id: string) =>
        moveIn(server.node, store, id, {
          read: () => files.get(`${id}@${serverId}`),
          write: (save) => sleep(40).then(() => files.set(`${id}@${serverId}`, save)),
        })
      const insist = (id: string): Promise<void> =>
        moveInNow(id).catch(() => sleep(1_000).then(() => insist(id)))
      // Those whose files were open at a crash come back.
      for (const { scope } of server.node.saves.unreconciled())
        if ('player' in scope && scope.player.includes('@')) void insist(scope.player.split('@')[0]!)
      return { insist }
    },
    actions: {
      async arrive({ app, me, pick }) {
        const id = pick(OLD_PLAYERS)
        await Promise.all([app.insist(id), market.collect(me.session, `mailbox:${id}`)])
      },
    },
  })

const OLD_ACCOUNTS = [...existing.oldAccounts]

/** It ends with the deletion of a player who had an old account. */
const existingGame: Game = (seeds) =>
  testGame({
    ...seeds,
    game: { player: existing.player },
    settleMs: 4_000,
    shared() {
      for (const [key, account] of OLD_ACCOUNTS) existing.oldAccounts.set(key, account)
    },
    async boot({ server, serverId, sleep }): Promise<existing.World> {
      if (serverId === 's1') await existing.importGuild(server, 'guild/wolves')
      return { server, sleep, characters: new Set() }
    },
    async logIn({ app, kick, name, pick, signal }) {
      const typed = pick([name, name.toUpperCase(), `${name} `])
      const user = await existing.logIn(app, typed, { closed: signal, kick, sendSlots() {} })
      assert.deepEqual(user.state.offer, [])
      return { ...user, key: await existing.accountKeyOf(name) }
    },
    actions: {
      mail: ({ int, me }) =>
        int(0, 1)
          ? existing.sendMail(me, String(int(1, 4)), existing.COIN, int(1, 9))
          : existing.collectMail(me, me.key),
      bank({ int, me, pick }) {
        if (int(1, 4) === 1) existing.importBank(me, me.key)
        const { deposit, withdraw } = existing.openBank(me, `bank:${pick([me.key, 'guild/wolves'])}`)
        return pick([deposit, withdraw])(pick([existing.COIN, existing.SWORD, existing.BOOTS]), int(1, 60))
      },
      trade(turn) {
        const { int, me, server } = turn
        return int(0, 1)
          ? me.state.offer.push(...me.state.bag.splice(0, 1))
          : existing.trade(server, me, turn.other)
      },
      kill({ app, me, pick, server }) {
        const { session, state } = pick([...app.characters].filter((each) => each.state !== me.state))
        assert.ok(!session.signal.aborted, 'a character in the world is still being saved')
        server.together([me.session, session], () =>
          me.state.receive([...state.worn.splice(0), ...state.bag.splice(0, 1)]),
        )
      },
    },
    async check({ recount, server }) {
      await deletePlayer(server, '1', () => existing.oldAccounts.delete('1'))
      await server.logIn('1')
      const after = await recount()
      assert.deepEqual(
        [ownedBy(after, '1', 'game:10'), ownedBy(after, '1', 'game:70')],
        [25, 0],
        'only the starter kit',
      )
    },
  })

export const RECIPE_GAMES: Readonly<Record<string, Game>> = {
  storages,
  market: trading,
  deals: dealing,
  hoppers,
  barrels,
  accounts,
  'moving-in': movingIn,
  'existing-game': existingGame,
}
