import t from 'tap'
import {
  type ItemCounts,
  memorySaves,
  type NewSave,
  plainInventory,
  SaveCallbackError,
  type SaveWriteContext,
} from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'
import { gameOn, storedItems } from '../desk/game.js'

const KIT = { 'a:gold': 100, 'a:sword': 1 }

/** A player is online with the kit. `writes` decides what the store does with the saves. */
async function playing(options: object = {}) {
  const mesh = new TestMesh()
  const store = memorySaves({ keepEarlier: { most: 6 } })
  const start = async () => gameOn(await mesh.start('a', { ledger: {} }), store)
  const writes = { mode: 'work' as 'work' | 'fail' | 'lose the answer', before: Promise.resolve() }
  const write = async (save: NewSave<unknown>, context: SaveWriteContext) => {
    await writes.before
    if (writes.mode !== 'fail') await store.of('ann').write(save, context)
    if (writes.mode !== 'work') throw new SaveCallbackError('the store is away')
  }
  const game = await start()
  await mesh.pass(10_000)
  const login = await mesh.passUntil(game.logIn('ann', KIT, { write, ...options }))
  const requested = async () => (await store.earlier('ann')).filter(({ keptFor }) => keptFor !== undefined)
  const reasons = async () => (await requested()).map(({ keptFor }) => keptFor)
  /** Restores the latest requested copy, and gives the inventory and the gold in the bank. */
  const restore = async ({ node, saves } = game, acceptDoubling = false) => {
    await mesh.passUntil(
      node.players.restore('ann', { to: (await requested())[0]!.id, saves, acceptDoubling }),
    )
    return [await storedItems(store, 'ann'), Number(node.storage('bank').quantity('a:gold'))]
  }
  const bank = (amount: number) => login.session.storage('bank').insert('a:gold', amount)
  const die = () => {
    for (const item of Object.keys(login.items)) delete login.items[item]
  }
  const parts = { bank, die, game, mesh, reasons, restore, start, store, writes }
  return { ...login, ...parts, [Symbol.asyncDispose]: () => mesh.stop() }
}

t.test('a restore to a copy is exact, with moves on both sides of it in the same turn', async (t) => {
  await using world = await playing()
  const { bank, die, mesh, restore, session, store } = world
  bank(10)
  t.equal(session.keepCopy('before a death'), true)
  bank(5)
  die()
  await mesh.passUntil(session.close())
  t.match(await store.earlier('ann'), [
    { reason: 'logout' },
    { reason: 'play', keptFor: 'before a death', state: { state: { 'a:gold': 90 } } },
  ])
  t.strictSame(await restore(), [{ 'a:gold': 85, 'a:sword': 1 }, 15])
})

t.test('a copy can follow an awaited move at once, and is stored without an autosave', async (t) => {
  await using world = await playing({ autosaveMs: undefined })
  const { bank, die, mesh, reasons, restore, session } = world
  bank(10)
  const taking = session.storage('bank').take('a:gold', 4)
  t.equal(await mesh.passUntil(taking.then(() => session.keepCopy('duel'))), true)
  await mesh.pass(1_000)
  session.keepCopy('idle')
  await mesh.pass(1_000)
  t.strictSame(await reasons(), ['idle', 'duel'])
  die()
  await mesh.passUntil(session.close())
  t.strictSame(await restore(), [{ 'a:gold': 94, 'a:sword': 1 }, 6])
})

t.test('changes of server push out neither the copy nor the oldest logout', async (t) => {
  await using world = await playing()
  const { die, game, mesh, restore, session, store } = world
  session.keepCopy('before a death')
  die()
  await mesh.passUntil(session.close())
  const oldest = await store.earlier('ann')
  for (let change = 1; change <= 20; change++) {
    const { items, session } = await mesh.passUntil(game.logIn('ann'))
    items['a:ore'] = change
    await mesh.pass(20_000)
    await mesh.passUntil(session.close())
  }
  const kept = await store.earlier('ann')
  t.strictSame([kept.length, kept.slice(-2)], [6, oldest])
  t.strictSame(await restore(), [{ ...KIT, 'a:ore': 0 }, 0])
})

for (const losePower of [false, true])
  t.test(
    `a ${losePower ? 'power cut' : 'crash'} loses the copy whose moves it undoes, and no other`,
    async (t) => {
      await using world = await playing()
      const { bank, die, mesh, reasons, restore, session, start, writes } = world
      bank(10)
      session.keepCopy('stored')
      bank(5)
      await mesh.pass(1_000)
      writes.mode = 'fail'
      bank(20)
      session.keepCopy('lost')
      die()
      await mesh.pass(2_000)
      mesh.crash('a', { losePower })
      const game = await start()
      const login = await mesh.passUntil(game.logIn('ann'))
      delete login.items['a:sword']
      await mesh.passUntil(login.session.close())
      t.strictSame(await reasons(), ['stored'])
      // A ledger cannot vouch for the moment of a crash, so the restore needs consent.
      t.strictSame(await restore(game, true), [{ 'a:gold': 85, 'a:sword': 1 }, 15])
    },
  )

for (const mode of ['fail', 'lose the answer'] as const)
  t.test(`a copy is kept once although the writes ${mode} for a while`, async (t) => {
    await using world = await playing()
    const { bank, die, mesh, reasons, restore, session, writes } = world
    writes.mode = mode
    session.keepCopy('first')
    await mesh.pass(20_000)
    bank(10)
    session.keepCopy('second')
    bank(5)
    die()
    await mesh.pass(20_000)
    writes.mode = 'work'
    await mesh.passUntil(session.close())
    t.strictSame(await reasons(), ['second', 'first'])
    t.strictSame(await restore(), [{ 'a:gold': 85, 'a:sword': 1 }, 15])
  })

t.test('a flood of copies does not push out the mark of a save that is on its way', async (t) => {
  await using world = await playing()
  const { bank, mesh, session, start, writes } = world
  let release = () => {}
  writes.before = new Promise((resolve) => {
    release = resolve
  })
  bank(10)
  await mesh.pass(1_000)
  bank(5)
  const taken = Array.from({ length: 40 }, () => session.keepCopy('flood'))
  t.equal(taken.filter(Boolean).length, 4)
  writes.before = new Promise(() => {})
  release()
  await mesh.pass(1_000)
  mesh.crash('a')
  const { logIn, node } = await start()
  const { items } = await mesh.passUntil(logIn('ann'))
  t.strictSame([items['a:gold'], Number(node.storage('bank').quantity('a:gold'))], [90, 10])
  t.strictSame(await world.reasons(), [])
})

t.test('no copy is taken while a snapshot could be torn, or after the end', async (t) => {
  await using world = await playing()
  const { game, mesh, reasons, session } = world
  t.equal(await mesh.passUntil(session.run(() => session.keepCopy('in a run'))), false)
  const closing = session.close()
  t.equal(session.keepCopy('too late'), false)
  await mesh.passUntil(closing)
  t.strictSame(await reasons(), [])

  const plain = plainInventory({ ...KIT })
  const answers: boolean[] = []
  const extract: typeof plain.inventory.extract = (...all) => {
    answers.push(bob.session.keepCopy('in a move'))
    return plain.inventory.extract(...all)
  }
  const inventory = { ...plain.inventory, extract }
  const bob = await mesh.passUntil(game.logIn('bob', {}, { ...plain, inventory }))
  bob.session.storage('bank').insert('a:gold', 1)
  t.strictSame([...new Set(answers)], [false])
})

t.test('a long reason is cut between characters, and a misuse is refused', async (t) => {
  await using world = await playing()
  const { game, items, mesh, reasons, session } = world
  session.keepCopy('💀'.repeat(5_000))
  for (const reason of ['', undefined, 7])
    t.throws(() => session.keepCopy(reason as string), {
      code: 'INVALID_ARGUMENT',
      message: /must be a text/,
    })
  Object.assign(items, { 'a:ore': Number.NaN })
  t.throws(() => session.keepCopy('unsavable'), /cannot be saved as JSON/)
  delete items['a:ore']
  await mesh.passUntil(session.close())
  t.strictSame(await reasons(), [`${'💀'.repeat(49)}…`])

  const bob = await mesh.passUntil(gameOn(game.node, memorySaves()).logIn('bob'))
  t.throws(() => bob.session.keepCopy('death'), { code: 'INVALID_ARGUMENT', message: /option keepEarlier/ })
})

t.test('the players of startServer can ask for a copy', async (t) => {
  await using mesh = new TestMesh()
  const store = memorySaves({ keepEarlier: {} })
  const player = { create: (): ItemCounts => ({ ...KIT }), inventory: (items: ItemCounts) => items, store }
  const server = await mesh.startServer('hub', { player })
  const { session } = await mesh.passUntil(server.logIn('ann'))
  t.equal(session.keepCopy('before a death'), true)
  await mesh.pass(1_000)
  t.match(await store.earlier('ann'), [{ keptFor: 'before a death' }])
})
