import t from 'tap'
import type { MeshNode } from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'
import { withoutWithholding } from '../node/unprotected-peer.js'
import { DIAMOND, Login, SaveFile, STEVE, twoServers } from './player.js'

async function checkpoint(mesh: TestMesh, node: MeshNode): Promise<string> {
  const { durable, mark } = node.checkpoints.begin(STEVE)
  await mesh.passUntil(durable)
  node.checkpoints.commit(mark)
  return mark
}

/** Takes 10 diamonds provisionally during a split, so that the withdrawal is compensated once the mesh heals. */
async function overdraw({ game, hub, mesh }: Awaited<ReturnType<typeof twoServers>>): Promise<string> {
  hub.storage('vault').deposit(DIAMOND, 10)
  await mesh.pass(5_000)
  mesh.cut('hub', 'game')
  hub.storage('vault').tryWithdraw(DIAMOND, 10)
  return game.storage('vault').withdrawNow(DIAMOND, 10, { scope: STEVE, by: 'steve', mode: 'optimistic' }).id!
}

t.test('reconcile lists a compensation that was acknowledged after the save', async (t) => {
  await using world = await twoServers()
  const { game, mesh } = world
  const id = await overdraw(world)
  const mark = await checkpoint(mesh, game)
  mesh.heal()
  await mesh.pass(30_000)
  t.ok(game.withdrawals.acknowledge(id))
  await mesh.passUntil(game.flush())
  mesh.crash('game')
  const restarted = await mesh.start('game')
  const { operations, remaining } = await mesh.passUntil(
    restarted.checkpoints.reconcile({ scope: STEVE, mark }, 'undo'),
  )
  t.match(operations, [{ id, outcome: 'compensated' }])
  t.match(remaining, [{ by: 'steve', item: DIAMOND, deposited: 10n, withdrawn: 0n }])
})

t.test(
  'reconcile acknowledges the compensation of a withdrawal that the save does not contain',
  async (t) => {
    await using world = await twoServers()
    const { game, mesh } = world
    const mark = await checkpoint(mesh, game)
    const id = await overdraw(world)
    mesh.heal()
    await mesh.pass(30_000)
    for (const time of ['first', 'second']) {
      const { operations, remaining } = await mesh.passUntil(
        game.checkpoints.reconcile({ scope: STEVE, mark }, 'undo'),
      )
      t.same([operations.map(({ outcome }) => outcome), remaining], [['undone'], []], time)
    }
    t.notOk(game.withdrawals.acknowledge(id))
  },
)

t.test('the text of a large item is kept for as long as its withdrawal can be undone', async (t) => {
  await using mesh = new TestMesh()
  let node = await mesh.start('one')
  await mesh.passUntil(node.ready)
  const box = node.item(`shulker_box[custom_data={filler:"${'x'.repeat(2_000)}"}]`)
  node.storage('vault').deposit(box, 1)
  const mark = await checkpoint(mesh, node)
  t.ok(node.storage('vault').tryWithdraw(box, 1, { scope: STEVE }))
  await mesh.pass(5 * 60_000)
  mesh.crash('one')
  node = await mesh.start('one')
  await mesh.pass(5 * 60_000)
  const { operations } = await mesh.passUntil(node.checkpoints.reconcile({ scope: STEVE, mark }, 'undo'))
  t.same(
    [operations[0]?.outcome, node.storage('vault').quantity(box), node.item(box.key).text],
    ['undone', 1n, box.text],
  )
  t.ok(node.storage('vault').tryWithdraw(box, 1, { scope: STEVE }))
  await checkpoint(mesh, node)
  await mesh.pass(5 * 60_000)
  t.throws(() => node.item(box.key), { code: 'DEFINITION_MISSING' }, 'a commit lets it go')
})

t.test('an item that was renamed just before the crash is still undone', async (t) => {
  for (const peers of [0, 2]) {
    for (const delayMs of [0, 20, 200]) {
      await using mesh = new TestMesh()
      let node = await mesh.start('game')
      for (let number = 0; number < peers; number++) await mesh.start(`peer-${number}`)
      await mesh.pass(10_000)
      const mark = await checkpoint(mesh, node)
      node.storage('vault').deposit('old:gem', 10, { scope: STEVE })
      await mesh.passUntil(node.renames.create('old:gem', 'new:gem'))
      // A withdrawal moves this server's rights to the new name.
      node.storage('vault').tryWithdraw('new:gem', 11)
      await mesh.passUntil(node.flush())
      await mesh.pass(delayMs)
      mesh.crash('game', { losePower: true })
      node = await mesh.start('game')
      await mesh.passUntil(node.ready)
      const { operations } = await mesh.passUntil(node.checkpoints.reconcile({ scope: STEVE, mark }, 'undo'))
      t.same(
        [operations[0]?.outcome, node.storage('vault').quantity('new:gem')],
        ['undone', 0n],
        `${peers} peers, ${delayMs} ms`,
      )
    }
  }
})

t.test('a correction names the item as it is called now', async (t) => {
  await using world = await twoServers()
  const { game, hub, login, mesh } = world
  withoutWithholding(game)
  const { scope } = (await login(game)).session
  game.storage('vault').deposit('old:gem', 3, { scope })
  game.storage('vault').tryWithdraw('old:gem', 3)
  await mesh.passUntil(game.renames.create('old:gem', 'new:gem'))
  await mesh.pass(1_000)
  mesh.crash('game')
  await mesh.start('game')
  t.match((await login(hub)).corrections, [{ item: 'new:gem', amount: -3n }])
})

t.test('operations in a world that the server has dropped become corrections', async (t) => {
  await using world = await twoServers()
  const { game, hub, login, mesh } = world
  await mesh.passUntil(Promise.all([game.worlds.add('nether'), hub.worlds.add('nether')]))
  const steve = await login(game)
  game.storage('mine', { world: 'nether' }).deposit(DIAMOND, 10, { scope: steve.session.scope })
  await mesh.pass(3_000)
  await mesh.passUntil(game.worlds.drop('nether'))
  mesh.crash('game')
  await mesh.start('game')
  const after = await login(hub)
  t.match(after.corrections, [{ amount: -10n, storage: 'mine', world: 'nether' }])
  t.same([after.diamonds, hub.storage('mine', { world: 'nether' }).quantity(DIAMOND)], [54, 10n])
})

t.test('a server that has lost its journal corrects a save by its tallies', async (t) => {
  await using mesh = new TestMesh()
  const hub = await mesh.start('hub')
  const file = new SaveFile()
  const memoryOnly = { dataDir: undefined as never, durability: 'memory' as const }
  const steve = await mesh.passUntil(new Login(await mesh.start('game', memoryOnly), file).open())
  steve.deposit(10)
  await mesh.pass(5_000)
  mesh.crash('game')
  await mesh.pass(30_000)
  await mesh.start('game', memoryOnly)
  await mesh.passUntil(new Login(hub, file).open())
  t.equal(file.diamonds, 64 - 10)
})

t.test(
  'a world holds 1,000 changes a second for ten minutes, and all are undone after a crash',
  async (t) => {
    await using mesh = new TestMesh()
    let node = await mesh.start('game')
    const overworld = new Login(node, new SaveFile())
    const { scope } = await mesh.passUntil(node.saves.open({ world: 'overworld' }, overworld.callbacks))
    const vault = node.storage('vault')
    const sorted = Array.from({ length: 250 }, (_, kind) => ({ item: `test:kind_${kind}`, deposit: 1 }))
    for (let second = 0; second < 600; second++) {
      for (let hopper = 0; hopper < 250; hopper++)
        vault.deposit(DIAMOND, 1, { scope, by: `hopper:${hopper}` })
      for (let sorter = 0; sorter < 3; sorter++) vault.batch(sorted, { scope })
      await mesh.pass(1_000)
    }
    t.equal(
      [...vault.items()].reduce((sum, { quantity }) => sum + quantity, 0n),
      600_000n,
    )
    mesh.crash('game')
    node = await mesh.start('game')
    await mesh.passUntil(
      node.saves.open({ world: 'overworld' }, { ...overworld.callbacks, timeoutMs: 50_000 }),
    )
    t.same([[...node.storage('vault').items()], overworld.corrections], [[], []])
  },
)
