// The count after a server has lost its undo log with its disk (U19).

import t, { type Test } from 'tap'
import { slotsIn, tagOf, talliesFromWire, tallyToWire } from '../../src/durable/checkpoints/tally-cells.js'
import type { MeshNode, SaveReconciliation } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { afterReply, nextRequest, type PendingHandover } from '../../src/saves/core/handover.js'
import { lostInsertionsField, lostInsertionsOf } from '../../src/saves/core/save-envelope.js'
import { TestMesh } from '../../src/testing.js'
import { findingsOf } from '../findings.js'
import { gameOf, type Json, move } from '../game-api/virtual-game.js'

const GEM = 'minecraft:gem'
const ORE = 'minecraft:ore'
const BOOK = `minecraft:book[custom_data={pages:"${'long '.repeat(600)}"}]`
type Counts = Record<string, number>

const GAME = {
  player: {
    create: () => ({ bag: { [GEM]: 100 } as Counts }),
    inventory: (hero: { bag: Counts }) => hero.bag,
  },
  chunk: {
    create: () => ({ chest: { [GEM]: 100 } as Counts }),
    inventories: (boxes: { chest: Counts }) => boxes,
  },
}

/** Two keepers with 100 ore in the vault, and two game servers. The one called `next` does not host the world `far`. */
async function network(t: Test, kind: 'game' | 'disposable' = 'game') {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const until = mesh.passUntil.bind(mesh)
  const far = { worlds: ['far'] }
  const keeper = await mesh.start('keeper', { kind: 'keeper', ...far })
  await mesh.start('spare', { kind: 'keeper', ...far })
  const next = await mesh.startServer('next', GAME)
  const startLost = () => mesh.startServer('lost', { ...GAME, ...far, kind, confirmMoves: false })
  const lost = await startLost()
  keeper.storage('vault').deposit(ORE, 100)
  await mesh.pass(3_000)

  /** Leaves the server nothing but its key. */
  function destroy() {
    mesh.crash('lost')
    const disk = mesh.diskOf('lost')
    disk.restore(new Map([...disk.image()].filter(([path]) => path.endsWith('.key'))))
    mesh.heal()
  }
  async function retire() {
    await mesh.pass(20_000)
    await until(keeper.members.retire(['lost']))
    await mesh.pass(5_000)
    return next
  }
  async function replace() {
    const replacement = await startLost()
    await mesh.pass(10_000)
    return replacement
  }
  const vault = (item: string, world?: string) =>
    keeper.storage('vault', world ? { world } : {}).quantity(item)
  return { mesh, until, keeper, next, lost, destroy, retire, replace, vault }
}

/** The commands by which `doctor` advises to refund payments. */
function refundsOn(node: MeshNode): string[] {
  return findingsOf(node, 'saves').flatMap(
    ({ message }) => message.match(/silo-mesh saves give [^`]*/g) ?? [],
  )
}

for (const [kind, ending] of [
  ['game', 'retire'],
  ['game', 'replace'],
  ['disposable', 'retire'],
] as const)
  t.test(`a player's save is corrected once by its unsaved moves: ${kind}, ${ending}`, async (t) => {
    const world = await network(t, kind)
    const { destroy, lost, mesh, until, vault } = world
    const { session } = await until(lost.logIn('ann'))
    session.storage('vault').insert(GEM, 10)
    await until(session.save())
    mesh.cutDatabase('lost')
    await until(session.storage('vault').take(ORE, 7))
    session.storage('shop').insert(GEM, 30)
    await mesh.pass(200)
    destroy()

    const server = await world[ending]()
    const told: string[] = []
    const onReconciled = ({ corrections }: SaveReconciliation) =>
      told.push(...corrections.map(({ amount, item, storage }) => `${amount} ${item} ${storage}`))
    for (const login of ['first', 'second']) {
      const ann = await until(server.logIn('ann', { onReconciled }))
      t.same(ann.state.bag, { [GEM]: 60, [ORE]: 7 }, login)
      await until(ann.session.close())
    }
    t.same([vault(GEM), vault(ORE), world.keeper.storage('shop').quantity(GEM)], [10n, 93n, 30n])
    t.same(told, [`7 ${ORE} vault`, `-30 ${GEM} shop`])
    t.same(
      refundsOn(server.node),
      [`silo-mesh saves give ${GEM} 30 --player ann --from shop`],
      'the insertion may have been a payment',
    )
  })

for (const when of ['at the login', 'during play'] as const)
  t.test(
    `a refund is only what the inventory has paid, and spares the items of others: ${when}`,
    async (t) => {
      const { destroy, keeper, lost, mesh, next, retire, until } = await network(t)
      const shops = ['bakery', 'smithy']
      for (const shop of shops) keeper.storage(shop).deposit(GEM, 500)
      const { session, state } = await until(lost.logIn('ann'))
      mesh.cutDatabase('lost')
      state.bag[GEM]! += 300
      session.storage('bakery').insert(GEM, 350)
      session.storage('smithy').insert(GEM, 50)
      await mesh.pass(200)
      destroy()

      if (when === 'at the login') await retire()
      let ann = await until(next.logIn('ann')).catch(() => undefined)
      while (!ann) ann = await until(next.logIn('ann')).catch(() => undefined)
      if (when === 'during play') await retire()
      await until(ann.session.save())
      await mesh.pass(3_000)
      t.same(refundsOn(next.node), [`silo-mesh saves give ${GEM} 50 --player ann --from bakery`])
      t.same(
        [ann.state.bag[GEM] ?? 0, ...shops.map((shop) => keeper.storage(shop).quantity(GEM))],
        [50, 550n, 500n],
      )
    },
  )

t.test(
  'a report names what may have been traded, and the log has the commands that a report lacks',
  async (t) => {
    const { destroy, lost, mesh, next, retire, until } = await network(t)
    const { session } = await until(lost.logIn('ann'))
    mesh.cutDatabase('lost')
    await until(
      session.storage('vault').trade([
        { item: GEM, insert: 30 },
        { item: ORE, take: 5 },
      ]),
    )
    for (let shop = 0; shop < 7; shop++) session.storage(`shop-${shop}`).insert(GEM, 1)
    await mesh.pass(200)
    destroy()

    await until((await retire()).logIn('ann'))
    t.match(
      refundsOn(next.node),
      Array(5).fill(/ (1 --player ann --from shop-|30 --player ann --from vault)/),
    )
    t.match(coreOf(next.node).losses.messages('doubled'), [
      /got 5 minecraft:ore from vault, so refund nothing that was traded for that\..* and 3 more, which the log has$/,
    ])
  },
)

for (const ending of ['retire', 'replace'] as const)
  t.test(`a chunk loads without an operator, whether it has unsaved moves or not: ${ending}`, async (t) => {
    const world = await network(t)
    const { destroy, lost, mesh, until, vault } = world
    await until(lost.loadChunk('idle'))
    const { session } = await until(lost.loadChunk('busy'))
    await until(session.storage('vault', { by: 'chest' }).take(ORE, 7))
    await mesh.pass(200)
    destroy()

    const server = await world[ending]()
    t.same((await until(server.loadChunk('idle'))).state.chest, { [GEM]: 100 })
    t.same((await until(server.loadChunk('busy'))).state.chest, { [GEM]: 100, [ORE]: 7 })
    t.equal(vault(ORE), 93n)
  })

t.test('moves that begin together share a slot, and each of them is corrected', async (t) => {
  const { destroy, keeper, lost, mesh, retire, until } = await network(t)
  const kinds = [BOOK, ...Array.from({ length: 19 }, (_, kind) => `minecraft:dye_${kind}`)]
  const { session, state } = await until(lost.loadChunk('farm'))
  for (const item of kinds) state.chest[item] = 5
  await until(session.save())
  const vault = session.storage('vault', { by: 'chest' })
  for (const item of kinds) vault.insert(item, 1)
  await mesh.pass(200)
  vault.insert(GEM, 3)
  vault.insert(kinds[1]!, 4)
  await mesh.pass(200)
  const slots = [...slotsIn(coreOf(keeper).durableState.partitions.shared, () => true)]
  t.same(slots.map(({ tallies }) => tallies.length).sort(), [1, 16, 4])
  destroy()

  const next = await retire()
  const { chest } = (await until(next.loadChunk('farm'))).state
  t.same(refundsOn(next.node), [], 'machines pay for nothing')
  t.same([chest[GEM], ...kinds.map((item) => chest[item])], [97, 4, 0, ...Array(18).fill(4)])
})

for (const [ending, world] of [
  ['retire', undefined],
  ['replace', undefined],
  ['retire', 'far'],
] as const)
  t.test(
    `a corrected move frees its operation id, and a saved one does not: ${ending}, ${world}`,
    async (t) => {
      const stage = await network(t)
      const { destroy, keeper, lost, mesh, next, until, vault } = stage
      const { session, state } = await until(lost.loadChunk('farm'))
      const pay = (node: MeshNode, operationId: string, options = {}) =>
        node.storage('vault', world ? { world } : {}).deposit(GEM, 10, { ...options, operationId })
      for (const id of ['saved', 'unsaved']) {
        await until(session.save())
        pay(lost.node, id, { scope: session.scope, by: 'chest' })
        state.chest[GEM]! -= 10
      }
      await mesh.pass(200)
      destroy()
      await stage[ending]()

      t.same((await until(next.loadChunk('farm'))).state.chest, { [GEM]: 80 })
      const payer = world ? keeper : next.node
      for (const id of ['saved', 'unsaved', 'unsaved']) pay(payer, id)
      await mesh.pass(60_000)
      pay(keeper, 'unsaved')
      t.same([vault(GEM, world), keeper.duplicates.list()], [30n, []])
    },
  )

t.test(
  'a copy corrects the saves of its original only once an operator has said that it is gone',
  async (t) => {
    const { lost, mesh, replace, until } = await network(t)
    const { session } = await until(lost.loadChunk('farm'))
    await until(session.storage('vault', { by: 'chest' }).take(ORE, 7))
    await mesh.pass(200)
    mesh.crash('lost')
    Object.assign(mesh.diskOf('lost').place, { machine: 'another', node: '2' })

    const copy = await replace()
    await t.rejects(until(copy.loadChunk('farm')), { code: 'SAVE_OWNER_UNAVAILABLE', message: /reclaim/ })
    await until(copy.node.members.takeOver())
    t.same((await until(copy.loadChunk('farm'))).state.chest, { [GEM]: 100, [ORE]: 7 })
  },
)

t.test('the first save of a server waits until a peer knows that it tallies', async (t) => {
  const { destroy, lost, replace, until } = await network(t)
  await until(lost.loadChunk('idle'))
  destroy()
  await t.resolves(until((await replace()).loadChunk('idle')))
})

t.test('a loader asks the hosts of a world that it lacks, and gets the text of a used-up item', async (t) => {
  const { destroy, keeper, lost, mesh, retire, until, vault } = await network(t)
  keeper.storage('vault', { world: 'far' }).deposit(BOOK, 1)
  await mesh.pass(1_000)
  const { session } = await until(lost.logIn('ann'))
  mesh.cutDatabase('lost')
  await until(session.storage('vault', { world: 'far' }).take(BOOK, 1))
  session.storage('vault', { world: 'far' }).insert(GEM, 30)
  await mesh.pass(200)
  destroy()

  const next = await retire()
  await mesh.pass(600_000)
  t.same((await until(next.logIn('ann'))).state.bag, { [GEM]: 70, [keeper.item(BOOK).text]: 1 })
  t.same([vault(GEM, 'far'), vault(BOOK, 'far')], [30n, 0n])
})

for (const isLocked of [false, true])
  t.test(
    `a gift that was banked before its deal was stored comes back out of the storage: ${isLocked ? 'later' : 'at once'}`,
    async (t) => {
      const { destroy, lost, mesh, retire, until, vault } = await network(t)
      const [ann, bob] = [await until(lost.logIn('ann')), await until(lost.logIn('bob'))]
      await until(ann.session.storage('vault').take(ORE, 5))
      await until(ann.session.save())
      mesh.cutDatabase('lost')
      lost.together([ann.session, bob.session], () => {
        delete ann.state.bag[ORE]
        bob.state.bag[ORE] = 5
      })
      bob.session.storage('vault').insert(ORE, 5)
      await mesh.pass(200)
      destroy()

      const next = await retire()
      const visit = async (id: string) => {
        const { session, state } = await until(next.logIn(id))
        await until(session.close())
        return [state.bag[ORE] ?? 0, session.debts.map(({ amount }) => amount)]
      }
      if (isLocked) {
        for (const keeper of ['keeper', 'spare']) mesh.cut('next', keeper)
        t.same(await visit('bob'), [0, [-5n]])
        mesh.heal()
        await mesh.pass(10_000)
      }
      t.same(
        [await visit('ann'), await visit('bob')],
        [
          [5, []],
          [0, []],
        ],
      )
      await mesh.pass(1_000)
      t.equal(vault(ORE), 95n)
    },
  )

/** The chunk `farm` has 100 ore by a provisional withdrawal that is bound to be compensated, and its server has lost its disk. */
async function afterOverdraft(t: Test, isSaved = true) {
  const world = await network(t)
  const { destroy, keeper, lost, mesh, until, vault } = world
  const { session, state } = await until(lost.loadChunk('farm'))
  mesh.cut('lost', 'keeper')
  keeper.storage('vault').withdrawNow(ORE, 100, { mode: 'optimistic' })
  lost.node.storage('vault').withdrawNow(ORE, 100, { mode: 'optimistic', scope: session.scope, by: 'chest' })
  state.chest[ORE] = 100
  if (isSaved) await until(session.save())
  await mesh.pass(100)
  destroy()
  async function expectNoOre(server: typeof lost) {
    const loaded = await until(server.loadChunk('farm'))
    await until(loaded.session.close())
    t.same([loaded.state.chest[ORE] ?? 0, loaded.session.debts, vault(ORE)], [0, [], 0n])
  }
  return { ...world, expectNoOre }
}

for (const endings of [['retire'], ['replace'], ['retire', 'replace']] as const)
  for (const isSaved of [true, false])
    t.test(`a compensation after the loss is taken back once: ${endings}, saved: ${isSaved}`, async (t) => {
      const world = await afterOverdraft(t, isSaved)
      const { expectNoOre, next, until } = world
      let server = next
      for (const ending of endings) server = await world[ending]()
      await until(server.logIn('bob'))
      for (const each of [next, server, next]) await expectNoOre(each)
    })

t.test('a crash of the replacement does not have that compensation taken back again', async (t) => {
  const { expectNoOre, mesh, next, replace, until } = await afterOverdraft(t)
  await replace()
  mesh.stallDisk('lost', { syncMs: 500 })
  const { session } = await until(next.loadChunk('farm'))
  mesh.crash('lost', { losePower: true })
  mesh.heal()
  await until(session.close())
  await expectNoOre(await replace())
})

t.test('a save that was taken over is corrected during play, once its server is retired', async (t) => {
  const { destroy, lost, mesh, next, retire, until } = await network(t)
  const { session } = await until(lost.logIn('ann'))
  mesh.cutDatabase('lost')
  session.storage('vault').insert(GEM, 30)
  await mesh.pass(200)
  destroy()

  let ann = await until(next.logIn('ann')).catch(() => undefined)
  while (!ann) ann = await until(next.logIn('ann')).catch(() => undefined)
  t.same(ann.state.bag, { [GEM]: 100 })
  await retire()
  t.same(ann.state.bag, { [GEM]: 70 })
})

for (const ending of ['retire', 'replace'] as const)
  t.test(
    `a player who was taken over cannot take a banked gift before its correction: ${ending}`,
    async (t) => {
      const world = await network(t)
      const { destroy, lost, mesh, until, vault } = world
      const [ann, former] = [await until(lost.logIn('ann')), await until(lost.logIn('bob'))]
      mesh.cutDatabase('lost')
      lost.together([ann.session, former.session], () => {
        ann.state.bag[GEM] = 0
        former.state.bag[GEM] = 200
      })
      former.session.storage('vault').insert(GEM, 200)
      await mesh.pass(200)
      destroy()
      // This process has never met the lost one, and so has no evidence of its end.
      await until(world.next.stop())
      const next = await until(mesh.startServer('next', GAME))

      let bob = await until(next.logIn('bob')).catch(() => undefined)
      while (!bob) bob = await until(next.logIn('bob')).catch(() => undefined)
      const { session, state } = bob
      let isCheating = true
      const cheat = async () => {
        while (isCheating) {
          await session.storage('vault').take(GEM, 200, { timeoutMs: 20 })
          if (state.bag[GEM]! > 100) session.storage('hoard').insert(GEM, state.bag[GEM]! - 100)
          await new Promise<void>((resolve) => coreOf(next.node).environment.scheduler.after(5, resolve))
        }
      }
      const cheating = cheat()
      await world[ending]()
      await mesh.pass(5_000)
      isCheating = false
      await until(cheating)
      const { bag } = (await until(next.logIn('ann'))).state
      const banked = vault(GEM) + next.node.storage('hoard').quantity(GEM)
      t.same([bag[GEM]! + state.bag[GEM]! + Number(banked), session.debts], [200, []])
    },
  )

t.test('a server that has restarted in a split stores no move that its new peer lacks', async (t) => {
  const { destroy, lost, mesh, replace, retire, until, vault } = await network(t)
  await until(lost.stop())
  for (const other of ['keeper', 'spare', 'next']) mesh.cut('lost', other)
  const restarted = await until(replace())
  const { session } = await until(restarted.logIn('ann'))
  mesh.heal()
  while (restarted.node.status().links === 0) await mesh.pass(10)
  await mesh.pass(100)
  t.ok(restarted.node.status().numberingHeld)
  session.storage('vault').insert(GEM, 30)
  await until(session.save())
  destroy()

  const ann = await until((await retire()).logIn('ann'))
  t.same([ann.state.bag, vault(GEM)], [{ [GEM]: 70 }, 30n])
})

for (const order of ['before the loss', 'before the retirement', 'after the retirement'] as const)
  t.test(`tallies outlast a rename that has begun ${order}`, async (t) => {
    const { destroy, keeper, lost, mesh, next, retire, until, vault } = await network(t)
    const rename = async (when: typeof order) => {
      if (order !== when) return
      await until(keeper.renames.create(ORE, 'minecraft:raw_ore'))
      await mesh.pass(2_000)
    }
    const { session } = await until(lost.loadChunk('farm'))
    const chest = session.storage('vault', { by: 'chest' })
    await until(chest.take(ORE, 7))
    await rename('before the loss')
    await until(chest.take(ORE, 2))
    await mesh.pass(200)
    destroy()
    await rename('before the retirement')
    await retire()
    await rename('after the retirement')
    await mesh.pass(60_000)
    await until(keeper.renames.delete(ORE))
    await mesh.pass(1_000)

    const { state } = await until(next.loadChunk('farm'))
    t.same([state.chest, vault('raw_ore')], [{ [GEM]: 100, 'minecraft:raw_ore': 9 }, 91n])
  })

t.test(
  'the slots of a server are reused through a thousand saves and their items, and across restarts',
  async (t) => {
    const { keeper, lost, mesh, replace, until } = await network(t)
    const slots = () => [...slotsIn(coreOf(keeper).durableState.partitions.shared, () => true)].length
    let server = lost
    const counts: number[] = []
    for (let start = 0; start < 20; start++) {
      for (let visit = 0; visit < 50; visit++) {
        const { session, state } = await until(server.logIn(`${start}-${visit}`))
        const item = `minecraft:dye_${start}_${visit}`
        state.bag[item] = 1
        session.storage('vault').insert(item, 1)
        if (visit < 49 || start % 2 === 0) await until(session.close())
      }
      await mesh.pass(200)
      counts.push(slots())
      if (start % 2 === 0) await until(server.stop())
      else mesh.crash('lost')
      server = await replace()
    }
    t.same(counts, Array(20).fill(1))
  },
)

t.test('a save of the game API is corrected by the moves beyond its position', async (t) => {
  const { destroy, lost, mesh, retire } = await network(t)
  const scope = { player: 'ann' }
  const open = async (node: MeshNode, save: object = {}): Promise<Json> => {
    const { call } = gameOf(mesh, node)
    for (; ; await mesh.pass(50)) {
      const result = await call({ op: 'saves.open', scope, ...save })
      if (!result.pending) return { ...result, call }
    }
  }
  const { call, mark, position: first } = await open(lost.node)
  await call({ op: 'saves.confirm', session: mark, position: first })
  const positions = []
  for (const amount of [1, 2, 4])
    positions.push((await call(move('insert', 'gem', amount, { session: mark }))).position)
  await mesh.pass(200)
  destroy()

  const opened = await open((await retire()).node, { mark, position: positions[0] })
  t.match(opened.corrections, [{ item: { id: GEM }, amount: '-6' }])
})

t.test('the tallies of a predecessor do not vouch for an older copy of its replacement', async (t) => {
  const { destroy, lost, mesh, next, replace, until } = await network(t)
  await until(lost.logIn('bob'))
  destroy()
  const { session } = await until((await replace()).logIn('ann'))
  const store = next.players.of('ann')
  const read = () => until(Promise.resolve(store.read({} as never)))
  const older = await read()
  session.storage('vault').insert(GEM, 30)
  await until(session.save())
  await mesh.pass(1_000)
  mesh.crash('lost')
  await until(Promise.resolve(store.write(older as never, { replaces: (await read())!.mark } as never)))
  await replace()
  await t.rejects(until(next.logIn('ann')), { code: 'SAVE_UNVERIFIABLE' })
})

t.test('after a retirement, one host of a world is enough', async (t) => {
  const { destroy, lost, mesh, retire, until } = await network(t)
  await mesh.start('farm', { kind: 'game', worlds: ['far'] })
  const { session } = await until(lost.loadChunk('busy'))
  session.storage('vault', { by: 'chest', world: 'far' }).insert(GEM, 30)
  await mesh.pass(1_000)
  destroy()
  const next = await retire()
  mesh.crash('farm')
  await mesh.pass(30_000)
  t.match((await until(next.loadChunk('busy'))).state.chest, { [GEM]: 70 })
})

t.test('pages of the log are not continued with pages of tallies', async (t) => {
  const mark = { isClean: false } as never
  const page = { status: 'done', corrections: [{} as never], hasMore: true, undone: [] } as const
  const begun = { state: 'reconciling', mark, firstStep: 'fence', corrections: [] } as const
  const afterFirst = afterReply(begun, page) as PendingHandover
  t.equal(nextRequest(afterFirst).offset, 1)
  t.same(afterReply(afterFirst, { ...page, hasMore: false, talliedIn: [] }), begun)
})

t.test('the stored form of a tally', async (t) => {
  const tag = tagOf('mark1:lobby:rs:0123456789ab:player:ann')
  const sums = [
    { tag, operation: 0, gain: -30 },
    { tag: 1, operation: 9, gain: 7 },
  ]
  const tally = { by: true, storage: 'vault', item: GEM, named: ['shop', 'order-1'], sums } as const
  const value = [true, 'vault', GEM, ['shop', 'order-1'], 2796764598572237, 0, 59, 1, 9, 14] as const
  t.same(tallyToWire(tally), value)
  const second = { ...tally, by: 'hopper', named: null, sums: [sums[0]!, { tag: 2, operation: 0, gain: 1 }] }
  const shortened = ['hopper', null, GEM, null, null, 0, 59, 2, 0, 2] as const
  t.same(tallyToWire(second, tally), shortened)
  t.same(talliesFromWire([value, shortened]), [tally, second])
})

t.test('the stored form of an insertion that is still to be taken back', async (t) => {
  const open = { text: ORE, amount: 5n, by: 'chest', storage: 'vault', world: undefined }
  const field = { lostInsertions: [{ text: ORE, amount: '5', storage: 'vault', by: 'chest' }] }
  const debts = [{ text: ORE, amount: -5n, by: 'chest' }]
  t.same(lostInsertionsField([open, { ...open, text: GEM }, { ...open, amount: 0n }], debts), field)
  const lostInsertions = [...field.lostInsertions, { text: ORE, amount: 'some', storage: 'vault' }, null]
  t.same(lostInsertionsOf({ siloMeshSave: 1, state: {}, debts: [], lostInsertions }), [open])
})
