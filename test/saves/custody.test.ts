import t from 'tap'
import { type Container, memorySaves, plainInventory } from '../../src/index.js'
import { GEM, gems, world } from './groups/world.js'

const SHARED = { code: 'INVALID_ARGUMENT', message: /same inventory object/ }

t.test('a login elsewhere and a stop empty the live inventories after the last snapshot', async (t) => {
  const { ann, bob, hub, logIn, stored, until, zone } = await world(t)
  Object.assign(ann.state, { bag: { [GEM]: 70 }, gear: { 'Iron Sword': 1 }, luck: 3 })
  let atSignal: unknown
  ann.session.signal.onabort = () => {
    atSignal = structuredClone(ann.state)
  }
  t.has((await logIn('ann', hub)).state, { bag: { [GEM]: 70 }, gear: { 'Iron Sword': 1 } })
  t.same(atSignal, { bag: { [GEM]: 0 }, gear: { 'Iron Sword': 0 }, luck: 3 })
  await until(zone.stop())
  t.same([gems(bob.state), ...(await stored('bob'))], [0, 100])
})

t.test('a run in flight is saved whole before the inventory is emptied', async (t) => {
  const { ann, hub, mesh, until } = await world(t)
  let finish = () => {}
  const run = ann.session.run(async () => {
    await new Promise<void>((resolve) => {
      finish = resolve
    })
    ann.state.bag[GEM] = gems(ann.state) + 1
  })
  const login = hub.logIn('ann')
  await mesh.pass(500)
  t.ok(ann.session.signal.aborted)
  finish()
  await until(run)
  t.same([gems((await until(login)).state), gems(ann.state)], [101, 0])
})

t.test("the game's own logout leaves its state alone", async (t) => {
  const { ann, until, zone } = await world(t)
  const leaving = new AbortController()
  const cy = await until(zone.logIn('cy', { signal: leaving.signal }))
  leaving.abort()
  await until(ann.session.close())
  await until(zone.stop())
  t.same([gems(ann.state), gems(cy.state)], [100, 100])
})

t.test('a container of the game is emptied through its extract', async (t) => {
  const { hub, until, zone } = await world(t)
  const store = memorySaves().of('cy')
  const open = (node: typeof zone.node, purse: { gems: number }) => {
    const inventory: Container = {
      contents: () => [{ item: GEM, amount: purse.gems }],
      insert: () => 0,
      extract(_, most) {
        purse.gems -= most
        return most
      },
    }
    const game = { inventory, snapshot: () => purse, apply: (saved: unknown) => Object.assign(purse, saved) }
    return until(node.saves.open({ player: 'cy' }, { ...store, ...game, onlyMeshStore: false }))
  }
  const [first, second] = [{ gems: 9 }, { gems: 0 }]
  await open(zone.node, first)
  await open(hub.node, second)
  t.same([first.gems, second.gems], [0, 9])
})

t.test("a login is refused before it overwrites another session's inventory", async (t) => {
  const { until, zone } = await world(t)
  const [saves, counts] = [memorySaves(), { [GEM]: 1 }]
  const open = (player: string) =>
    until(
      zone.node.saves.open(
        { player },
        { ...saves.of(player), ...plainInventory(counts), onlyMeshStore: false },
      ),
    )
  await until((await open('cy')).close())
  const dee = await open('dee')
  counts[GEM] = 50
  await t.rejects(open('cy'), SHARED)
  await until(dee.save())
  t.equal(counts[GEM], 50)
})

t.test('an inventory may pass to another state, but is not saved in two', async (t) => {
  const { ann, bob, stored, until, zone } = await world(t)
  zone.together([ann.session, bob.session], () => {
    ;[ann.state.bag, bob.state.bag] = [bob.state.bag, ann.state.bag]
  })
  await until(ann.session.save())
  bob.state.gear = ann.state.bag
  await t.rejects(until(bob.session.save()), SHARED)
  await t.rejects(until(ann.session.save()), SHARED)
  bob.state.gear = {}
  await until(Promise.all([ann.session.save(), bob.session.save()]))
  t.same(await stored('ann', 'bob'), [100, 100])
})

t.test(
  'an apply that replaces the counts is refused before the starter kit can be banked again',
  async (t) => {
    const { until, zone } = await world(t)
    const store = memorySaves().of('cy')
    const open = () => {
      let hero = { bag: { [GEM]: 5 }, steps: 0 }
      const apply = (saved: typeof hero | undefined) => {
        hero = saved ?? hero
      }
      const { inventory } = plainInventory(hero.bag)
      const game = { inventory, apply, snapshot: () => ({ ...hero, bag: { ...hero.bag } }) }
      return until(zone.node.saves.open({ player: 'cy' }, { ...store, ...game, onlyMeshStore: false }))
    }
    const first = await open()
    first.storage('bank').insertAll()
    await until(first.close())
    await t.rejects(open(), { code: 'INVALID_ARGUMENT', message: /lacks the items of the inventory/ })
    t.equal(zone.node.storage('bank').quantity(GEM), 5n)
  },
)

t.test('an inventory that toJSON leaves out fails the first save in which it has items', async (t) => {
  const { ann, until } = await world(t)
  Object.defineProperty(ann.state, 'toJSON', { value: () => ({ bag: ann.state.bag }) })
  await until(ann.session.save())
  ann.state.bag[GEM] = 60
  ann.state.gear[GEM] = 40
  await t.rejects(until(ann.session.save()), { message: /lacks the items of the inventory "gear"/ })
  t.same([ann.state.bag, ann.state.gear], [{ [GEM]: 60 }, { [GEM]: 40 }])
})

t.test(
  'an inventory that cannot be read fails its own saves, and is reported when it cannot be emptied',
  async (t) => {
    const { ann, bob, mesh, stored, until, warnings } = await world(t)
    const { bag } = ann.state
    Object.defineProperty(ann.state, 'gear', {
      get() {
        throw new Error('no gear')
      },
    })
    bob.state.gear = bag
    await t.rejects(until(bob.session.save()), SHARED, 'its last claim stands')
    bob.state.gear = {}
    await t.rejects(until(ann.session.save()), { message: /no gear/ })
    await mesh.pass(15_000)
    t.has(ann.session.signal.reason, { code: 'SAVE_STATE_REFUSED' })
    t.match(warnings.join('\n'), /player:ann has ended, and its inventory cannot be emptied.*no gear/)
    t.same(await stored('ann', 'bob'), [100, 100])
  },
)
