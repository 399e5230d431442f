import t from 'tap'
import { type MeshNode, memorySaves } from '../../src/index.js'
import { withoutWithholding } from '../node/unprotected-peer.js'
import { Bag, carrierOnTwoServers, EMERALD, type Items } from './carrier.js'
import { DIAMOND, SAVED_BY_HAND } from './player.js'

t.test(
  'a trade pays from a bank with borrowed rights, all or nothing, and a crash never splits it',
  async (t) => {
    await using world = await carrierOnTwoServers()
    const { game, hub, login, mesh } = world
    withoutWithholding(game)
    hub.storage('bank').deposit('coin', 25)
    hub.storage('vault').deposit(EMERALD, 5)
    await mesh.pass(1_000)
    const { bag, vault } = await login(game)
    const buy = (price: number) =>
      mesh.passUntil(
        vault.trade([
          { item: 'coin', insert: price, from: 'bank', storage: 'till' },
          { item: EMERALD, take: 1 },
        ]),
      )
    const books = (node: MeshNode) => [
      node.storage('bank').quantity('coin'),
      node.storage('till').quantity('coin'),
      node.storage('vault').quantity(EMERALD),
    ]
    await mesh.passUntil(vault.preload())
    await buy(10)
    await buy(10)
    await t.rejects(buy(10), { code: 'TRADE_REFUSED', reason: 'storage-lacks', storage: 'bank' })
    bag.capacity = 0
    await t.rejects(buy(5), { code: 'TRADE_REFUSED', reason: 'inventory-full' })
    await t.rejects(vault.trade([{ item: 'coin', take: 1, from: 'bank' }]), /from goes with insert/)
    t.same([bag.items, books(game)], [{ [DIAMOND]: 64, [EMERALD]: 2 }, [5n, 20n, 3n]])

    await mesh.pass(1_000)
    await mesh.passUntil(hub.storage('till').take('coin', 10))
    mesh.crash('game')
    const restarted = await mesh.start('game')
    const again = await login(restarted)
    t.same(
      [again.bag.items, again.session.debts, books(restarted)],
      [{ [DIAMOND]: 64, [EMERALD]: 1 }, [], [15n, 0n, 4n]],
      'one purchase is undone, and the one whose payment has been spent stands',
    )
  },
)

for (const saved of [[], ['ann'], ['bob']])
  for (const order of [
    ['ann', 'bob'],
    ['bob', 'ann'],
  ])
    t.test(
      `a sale through a stall is whole or undone, with [${saved}] saved and ${order[0]} back first`,
      async (t) => {
        await using world = await carrierOnTwoServers()
        const { mesh } = world
        withoutWithholding(world.game)
        const players = memorySaves()
        const kits: Record<string, Items> = { ann: { [DIAMOND]: 1 }, bob: { [EMERALD]: 50 } }
        const logIn = async (node: MeshNode, player: string) => {
          const bag = new Bag()
          const apply = (state: Items | undefined) => Object.assign(bag.items, state ?? kits[player])
          const options = {
            ...players.of(player),
            ...SAVED_BY_HAND,
            inventory: bag,
            snapshot: () => bag.items,
            apply,
          }
          return { bag, session: await mesh.passUntil(node.saves.open({ player }, options)) }
        }
        const online: Record<string, Awaited<ReturnType<typeof logIn>>> = {}
        const collect = (storage: string, item: string) =>
          mesh.passUntil(online.ann!.session.storage(storage).take(item, 64))
        for (const player of order) online[player] = await logIn(world.game, player)
        online.ann!.session.storage('stall:ann').insert(DIAMOND, 1)
        await online.bob!.session.storage('stall:ann').trade([
          { item: EMERALD, insert: 50, storage: 'mailbox:ann' },
          { item: DIAMOND, take: 1 },
        ])
        await collect('mailbox:ann', EMERALD)
        for (const player of saved) await mesh.passUntil(online[player]!.session.save())
        await mesh.pass(1_000)
        mesh.crash('game')
        const node = await mesh.start('game')
        for (const player of order) online[player] = await logIn(node, player)
        await collect('mailbox:ann', EMERALD)
        await collect('stall:ann', DIAMOND)
        // Bob's trade cannot be undone while Ann has the payment.
        const expected = saved.length > 0 || order[0] === 'bob' ? [kits.bob, kits.ann] : [kits.ann, kits.bob]
        t.same([online.ann!.bag.items, online.bob!.bag.items], expected)
      },
    )
