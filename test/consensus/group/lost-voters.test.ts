import t from 'tap'
import { LostVoters } from '../../../src/consensus/group/lost-voters.js'

t.test('a learner that knows no voters gives up its group once no other server has one', async (t) => {
  const lost = new LostVoters()
  t.notOk(lost.isLost([], [], false, 0))
  t.notOk(lost.isLost([], [], false, 60_000), 'its leader may return')
  t.notOk(lost.isLost([], [], true, 61_000), 'a heartbeat may be under way')
  t.ok(lost.isLost([], [], true, 62_000))
})

t.test('voters with disks are never given up, and voters without are', async (t) => {
  for (const memoryOnly of [false, true]) {
    const lost = new LostVoters()
    const servers = [{ serverId: 'a', replica: 'a@2', alive: true, departed: false, memoryOnly }]
    lost.observe(['a@1'], (name) =>
      servers.some(({ memoryOnly, serverId }) => serverId === name && memoryOnly),
    )
    t.notOk(lost.isLost(['a@1'], servers, true, 0))
    t.equal(lost.isLost(['a@1'], servers, true, 60_000), memoryOnly)
  }
})
