// One server's wall clock is wrong by weeks, and nothing that is kept by age goes early.

import t, { type Test } from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { TestMesh } from '../../src/testing.js'
import type { VirtualClock } from '../../src/virtual/clock.js'

const DAY_MS = 86_400_000
const GAME = {
  player: { create: () => ({ bag: {} }), inventory: (hero: { bag: Record<string, number> }) => hero.bag },
}

async function network(t: Test, names: readonly string[], keepEarlier: { most?: number } = {}) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const start = (name: string) => mesh.startServer(name, { ...GAME, keepEarlier })
  const servers: Awaited<ReturnType<typeof start>>[] = []
  for (const name of names) servers.push(await start(name))
  const clocks = servers.map(({ node }) => (coreOf(node).environment.clock as VirtualClock).serverClock)
  const visit = async (at: number, id: string) => {
    await mesh.passUntil(servers[at]!.logIn(id).then(({ session }) => session.close()))
    await mesh.pass(3_000)
  }
  return {
    mesh,
    servers,
    visit,
    copiesOf: async (id: string) => (await mesh.passUntil(servers[0]!.players.earlier(id))).length,
    jump: (at: number, days: number) => clocks[at]!.jump(days * DAY_MS),
    async passDays(days: number) {
      for (const clock of clocks) clock.leap(days * DAY_MS)
      await mesh.pass(4_000)
    },
    async restart(at: number) {
      await mesh.passUntil(servers[at]!.stop())
      servers[at] = await start(names[at]!)
    },
  }
}

for (const days of [46, -46])
  t.test(
    `a lone server that is off by ${days} days keeps the earlier saves, also after a restart`,
    async (t) => {
      const { copiesOf, jump, restart, visit } = await network(t, ['lone'])
      await visit(0, 'ann')
      jump(0, days)
      await visit(0, 'bob')
      t.equal(await copiesOf('ann'), 1)
      await restart(0)
      await visit(0, 'bob')
      t.equal(await copiesOf('ann'), 1)
      jump(0, -days)
      await visit(0, 'eve')
      t.same([await copiesOf('ann'), await copiesOf('bob')], [1, 2])
    },
  )

for (const restarts of [false, true])
  t.test(
    `earlier saves expire after a week of play, ${restarts ? 'with' : 'without'} daily restarts`,
    async (t) => {
      const { copiesOf, passDays, restart, visit } = await network(t, ['lone'])
      await visit(0, 'ann')
      const left = []
      for (let day = 1; day <= 8; day++) {
        await passDays(1)
        if (restarts) await restart(0)
        await visit(0, 'bob')
        left.push(await copiesOf('ann'))
      }
      t.same(left, [1, 1, 1, 1, 1, 1, restarts ? 1 : 0, 0])
    },
  )

for (const most of [2, 5])
  t.test(`with ${most} places and daily restarts, the copies of a small game expire`, async (t) => {
    const { copiesOf, mesh, passDays, restart, servers, visit } = await network(t, ['lone'], { most })
    await visit(0, 'ann')
    for (let day = 0; day < 21; day++) {
      await visit(0, 'bob')
      await passDays(1)
      await restart(0)
    }
    await visit(0, 'bob')
    const times = (await mesh.passUntil(servers[0]!.players.earlier('bob'))).map(({ timeMs }) => timeMs)
    t.ok(times[0]! - times.at(-1)! <= 14 * DAY_MS, 'of a player who stays')
    t.equal(await copiesOf('ann'), 0, 'of a player who has left')
  })

t.test('a lone server whose date is set forward day by day keeps the earlier saves', async (t) => {
  const { copiesOf, jump, visit } = await network(t, ['lone'])
  await visit(0, 'ann')
  for (let day = 1; day <= 10; day++) {
    jump(0, 1)
    await visit(0, 'bob')
  }
  t.equal(await copiesOf('ann'), 1)
})

t.test('a lone server whose clock is ahead for a second time keeps the earlier saves', async (t) => {
  const { copiesOf, jump, passDays, restart, visit } = await network(t, ['lone'])
  jump(0, 46)
  for (let day = 1; day <= 9; day++) {
    await visit(0, 'bob')
    await passDays(1)
  }
  jump(0, -46)
  await visit(0, 'ann')
  jump(0, 46)
  await visit(0, 'bob')
  t.equal(await copiesOf('ann'), 1)
  await restart(0)
  await visit(0, 'bob')
  t.equal(await copiesOf('ann'), 1, 'also after a restart')
})

t.test(
  'a server that is ahead and restarts without its peer keeps the earlier saves for their week',
  async (t) => {
    const { copiesOf, jump, mesh, passDays, restart, servers, visit } = await network(t, ['wrong', 'right'])
    jump(0, 46)
    await restart(0)
    for (let day = 1; day <= 9; day++) {
      await passDays(1)
      await visit(0, 'bob')
      await visit(1, 'ann')
    }
    const before = await copiesOf('ann')
    t.ok(before >= 7)
    await mesh.passUntil(servers[1]!.stop())
    await restart(0)
    await visit(0, 'bob')
    t.equal(await copiesOf('ann'), before)
    for (let day = 1; day <= 7; day++) await passDays(1)
    await visit(0, 'bob')
    t.equal(await copiesOf('ann'), 0)
  },
)

t.test('a server that is ahead and cut off for weeks keeps the fresh copies of its peer', async (t) => {
  const { copiesOf, jump, mesh, passDays, restart, visit } = await network(t, ['right', 'wrong'])
  await visit(1, 'bob')
  mesh.cut('right', 'wrong')
  jump(1, 46)
  await restart(1)
  for (let day = 1; day <= 20; day++) {
    await passDays(1)
    await visit(0, `guest-${day}`)
    if (day >= 9) await visit(1, 'bob')
  }
  const left = await Promise.all([12, 14, 20].map((day) => copiesOf(`guest-${day}`)))
  t.same(left, [0, 1, 1])
})

for (const names of [['lone'], ['first', 'second', 'third']])
  t.test(`the copies of a clock that is years behind last a week, on ${names.length} servers`, async (t) => {
    const { copiesOf, jump, passDays, restart, visit } = await network(t, names)
    const wrong = names.length - 1
    const playDays = async (days: number) => {
      for (let day = 1; day <= days; day++) {
        await passDays(1)
        await visit(0, 'bob')
      }
    }
    await playDays(10)
    jump(wrong, -700)
    await restart(wrong)
    await visit(wrong, 'ann')
    // It is corrected to a wrong time zone.
    jump(wrong, 700 - 3 / 24)
    await restart(wrong)
    await visit(wrong, 'eve')
    await playDays(7)
    t.equal(await copiesOf('ann'), 1)
    await playDays(3)
    t.equal(await copiesOf('ann'), 0)
  })

t.test('one logout on a clock that is years ahead delays no expiry', async (t) => {
  const { copiesOf, jump, passDays, restart, visit } = await network(t, ['lone'])
  jump(0, 700)
  await visit(0, 'eve')
  jump(0, -700)
  await restart(0)
  await visit(0, 'ann')
  for (let day = 1; day <= 20; day++) {
    await passDays(1)
    await visit(0, 'bob')
    if (day === 8) t.equal(await copiesOf('ann'), 0)
  }
})

t.test('a clock that was once behind does not delay the end of acceptances', async (t) => {
  const { jump, mesh, passDays, restart, servers } = await network(t, ['right', 'wrong'])
  for (const days of [-300, 300]) {
    jump(1, days)
    await restart(1)
    await mesh.pass(10_000)
  }
  const { environment, gossip, registry } = coreOf(servers[0]!.node)
  t.ok(environment.clock.wallMs() - gossip.time.nowMs() > 299 * DAY_MS, 'the time of the mesh stays behind')
  const acceptedAfter = async (player: string) => {
    await mesh.passUntil(servers[0]!.node.saves.acceptances.accept({ player }, {}))
    return registry.parts.store.list('accepted-save/').map(({ key }) => key)
  }
  await acceptedAfter('ann')
  await passDays(31)
  t.same(await acceptedAfter('bob'), ['accepted-save/player:bob'])
})

t.test('two servers that share a wrong clock remove no earlier save of a third', async (t) => {
  const { copiesOf, jump, passDays, restart, visit } = await network(t, ['right', 'one', 'two'])
  for (const wrong of [1, 2]) {
    jump(wrong, 46)
    await restart(wrong)
  }
  await visit(1, 'bob')
  for (let day = 1; day <= 8; day++) await passDays(1)
  await visit(0, 'ann')
  await visit(1, 'bob')
  t.equal(await copiesOf('ann'), 1)
})

t.test('a server whose clock runs away from those of its mesh removes no earlier save', async (t) => {
  const { copiesOf, jump, visit } = await network(t, ['right', 'wrong'])
  await visit(0, 'ann')
  for (let day = 1; day <= 10; day++) {
    jump(1, 1)
    await visit(1, 'bob')
  }
  t.equal(await copiesOf('ann'), 1)
})

for (const [wrong, days] of [
  [2, 46],
  [1, -46],
] as const)
  t.test(`an outdated save is noticed although one of three clocks is off by ${days} days`, async (t) => {
    const { jump, mesh, servers, visit } = await network(t, ['first', 'second', 'third'])
    const store = servers[0]!.players.of('ann')
    jump(wrong, days)
    await visit(0, 'ann')
    const outdated = (await mesh.passUntil(store.read()))!
    await visit(1, 'ann')
    // The loss of one short session would pass for a failover.
    await mesh.pass(10_000)
    await visit(1, 'ann')
    const replaces = (await mesh.passUntil(store.read()))!.mark
    await mesh.passUntil(store.write({ state: outdated.state, mark: outdated.mark! }, { replaces }))
    await t.rejects(visit(2, 'ann'), { code: 'SAVE_UNVERIFIABLE', message: /outdated copy/ })
  })
