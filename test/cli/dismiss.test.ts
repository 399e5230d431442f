import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { servedAlone } from './served.js'

t.test('saves dismiss lists and counts the reports, which doctor then no longer shows', async (t) => {
  const { node, run } = await servedAlone(t)
  const { losses } = coreOf(node)
  losses.add('doubled', 'a sword exists twice')
  losses.add('outdated', 'an older save was loaded')
  t.match((await run(['doctor'])).stdout, /a sword exists twice[\s\S]*saves dismiss/)
  t.match(await run(['saves', 'dismiss']), {
    exitCode: 0,
    stdout: /^\S+: a sword exists twice\n\S+: an older save was loaded\nreports dismissed: 2\n$/,
  })
  t.notMatch((await run(['doctor'])).stdout, /sword|older save/)
  t.equal((await run(['saves', 'dismiss'])).stdout, 'reports dismissed: 0\n')

  const overflow = () => {
    for (let number = 1; number <= 1_030; number++) losses.add('doubled', `loss ${number}`)
  }
  overflow()
  const { stdout } = await run(['saves', 'dismiss'])
  t.match(stdout, /^earlier reports, which only the log has: 6\n\S+: loss 7\n/)
  t.match(stdout, /loss 1030\nreports dismissed: 1030\n$/)
  overflow()
  const { omitted, reports } = JSON.parse((await run(['saves', 'dismiss', '--json'])).stdout)
  t.strictSame([omitted, reports.length], [6, 1_024])
})
