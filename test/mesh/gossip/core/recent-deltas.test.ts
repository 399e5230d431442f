import t from 'tap'
import { MAX_RECENT_BYTES, RecentDeltas } from '../../../../src/mesh/gossip/core/recent-deltas.js'
import type { Delta } from '../../../../src/state/model/cell.js'

function write(recent: RecentDeltas, replica: string, count: number, bytes = 10): void {
  for (let from = 0; from < count; from++)
    recent.add({ partition: '', replica, from, to: from + 1 } as Delta, new Uint8Array(bytes))
}

t.test('a replica keeps only the deltas that a peer can still get, however much it writes', async (t) => {
  const [young, old] = [new RecentDeltas(), new RecentDeltas()]
  write(young, 'a@1', 8)
  write(old, 'a@1', 1_000)
  t.equal(old.keptBytes, young.keptBytes)
  t.match(old.find('', 'a@1', 992, 1_000), { from: 992, to: 993 })
  t.equal(old.find('', 'a@1', 991, 1_000), undefined)
  t.equal(old.find('', 'a@1', 999, 1_001), undefined, 'the chain must reach what is known')
})

t.test('the deltas of all replicas together are bounded in bytes', async (t) => {
  const recent = new RecentDeltas()
  for (let number = 0; number < 20; number++) write(recent, `s${number}@1`, 8, 100_000)
  t.ok(recent.keptBytes > MAX_RECENT_BYTES / 2 && recent.keptBytes <= MAX_RECENT_BYTES)
  t.equal(recent.find('', 's0@1', 7, 8), undefined)
  t.ok(recent.find('', 's19@1', 0, 8))
})

t.test('the deltas of a replica go with it', async (t) => {
  const recent = new RecentDeltas()
  write(recent, 'a@1', 3)
  const keptOfOne = recent.keptBytes
  write(recent, 'b@1', 3)
  recent.prune((_, replica) => replica === 'b@1')
  t.equal(recent.keptBytes, keptOfOne)
  t.equal(recent.find('', 'a@1', 2, 3), undefined)
})
