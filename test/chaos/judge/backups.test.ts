import t from 'tap'
import { historyOf } from '../../../src/chaos/core/history/history.js'
import type { Backup } from '../../../src/chaos/core/history/records.js'
import { backupsAreExact } from '../../../src/chaos/core/judge/players/backups.js'

const GEM = 'game:gem'

function findingsOf(backup: Partial<Backup>): string[] {
  const players = { names: ['steve'], saves: 'folder', created: { [GEM]: 64 }, silentMs: 60_000 }
  const history = historyOf([
    {
      type: 'run',
      scenario: 'day',
      title: '',
      seed: 1,
      seconds: 1,
      servers: ['s1', 's2'],
      rested: 9,
      players,
    },
    { type: 'backup', server: 's1', start: 5, exitCode: 0, heldMs: 1, gaps: [], ...backup },
  ])
  return backupsAreExact(history).findings.map(({ text }) => text)
}

t.test('the judge counts a restored backup, and checks its verdict', async (t) => {
  const gaps = ['s2 did not confirm that its hold had lasted']
  t.same(findingsOf({ items: { [GEM]: 64 }, refused: [] }), [])
  t.same(findingsOf({ killed: 's2', gaps, exitCode: 1 }), [])
  t.match(findingsOf({ items: { [GEM]: 65 } }), [/1 game:gem too many/])
  t.match(findingsOf({ items: {} }), [/64 game:gem too few/])
  t.match(findingsOf({ items: { [GEM]: 64 }, refused: ['steve'] }), [/steve need a decision/])
  t.match(findingsOf({ killed: 's2' }), [/does not name s2/])
  t.match(findingsOf({ killed: 's2', gaps }), [/exit code 0/])
  t.match(findingsOf({ gaps, exitCode: 1 }), [/no consistent backup/])
})
