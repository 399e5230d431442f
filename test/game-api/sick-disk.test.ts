import t from 'tap'
import { Metrics } from '../../src/admin/http/metrics.js'
import { ServedNode } from '../../src/admin/served-node.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, move } from './virtual-game.js'

const GEM = 'game:gem'

t.test(
  'a node with a hung disk interrupts requests, resumes them once, and shows all in its metrics',
  async (t) => {
    await using mesh = new TestMesh()
    await mesh.start('lobby')
    const node = await mesh.start('mine', { outlastDisk: true })
    const metrics = new Metrics(new ServedNode(node))
    const lines = async (pattern: RegExp) =>
      (await metrics.render()).split('\n').filter((line) => !line.startsWith('#') && pattern.test(line))
    await mesh.pass(5_000)
    const { begin, call, runner } = gameOf(mesh, node)
    const { mark: session, position } = await call({ op: 'saves.open', scope: { player: 'ann' } })
    await call({ op: 'saves.confirm', session, position })
    await call(move('take', GEM, 1, { session }))
    t.strictSame(await lines(/logins_total|open_sessions|short_takes_total/), [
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
