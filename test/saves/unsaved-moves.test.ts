import t from 'tap'
import type { SaveFailure } from '../../src/index.js'
import { Bag, carrierOnTwoServers } from './carrier.js'
import { DIAMOND, inVault } from './player.js'

t.test('a player saves at once after inserting what the stored save lacks, and only then', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, login, mesh, row } = world
  const { bag, vault } = await login(game, { autosaveMs: 60_000 })
  const writesAfter = async (item: string, amount: number) => {
    row.writes = 0
    vault.insert(item, amount)
    await mesh.pass(200)
    return row.writes
  }
  bag.items[DIAMOND] = 70
  t.same(
    [await writesAfter(DIAMOND, 60), await writesAfter(DIAMOND, 4), await writesAfter(DIAMOND, 1)],
    [0, 0, 1],
  )
  bag.items = { 'minecraft:sword{damage:6}': 1 }
  t.same([await writesAfter('sword{damage:6}', 1), row.stored?.state.state], [1, {}])
})

t.test(
  'the game hears of each failed save, moves stop at maxUnsavedMs, and a repair rescues the session',
  async (t) => {
    await using world = await carrierOnTwoServers()
    const { game, login, mesh, row } = world
    const bag = new Bag()
    const failures: SaveFailure[] = []
    let buff = 0
    const snapshot = () => ({ ...bag.items, buff })
    const { vault } = await login(
      game,
      { snapshot, maxUnsavedMs: 10_000, onSaveFailed: (failure) => failures.push(failure) },
      bag,
    )
    vault.insert(DIAMOND, 1)
    await mesh.pass(11_000)
    t.match(row.stored?.state.state, { [DIAMOND]: 63 }, 'a healthy session saves in time without an autosave')

    buff = Number.POSITIVE_INFINITY
    vault.insert(DIAMOND, 1)
    await mesh.pass(11_000)
    t.throws(() => vault.insert(DIAMOND, 1), { code: 'SAVE_OVERDUE', message: /"buff" is Infinity/ })
    t.match(failures.slice(0, 2), [
      { failures: 1, isLast: false, error: { code: 'INVALID_ARGUMENT' } },
      { failures: 2 },
    ])
    t.match(game.saves.status.backlog(), {
      failing: 1,
      oldestUnsavedMs: 11_000,
      worst: { scope: 'player:steve', problem: /Infinity/ },
    })

    buff = -1
    await mesh.pass(1_000)
    t.match(game.saves.status.backlog(), { failing: 0, oldestUnsavedMs: 0 })
    t.same([row.stored?.state.state, vault.insert(DIAMOND, 1).amount], [{ [DIAMOND]: 62, buff: -1 }, 1n])
  },
)

t.test('a state that is repaired in the callback is still saved at the logout', async (t) => {
  await using world = await carrierOnTwoServers()
  const bag = new Bag()
  let buff = 0
  const options = { snapshot: () => ({ ...bag.items, buff }), onSaveFailed: () => (buff = -1) }
  const { session, vault } = await world.login(world.game, options, bag)
  vault.insert(DIAMOND, 4)
  buff = Number.NaN
  await world.mesh.passUntil(session.close())
  t.same([world.row.stored?.state.state, inVault(world.game)], [{ [DIAMOND]: 60, buff: -1 }, 4])
})

t.test('a game that saves again from the callback does not spin', async (t) => {
  await using world = await carrierOnTwoServers()
  let [buff, calls] = [0, 0]
  const again = (): unknown => ++calls < 100 && session.save().catch(() => undefined)
  const { session } = await world.login(world.game, { snapshot: () => ({ buff }), onSaveFailed: again })
  buff = Number.NaN
  again()
  await world.mesh.pass(1_900)
  t.equal(calls, 5)
  buff = 0
})
