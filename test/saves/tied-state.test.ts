import t from 'tap'
import { type MeshNode, memorySaves, PLAYER_OPTIONS, plainInventory } from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'

const COIN = 'shop:coins'

/** A player with 1,000 coins, who gets a rank for each coin. `saves` has the coins and ranks of every write. */
async function buyer(mesh: TestMesh, node: MeshNode) {
  const store = memorySaves().of('steve')
  const items: Record<string, number> = { [COIN]: 1_000 }
  const { inventory, snapshot } = plainInventory(items)
  const saves: [coins: number, ranks: number][] = []
  let ranks = 0
  const session = await mesh.passUntil(
    node.saves.open(
      { player: 'steve' },
      {
        ...store,
        ...PLAYER_OPTIONS,
        write(save, context) {
          const { state } = save.state as unknown as { state: { items: typeof items; ranks: number } }
          saves.push([state.items[COIN] ?? 0, state.ranks])
          return store.write(save, context)
        },
        inventory,
        snapshot: () => ({ items: snapshot(), ranks }),
        apply: () => undefined,
      },
    ),
  )
  const buy = async () => {
    await session.storage('till').trade([{ item: COIN, insert: 1 }])
    ranks += 1
  }
  const sell = async () => {
    const { amount } = await session.storage('bank').take(COIN, 1, { timeoutMs: 20_000 })
    ranks -= Number(amount)
  }
  return {
    buy,
    sell,
    items,
    saves,
    session,
    torn: () => saves.filter(([coins, bought]) => coins + bought !== 1_000),
  }
}

for (const durability of ['memory', 'group', 'sync'] as const)
  for (const isRestarted of durability === 'memory' ? [false] : [false, true])
    t.test(`each save has the rewards of its moves: ${durability}, restarted ${isRestarted}`, async (t) => {
      await using mesh = new TestMesh()
      const options = durability === 'memory' ? { durability, dataDir: undefined as never } : { durability }
      const hub = await mesh.start('hub')
      hub.storage('bank').deposit(COIN, 1)
      let node = await mesh.start('game', options)
      if (isRestarted) {
        await mesh.pass(3_000)
        mesh.crash('game')
        node = await mesh.start('game', options)
      }
      const { buy, saves, sell, session, torn } = await buyer(mesh, node)
      await mesh.passUntil(buy())
      await mesh.pass(1_000)
      t.same(saves.at(-1), [999, 1], 'the prompt save')
      await mesh.passUntil(Promise.all([buy(), session.save()]))
      t.same(saves.at(-1), [998, 2], 'a save that is requested meanwhile')
      await mesh.passUntil(Promise.all([session.run(buy), session.save()]))
      await mesh.passUntil(sell())
      await mesh.pass(1_000)
      t.same(saves.at(-1), [998, 2], 'a take that has to borrow')
      t.same(torn(), [])
    })

t.test('overlapping moves do not starve the saves', async (t) => {
  await using mesh = new TestMesh()
  const { buy, saves, torn } = await buyer(mesh, await mesh.start('game', { durability: 'sync' }))
  const keepBuying = async () => {
    for (let count = 0; count < 100; count++) await buy()
  }
  const first = keepBuying()
  await mesh.pass(1)
  await mesh.passUntil(Promise.all([first, keepBuying(), keepBuying()]))
  t.ok(saves.length > 5)
  t.same(torn(), [])
})

t.test('a move within run() goes ahead of a snapshot that waits for that run', async (t) => {
  await using mesh = new TestMesh()
  const { buy, saves, session } = await buyer(mesh, await mesh.start('game', { durability: 'sync' }))
  const running = session.run(async () => {
    await buy()
    await buy()
  })
  await mesh.passUntil(Promise.all([running, session.save()]))
  t.same(saves.at(-1), [998, 2])
})

t.test('close() does not wait for a move, since the game then discards the inventory', async (t) => {
  await using mesh = new TestMesh()
  const { buy, items, saves, session } = await buyer(mesh, await mesh.start('game', { durability: 'sync' }))
  const calls = [buy(), session.save()]
  await Promise.resolve()
  calls.push(session.close())
  delete items[COIN]
  await mesh.passUntil(Promise.all(calls))
  t.same(saves.at(-1), [999, 0])
})
