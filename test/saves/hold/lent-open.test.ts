import t from 'tap'
import {
  type CheckpointScope,
  type MeshNode,
  memorySaves,
  plainInventory,
  type SaveStores,
  type SessionOptions,
} from '../../../src/index.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { TestMesh } from '../../../src/testing.js'
import { type Items, warningsOf } from '../carrier.js'
import { SAVED_BY_HAND } from '../player.js'

const GEM = 'minecraft:gem'
const CHUNK = { world: 'overworld/0,0' }
const ANN = { player: 'ann' }

type Options = Partial<SessionOptions<Items>>

/** The servers `hub` and `game`. A call of a store takes 20 ms, as on a busy database. */
async function network() {
  const mesh = new TestMesh()
  const { logger, warnings } = warningsOf()
  const start = async (name: string) => {
    const node = await mesh.start(name, { logger, ledger: {} })
    await mesh.passUntil(node.ready)
    await mesh.pass(3_000)
    return node
  }
  const servers = { hub: await start('hub'), game: await start('game') }
  const [players, chunks] = [memorySaves({ keepEarlier: {} }), memorySaves()]
  const delay = (ms: number) =>
    new Promise<void>((resolve) => adminAccess(servers.hub).environment.scheduler.after(ms, resolve))
  const open = (
    node: MeshNode,
    stores: SaveStores,
    scope: CheckpointScope,
    items: Items,
    options: Options = {},
  ) => {
    const slot = stores.of('player' in scope ? scope.player : scope.world)
    return node.saves.open<Items>(scope, {
      ...slot,
      ...SAVED_BY_HAND,
      ...plainInventory(items),
      read: (context) => delay(20).then(() => slot.read<Items>(context)),
      write: (save, { moment: _, ...context }) => delay(20).then(() => slot.write(save, context)),
      ...options,
    })
  }
  /** The stored save has 64 gems, of which the vault has got 30 since. */
  const crashWith = async (stores: SaveStores, scope: CheckpointScope) => {
    const session = await mesh.passUntil(open(servers.game, stores, scope, { [GEM]: 64 }))
    session.storage('vault').insert(GEM, 30)
    await mesh.pass(1_000)
    mesh.crash('game')
    servers.game = await start('game')
  }
  const { meshHold } = adminAccess(servers.hub)
  const reconcile = async () => {
    for await (const _ of meshHold.reconcile());
  }
  const gaps = async () => {
    const id = await mesh.passUntil(meshHold.begin(10_000))
    return (await mesh.passUntil(meshHold.release(id))).gaps
  }
  const gemsWith = async (items: Items) => {
    await mesh.pass(1_000)
    return (items[GEM] ?? 0) + Number(servers.hub.storage('vault').quantity(GEM))
  }
  const parts = {
    mesh,
    servers,
    players,
    chunks,
    warnings,
    delay,
    open,
    crashWith,
    reconcile,
    gaps,
    gemsWith,
  }
  return { ...parts, [Symbol.asyncDispose]: () => mesh.stop() }
}

const PASSED_ON: Record<string, (options: { ifOffline: true; signal: AbortSignal }) => Options> = {
  'all options': (options) => options,
  'only ifOffline': ({ ifOffline }) => ({ ifOffline }),
  'only the signal': ({ signal }) => ({ signal }),
  'no option': () => ({}),
}

for (const [what, passOn] of Object.entries(PASSED_ON))
  t.test(`a lent open that passes on ${what} creates no save in the wrong store`, async (t) => {
    await using world = await network()
    const { chunks, mesh, players, servers } = world
    await world.crashWith(chunks, CHUNK)
    adminAccess(servers.game).lendSaves(async (scope, options) => {
      if (what !== 'no option') await world.delay(5)
      return world.open(servers.game, players, scope, {}, passOn(options))
    })
    await mesh.passUntil(world.reconcile())
    t.equal(await players.of(CHUNK.world).read(), undefined)
    t.match(await world.gaps(), [
      { kind: 'unreconciled', detail: /world:overworld\/0,0.*finds no such saves/ },
    ])
    const slots: Items = {}
    await mesh.passUntil(world.open(servers.game, chunks, CHUNK, slots))
    t.same([slots, await world.gemsWith(slots), await world.gaps()], [{ [GEM]: 64 }, 64, []])
  })

t.test('a lent open that cannot be told from a login is warned of', async (t) => {
  await using world = await network()
  await world.crashWith(world.players, ANN)
  const { game } = world.servers
  adminAccess(game).lendSaves((scope) =>
    world.delay(5).then(() => world.open(game, world.players, scope, {})),
  )
  await world.mesh.passUntil(world.reconcile())
  t.match(world.warnings.join('\n'), /opened player:ann like a login/)
})

t.test("a missing save without moves is not named, and a game's own ifOffline creates it", async (t) => {
  await using world = await network()
  const { chunks, mesh, players, servers } = world
  await mesh.passUntil(world.open(servers.game, chunks, CHUNK, {}))
  mesh.crash('game')
  const game = await mesh.start('game')
  await mesh.pass(3_000)
  adminAccess(game).lendSaves((scope, options) => world.open(game, players, scope, {}, options))
  await mesh.passUntil(world.reconcile())
  t.same([await world.gaps(), await players.of(CHUNK.world).read()], [[], undefined])
  await mesh.passUntil(world.open(game, players, ANN, {}, { ifOffline: true }))
  t.ok(await players.of('ann').read())
})

t.test('a backup does not open a save that is closing', async (t) => {
  await using world = await network()
  const { mesh, players, servers } = world
  const write = () => world.delay(500)
  const session = await mesh.passUntil(world.open(servers.game, players, ANN, {}, { write }))
  const opened: CheckpointScope[] = []
  adminAccess(servers.game).lendSaves(async (scope) => ({ close: async () => void opened.push(scope) }))
  await mesh.passUntil(Promise.all([session.close(), world.reconcile()]))
  t.same(opened, [])
})

for (const server of ['hub', 'game'] as const)
  for (const isCrashed of [true, false])
    t.test(
      `a login on ${server} succeeds at any moment of a lent open of a ${isCrashed ? 'crashed' : 'closed'} save`,
      async (t) => {
        await using world = await network()
        const { mesh, players, servers } = world
        const outcomes = new Set<string>()
        for (let leadMs = -140; leadMs <= 200; leadMs += 17) {
          const scope = { player: `lead ${leadMs}` }
          if (isCrashed) await world.crashWith(players, scope)
          else
            await mesh.passUntil(
              world.open(servers.game, players, scope, { [GEM]: 64 }).then((session) => session.close()),
            )
          const { game } = servers
          const lend = () =>
            game.saves.lent.call((_, options) => world.open(game, players, scope, {}, options), scope)
          const lent = world
            .delay(Math.max(0, -leadMs))
            .then(async () => (await lend()).close())
            .then(
              () => 'done',
              (error) => error.code,
            )
          const items: Items = {}
          let applied = 0
          const apply = async (saved: Items | undefined) => {
            applied += 1
            Object.assign(items, saved)
            await world.delay(50)
          }
          const login = world
            .delay(Math.max(0, leadMs))
            .then(() => world.open(servers[server], players, scope, items, { apply }))
          const [outcome, session] = await mesh.passUntil(Promise.all([lent, login]))
          outcomes.add(outcome)
          await mesh.passUntil(session.close())
          t.same([applied, await world.gemsWith(items)], [1, 64], `with a lead of ${leadMs} ms`)
        }
        t.same([...outcomes].sort(), ['SAVE_IN_USE', 'done'])
      },
    )

for (const server of ['hub', 'game'] as const)
  t.test(`a lent open whose apply hangs does not hold up a login on ${server}`, async (t) => {
    await using world = await network()
    const { mesh, players, servers } = world
    await world.crashWith(players, ANN)
    const apply = () => world.delay(25_000)
    adminAccess(servers.game).lendSaves((scope, options) =>
      world.open(servers.game, players, scope, {}, { ...options, apply }),
    )
    const reconciling = world.reconcile()
    await mesh.pass(2_000)
    const items: Items = {}
    const session = await mesh.passUntil(world.open(servers[server], players, ANN, items))
    await mesh.passUntil(reconciling, { timeoutMs: 60_000 })
    session.storage('vault').insert(GEM, 4)
    await mesh.passUntil(session.close())
    t.same([items, await world.gemsWith(items)], [{ [GEM]: 60 }, 64])
  })

t.test("a login outwaits a lent session's write that takes longer than its own timeout", async (t) => {
  await using world = await network()
  const { mesh, players, servers } = world
  await world.crashWith(players, ANN)
  const slot = players.of('ann')
  const write: Options['write'] = (save, { replaces }) =>
    world.delay(save.mark.includes(':closed:') ? 12_000 : 0).then(() => slot.write(save, { replaces }))
  adminAccess(servers.game).lendSaves((scope, options) =>
    world.open(servers.game, players, scope, {}, { ...options, write }),
  )
  const reconciling = world.reconcile()
  await mesh.pass(1_000)
  const items: Items = {}
  await mesh.passUntil(Promise.all([world.open(servers.game, players, ANN, items), reconciling]))
  t.equal(await world.gemsWith(items), 64)
})
