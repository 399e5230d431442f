import t from 'tap'
import { Metrics } from '../../src/admin/http/metrics.js'
import { ServedNode } from '../../src/admin/served-node.js'
import { coreOf } from '../../src/node/internals.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { until } from '../until.js'
import { gameOf, move } from './virtual-game.js'

const GEM = 'game:gem'

t.test(
  'a node with a hung disk interrupts requests, resumes them once, and shows all in its metrics',
  async (t) => {
    await using mesh = new TestMesh()
    await mesh.start('lobby')
    const node = await mesh.start('mine')
    const metrics = new Metrics(new ServedNode(node))
    const lines = async (pattern: RegExp) =>
      (await metrics.render()).split('\n').filter((line) => !line.startsWith('#') && pattern.test(line))
    await mesh.pass(5_000)
    const atStart = await lines(/logins_total|short_takes_total/)
    t.same(
      atStart.filter((line) => !line.endsWith(' 0')),
      [],
    )
    t.ok(atStart.includes('silo_mesh_logins_total{save="player",outcome="SAVE_IN_USE"} 0'))
    const { begin, call, runner } = gameOf(mesh, node)
    const { mark: session, position } = await call({ op: 'saves.open', scope: { player: 'ann' } })
    await call({ op: 'saves.confirm', session, position })
    await call(move('take', GEM, 1, { session }))
    t.equal((await lines(/logins_total|short_takes_total/)).length, atStart.length, 'no counter appears late')
    t.strictSame(await lines(/(logins|short_takes)_total.* [1-9]|open_sessions/), [
      'silo_mesh_logins_total{save="player",outcome="opened"} 1',
      'silo_mesh_open_sessions{save="player"} 1',
      'silo_mesh_open_sessions{save="world"} 0',
      'silo_mesh_short_takes_total{taker="player",reason="storage-lacks"} 1',
    ])

    mesh.stallDisk('mine')
    const request = {
      client: 'game',
      sequence: (await runner.lastSequence('game')) + 1,
      operations: [move('deposit', GEM, 5, { session })],
    }
    const refusal = { code: 'OVERLOADED', message: /disk of this server has not answered/ }
    await t.rejects(mesh.passUntil(begin(request), { timeoutMs: 8_000 }), refusal)
    await t.rejects(mesh.passUntil(begin(request), { timeoutMs: 10 }), refusal)
    t.strictSame(await lines(/(disk_condition|stepped_aside).* 1$/), [
      'silo_mesh_disk_condition{condition="hung"} 1',
      'silo_mesh_stepped_aside 1',
    ])
    mesh.heal()
    await mesh.pass(5_000)
    t.match(await mesh.passUntil(begin(request)), [{ amount: '5' }])
    t.equal(node.storage('vault').quantity(GEM), 5n)
  },
)

for (const disk of ['well', 'slow'])
  t.test(
    `a node that is still aside with a ${disk} disk refuses a login, and a move only if that is slow`,
    async (t) => {
      await using mesh = new TestMesh()
      await mesh.start('lobby')
      const node = await mesh.start('mine')
      const { health } = coreOf(node).disk
      await mesh.pass(5_000)
      const { begin, runner } = gameOf(mesh, node)
      const write = () => mesh.passUntil(node.storage('other').deposit(GEM, 1).durable)
      mesh.stallDisk('mine', { syncMs: 2_000 })
      for (let writes = disk === 'slow' ? 4 : 0; writes > 0; writes--) await write()
      mesh.heal()
      await write()
      mesh.stallDisk('mine')
      node.storage('other').deposit(GEM, 1)
      await until(() => health.isAside, { mesh })
      mesh.heal()
      await until(() => !health.isStuck, { mesh })
      t.match(health, { isAside: true, isSlow: disk === 'slow' })

      const requestOf = async (operation: object) => ({
        client: 'game',
        sequence: (await runner.lastSequence('game')) + 1,
        operations: [operation],
      })
      const refused = [{ error: { code: 'OVERLOADED' } }]
      const login = await requestOf({ op: 'saves.open', scope: { player: 'ann' } })
      t.match(await mesh.passUntil(begin(login)), refused)
      const deposit = await requestOf(move('deposit', GEM, 5))
      if (disk === 'well') await t.rejects(mesh.passUntil(begin(deposit)), { code: 'OVERLOADED' })
      else t.match(await mesh.passUntil(begin(deposit)), refused)
      await until(() => !health.isAside, { mesh })
      t.match(await mesh.passUntil(begin(deposit)), disk === 'well' ? [{ amount: '5' }] : refused)
      t.equal(node.storage('vault').quantity(GEM), disk === 'well' ? 5n : 0n)
    },
  )
