import t, { type Test } from 'tap'
import { linesAfterMark } from '../../../src/desk/lines-after-mark.js'
import { type MeshNode, memorySaves, PLAYER_OPTIONS, plainInventory } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { parseSaveMark } from '../../../src/saves/core/save-mark.js'
import { TestMesh } from '../../../src/testing.js'

const DIAMOND = 'minecraft:diamond'
const LIMIT = { timeoutMs: 5_000 }

async function playersWithBags(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const start = (name: string) => mesh.start(name, { ledger: {} })
  const [a, b, c] = [await start('a'), await start('b'), await start('c')]
  await mesh.pass(10_000)
  const saves = memorySaves()
  const logIn = (node: MeshNode, player: string) => {
    const counts = { [DIAMOND]: 1_000 }
    const inventory = new Map([['backpack', plainInventory(counts).inventory]])
    const game = { inventory, snapshot: () => counts, apply: () => {} }
    return mesh.passUntil(node.saves.open({ player }, { ...saves.of(player), ...PLAYER_OPTIONS, ...game }))
  }
  return { mesh, a, b, c, saves, logIn }
}

t.test('sums and rollbacks find a player whose lines name a bag', async (t) => {
  const { mesh, a, b, logIn } = await playersWithBags(t)
  for (const [player, amount] of Object.entries({ steve: 640, alex: 5 })) {
    const session = await logIn(b, player)
    session.storage('guild', { by: 'backpack' }).insert(DIAMOND, amount)
    await mesh.passUntil(session.close())
  }
  const online = await logIn(b, 'alex')
  online.storage('guild', { by: 'backpack' }).insert(DIAMOND, 1)
  await mesh.pass(200)
  const sums = async (group: 'by' | 'player') =>
    (await mesh.passUntil(a.ledger.sums({ groupBy: [group] }))).sums.map(({ by, net }) => `${by} ${net}`)
  t.same(await sums('by'), ['backpack 646'])
  t.same(await sums('player'), ['player:steve 640', 'player:alex 6'])

  const draft = (request: object) =>
    mesh.passUntil(new Rollbacks(a).draft({ loose: true, ...request }, LIMIT))
  const planned = await draft({ by: 'steve' })
  t.same(planned.actors, ['player:steve'])
  t.same(planned.skipped, [], "another player's unsaved move from a bag of the same name holds nothing up")
  await mesh.passUntil(planned.run(LIMIT))
  t.equal(a.storage('guild').quantity(DIAMOND), 6n)
  await mesh.passUntil(online.close())
  t.match((await draft({ by: 'backpack' })).plans, [{ rows: [{ change: -6n }] }], 'no line is reversed twice')
})

t.test('the lines after a mark come from all servers, with what is missing', async (t) => {
  const { mesh, a, b, c, saves, logIn } = await playersWithBags(t)
  const first = await logIn(a, 'steve')
  const guild = first.storage('guild', { by: 'backpack' })
  guild.insert(DIAMOND, 1)
  await mesh.passUntil(first.save())
  await mesh.pass(1_000)
  const stored = await saves.of('steve').read({ signal: new AbortController().signal })
  const mark = parseSaveMark(stored!.mark)!.checkpoint.text
  guild.insert(DIAMOND, 2)
  await mesh.passUntil(first.close())
  await mesh.pass(200)
  const savedAtMs = (await mesh.passUntil(a.ledger.search())).entries[0]!.timeMs
  await mesh.pass(60_000)
  const second = await logIn(b, 'steve')
  await mesh.passUntil(second.storage('guild', { by: 'backpack' }).take(DIAMOND, 3))
  b.storage('guild').deposit(DIAMOND, 4, { by: 'player:steve' })
  await mesh.pass(200)

  const after = () =>
    mesh.passUntil(linesAfterMark(coreOf(a), { isDatedByOwner: true, mark, savedAtMs }, LIMIT))
  const scopes = ['player:steve']
  t.match(await after(), {
    lines: [
      { serverId: 'a', type: 'deposit', amount: 2n, by: 'backpack', scopes, marks: [mark] },
      { serverId: 'b', type: 'withdraw', amount: 3n, scopes },
    ],
    doubts: [],
    byClock: [],
  })
  await mesh.passUntil(c.stop())
  t.match((await after()).doubts, [{ serverId: 'c' }])
})

t.test('an undo that a clock step has dated before its original is paired with it', async (t) => {
  const { mesh, a, b } = await playersWithBags(t)
  const scope = { player: 'steve' }
  const { mark } = b.checkpoints.begin(scope)
  const { clock } = coreOf(b).environment
  const wallMs = clock.wallMs.bind(clock)
  const saved = { isDatedByOwner: true, mark, savedAtMs: wallMs() }
  b.storage('guild').deposit(DIAMOND, 2, { scope })
  clock.wallMs = () => wallMs() - 5_000
  await mesh.passUntil(b.checkpoints.reconcile({ scope, mark }, 'undo'))
  await mesh.pass(200)
  const { lines } = await mesh.passUntil(linesAfterMark(coreOf(a), saved, LIMIT))
  t.same(
    lines.map(({ amount, type }) => `${type} ${amount}`),
    ['withdraw 2', 'deposit 2'],
  )
})
