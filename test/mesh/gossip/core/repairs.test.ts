import t from 'tap'
import { Repairs } from '../../../../src/mesh/gossip/core/repairs.js'

t.test('without the writer, an edge yields only to two hubs that agree', async (t) => {
  const repairs = new Repairs()
  const mismatch = { partition: '', replica: 'w@1', isEqual: false, isOwn: false, writer: undefined }
  const judge = (peer: string, difference?: number) => repairs.judge({ ...mismatch, peer, difference })
  const undecided = { type: 'undecided' }
  t.same([judge('a'), judge('b')], [undecided, undecided], 'a server that is no edge waits for the writer')
  t.same([judge('a', 5), judge('a', 5), judge('b', 6)], [undecided, undecided, undecided])
  t.same(judge('a', 6), { type: 'request', from: 'a' })
  repairs.linkDown('a')
  t.same(judge('b', 6), undecided)
})
