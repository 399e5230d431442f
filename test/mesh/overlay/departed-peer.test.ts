import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

t.test('with tiers, a configured peer is dialled again after its server has departed', async (t) => {
  await using mesh = new TestMesh()
  const start = (host: string, options = {}) =>
    mesh.start(host, { tiersAbove: 2, found: false, listen: { host, port: 7000 }, ...options })
  const first = await start('first', { dataDir: undefined, durability: 'memory' })
  const others = [await start('a'), await start('b'), await start('c')]
  await mesh.pass(5_000)
  await mesh.passUntil(first.stop())
  await mesh.pass(20_000)
  t.ok(others.every((node) => coreOf(node).overlay.hasTiers))
  const again = await start('first', { dataDir: undefined, durability: 'memory', peers: [] })
  await until(() => again.status().links > 0, { mesh })
})
