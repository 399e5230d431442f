import t from 'tap'
import { stillDue, watchPauses } from '../../src/cli/backup/restore-guards.js'

const at = (now: bigint) => ({ key: 'gem', text: 'gem', now, inBackup: 100n })

t.test('a restore neither passes the backup nor exceeds the change that it has shown', async (t) => {
  const left = (shown: bigint, present: bigint) =>
    stillDue([at(shown)], present === 100n ? [] : [at(present)]).map(({ inBackup, now }) => inBackup - now)
  t.same(
    [30n, 50n, 80n, 100n, 120n].map((present) => left(50n, present)),
    [[50n], [50n], [20n], [], []],
  )
  t.same(
    [170n, 120n, 90n].map((present) => left(150n, present)),
    [[-50n], [-20n], []],
  )
})

t.test('a restore may take long, but gives up after a pause', async (t) => {
  let nowMs = 0
  const requireNoPause = watchPauses({ wallMs: () => nowMs })
  for (nowMs of [30_000, 60_000, 90_000]) t.doesNotThrow(requireNoPause)
  nowMs += 30_001
  t.throws(requireNoPause, { message: /repeat the command/ })
})
