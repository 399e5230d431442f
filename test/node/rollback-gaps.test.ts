import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import type { TestNodeOptions } from '../../src/testing.js'
import { DIAMOND, historyMesh, STEVE } from './history-mesh.js'

const WITHOUT_LEDGER = { ledger: undefined } as unknown as TestNodeOptions

t.test('a run without the ledger option leaves one gap', async (t) => {
  const { mesh, c, search, zone } = await historyMesh(t)
  const first = await zone()
  first.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.passUntil(first.stop())
  for (const options of [WITHOUT_LEDGER, WITHOUT_LEDGER])
    await mesh.passUntil((await zone('zone', options)).stop())
  const sinceMs = coreOf(c).environment.clock.wallMs()
  await mesh.passUntil((await zone()).stop())
  await zone()
  t.match((await search({ sinceMs })).entries, [{ type: 'gap', reason: 'off', serverId: 'zone' }])
})
