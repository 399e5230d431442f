import t from 'tap'
import { MemoryBackend } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'
import { delayedBackend, type Way } from './delayed-backend.js'

for (const ends of ['early in', 'late in', 'after'] as const)
  t.test(
    `a lock whose operation ends ${ends} an outage that costs its lease is free soon after both`,
    async (t) => {
      const mesh = new TestMesh()
      t.teardown(() => mesh.stop())
      const memory = new MemoryBackend()
      const way: Way = { roundTripMs: 2 }
      const start = (id: string) => mesh.start(id, { backend: delayedBackend(mesh, memory, id, way) })
      const [lobby, mine] = [await start('lobby'), await start('mine')]
      const patient = { timeoutMs: 60_000 }
      await mesh.pass(10_000)
      const events: string[] = []
      const hold = async () => {
        events.push('held')
        await mesh.sleep('lobby', { 'early in': 1_000, 'late in': 11_000, after: 19_000 }[ends])
        events.push('ended')
      }
      const first = lobby.provider.executeAtomic('auction', hold, patient).then(
        () => 'done',
        ({ code }) => code,
      )
      await until(() => events.length, { mesh })
      const second = mine.provider.executeAtomic('auction', () => events.push('next'), patient)
      await mesh.pass(300)
      way.isDown = true
      await mesh.pass(12_000)
      way.isDown = false
      // The store opens again after some seconds, and then gives each lease a new term of ten.
      await mesh.pass(9_000)
      t.same(events, ['held', 'ended', 'next'])
      t.equal(await first, ends === 'early in' ? 'done' : 'LOCK_LOST')
      await mesh.passUntil(second)
    },
  )
