import t from 'tap'
import { CrdtCounter } from '../../src/index.js'
import { until } from '../until.js'
import { LoopbackMesh } from './loopback-mesh.js'

t.test('the counter of an item is what the servers have put in and taken out', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { a, b } = await mesh.linked({ a: {}, b: {} })
  const [atA, atB] = [a.storage('vault'), b.storage('vault')]
  t.equal(atA.counter('diamond').value, 0n)
  atA.deposit('diamond', 100)
  t.equal(atA.counter('diamond').value, 0n, 'not durable yet')
  await atA.tryWithdraw('diamond', 30)!.durable
  const kept = atA.counter('diamond')
  t.equal(kept.value, 70n)
  atB.deposit('diamond', 5)
  await until(() => atA.quantity('diamond') === 75n && atB.quantity('diamond') === 75n)
  await Promise.all([a.flush(), b.flush()])
  t.ok(atA.counter('diamond').equals(atB.counter('diamond')))
  t.ok(kept.merge(atB.counter('diamond')).equals(atB.counter('diamond')), 'an older copy adds nothing')
  const shares = Object.values(atB.counter('diamond').toJSON().shares)
  t.match(shares, [
    { deposits: '100', withdrawals: '30' },
    { deposits: '5', withdrawals: '0' },
  ])
  t.ok(atB.counter('diamond') instanceof CrdtCounter)
})
