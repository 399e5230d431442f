import t from 'tap'
import { HeardRetirements } from '../../../../src/consensus/group/core/heard-retirements.js'

const at = (groupId: string, revision: number, isGone = false) => ({
  groupId,
  revision,
  isGone: () => isGone,
})

t.test('a server is behind until it has applied the highest revision that was ever advertised', async (t) => {
  const retirements = new HeardRetirements()
  retirements.heard({ groupId: 'first', retirementsAt: 0 })
  t.ok(retirements.areApplied(at('', 0)), 'nobody has been retired')
  for (const retirementsAt of [7, 3, 0]) retirements.heard({ groupId: 'first', retirementsAt })
  t.notOk(retirements.areApplied(at('', 0)))
  t.notOk(retirements.areApplied(at('first', 6)))
  t.ok(retirements.areApplied(at('first', 7)))
})

t.test('it waits only for a group that it can still enter', async (t) => {
  const retirements = new HeardRetirements()
  retirements.heard({ groupId: 'moved@1.abcdef.redis', retirementsAt: 7 })
  t.notOk(retirements.areApplied(at('first', 9)), 'it has yet to follow the move')
  t.ok(retirements.areApplied(at('back@2.abcdef.mesh', 1)))
  t.ok(retirements.areApplied(at('', 0, true)))
})
