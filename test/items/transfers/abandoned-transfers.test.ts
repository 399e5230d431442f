import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { AbandonedTransfers } from '../../../src/items/transfers/abandoned-transfers.js'
import { transitName, transitOf } from '../../../src/state/table/namespace.js'

const target = { world: 'nether', storage: 'chest' }
const origin = {
  transferId: '01a209f4-dc5d-754e-985f-200000000000',
  source: { world: undefined, storage: 'mine' },
}

t.test('a transfer that this server does not know counts as deleted only after a barrier', async (t) => {
  let leads = false
  let barrier = (): Promise<void> => Promise.reject(new Error('no majority'))
  const abandoned = new AbandonedTransfers(
    { barrier: () => barrier() },
    { stillLeads: () => leads },
    silentLogger,
  )
  const look = async () => {
    const found = abandoned.has({ origin, target })
    abandoned.verify()
    await turn()
    return found
  }
  t.same([await look(), await look()], [false, false], 'not without a majority')
  barrier = async () => {
    leads = true
  }
  t.same([await look(), await look()], [false, false], 'not if the items had overtaken its creation')
  leads = false
  t.equal(await look(), true)
  t.equal(abandoned.has({ target }), false, 'items of an earlier version have nowhere to return to')
})

t.test(
  'the name of items in transit begins as earlier versions read it, and is no longer than they allow',
  async (t) => {
    t.equal(
      transitName({ origin, target }),
      `\u0001nether\u0001chest\u0001${origin.transferId}\u0001\u0001mine`,
    )
    for (const transit of [
      { origin, target },
      { target, isReturning: true },
      { target, isReturning: false },
    ])
      t.strictSame(transitOf(transitName(transit)), transit)
    const from = (length: number) => ({
      ...origin,
      source: { world: 'w'.repeat(100), storage: 's'.repeat(length) },
    })
    t.ok(transitOf(transitName({ origin: from(234), target }))?.origin, '345 characters of ids fit')
    t.equal(transitName({ origin: from(235), target }), '\u0001nether\u0001chest')
  },
)
