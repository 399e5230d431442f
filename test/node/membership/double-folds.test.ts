import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { findingsOf } from '../../findings.js'
import { until } from '../../until.js'
import { virtualMesh } from '../virtual-mesh.js'

t.test('doctor reports a replacement that has folded what an heir has, also after a restart', async (t) => {
  const mesh = virtualMesh(t)
  const heir = await mesh.start('heir')
  const lost = await mesh.start('lost')
  await mesh.passUntil(lost.ready)
  await mesh.passUntil(lost.storage('vault').deposit('diamond', 16).reached('STRONG'))
  const { replica } = lost.status()
  mesh.crash('lost')
  const writes = coreOf(heir).durableState.partitions.shared.deltaSince(replica, 0, 1e6)!

  // The replacement gets its former writes and no member list, as from a newcomer that had met only the lost server.
  mesh.cut('heir', 'lost')
  const options = { dataDir: '/empty', peers: [], found: false, formerGraceMs: 1_000 }
  const replacement = await mesh.start('lost', options)
  await mesh.passUntil(replacement.ready)
  const { shared } = coreOf(replacement).durableState.partitions
  shared.merge(writes)
  await until(() => shared.folds.isReleased(replica), { mesh })
  await mesh.pass(6_000)
  await mesh.passUntil(heir.members.retire(['lost']))
  await until(() => heir.status().retiring.length === 0, { mesh })
  t.strictSame(findingsOf(heir, 'saves'), [])

  await mesh.passUntil(replacement.stop())
  mesh.heal()
  const linked = await mesh.start('lost', { ...options, peers: [heir.address] })
  await until(() => coreOf(linked).durableState.partitions.gone.isRetired(replica), { mesh })
  await until(() => heir.storage('vault').quantity('diamond'), { is: 32n, mesh })
  await mesh.passUntil(linked.stop())
  t.match(findingsOf(await mesh.start('lost', options), 'saves'), [{ message: /of lost .* may count twice/ }])
})
