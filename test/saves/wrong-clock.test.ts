// One server's wall clock is wrong by weeks, and nothing that is kept by age goes early.

import t, { type Test } from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { TestMesh } from '../../src/testing.js'
import type { VirtualClock } from '../../src/virtual/clock.js'

const DAY_MS = 86_400_000
const GAME = {
  player: { create: () => ({ bag: {} }), inventory: (hero: { bag: Record<string, number> }) => hero.bag },
}

async function network(t: Test, names: readonly string[]) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const start = (name: string) => mesh.startServer(name, GAME)
  const servers: Awaited<ReturnType<typeof start>>[] = []
  for (const name of names) servers.push(await start(name))
  const visit = async (at: number, id: string) => {
    await mesh.passUntil(servers[at]!.logIn(id).then(({ session }) => session.close()))
    await mesh.pass(3_000)
  }
  return {
    mesh,
    servers,
    visit,
    copiesOf: async (id: string) => (await mesh.passUntil(servers[0]!.players.earlier(id))).length,
    jump: (at: number, days: number) =>
      (coreOf(servers[at]!.node).environment.clock as VirtualClock).serverClock.jump(days * DAY_MS),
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

t.test('earlier saves expire after eight days of play', async (t) => {
  const { copiesOf, jump, visit } = await network(t, ['lone'])
  await visit(0, 'ann')
  const left = []
  for (let day = 1; day <= 9; day++) {
    jump(0, 1)
    await visit(0, 'bob')
    left.push(await copiesOf('ann'))
  }
  t.same([left[6], left[8]], [1, 0])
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
    const replaces = (await mesh.passUntil(store.read()))!.mark
    await mesh.passUntil(store.write({ state: outdated.state, mark: outdated.mark! }, { replaces }))
    await t.rejects(visit(2, 'ann'), { code: 'SAVE_UNVERIFIABLE', message: /outdated copy/ })
  })
