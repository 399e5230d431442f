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

t.test('a hub that differed in an earlier round has no say, since it may have been repaired', async (t) => {
  const repairs = new Repairs()
  const mismatch = { partition: '', replica: 'w@1', isEqual: false, isOwn: false, writer: undefined }
  const judge = (peer: string) => repairs.judge({ ...mismatch, peer, difference: 5 }).type
  judge('a')
  t.same([repairs.nextRound(), repairs.nextRound()], [true, false], 'all hubs are asked once')
  t.same([judge('b'), judge('a')], ['undecided', 'request'])
})
