import { execFileSync, spawnSync } from 'node:child_process'
import t from 'tap'
import { select } from '../../scripts/ci/select.js'

const tests = new Map([
  ['test/items/saves/quick.test.ts', []],
  ['test/items/saves/session.test.ts', ['src/index.ts']],
  ['test/items/saves/core/rules.test.ts', []],
  ['test/items/keepers/keepers.test.ts', ['src/index.ts']],
  ['test/node/locks.test.ts', ['src/state/table/cells.ts', 'test/items/saves/players.ts']],
  ['test/state/table/shrinking.test.ts', []],
  ['test/save-stores/sql/save-store.test.ts', []],
])
const project = {
  tests,
  slowTests: [...tests.keys()].filter((test) => !test.includes('quick')),
  invariants: [
    'Prose names `items/saves/owner.ts` and `chests`.',
    '| U1 | one | `items/saves/owner.ts` | workload `saves` with checker `conserved` |',
    '| U2 | two | `items/saves/core/take-over.ts` | |',
    '| C6 | three | `items/storage/room.ts` | workload `chests` |',
  ].join('\n'),
  workloads: new Set(['saves', 'chests', 'take-overs']),
  mutants: [{ name: 'takes-over-too-soon', invariant: 'U2', workload: 'take-overs' }],
}
const testsOf = (...files: string[]) => select(files, project).tests
const workloadsOf = (...files: string[]) => select(files, project).workloads
const SAVES = ['test/items/saves/session.test.ts', 'test/items/saves/core/rules.test.ts']

t.test('a change selects the slow tests of its folder, and those that import it', async (t) => {
  t.same(testsOf('src/items/saves/owner.ts'), SAVES)
  t.same(testsOf('src/items/saves/core/take-over.ts'), SAVES, 'a core is tested through its driver too')
  t.same(testsOf('src/items/storage/room.ts'), [...SAVES, 'test/items/keepers/keepers.test.ts'])
  t.same(testsOf('src/state/table/cells.ts'), [
    'test/node/locks.test.ts',
    'test/state/table/shrinking.test.ts',
  ])
  t.same(testsOf('test/items/saves/players.ts'), [...SAVES, 'test/node/locks.test.ts'])
  t.same(testsOf('test/node/locks.test.ts', 'test/items/saves/quick.test.ts'), ['test/node/locks.test.ts'])
  t.same(testsOf('src/save-stores/borrower.ts'), ['test/save-stores/sql/save-store.test.ts'])
  t.same(testsOf('src/index.ts', 'README.md', 'test/node/deleted.test.ts'), [])
})

t.test('a change selects the workloads of the invariants that name it, or else its folder', async (t) => {
  t.same(workloadsOf('src/items/saves/owner.ts'), ['everything', 'saves'])
  t.same(workloadsOf('src/items/saves/core/take-over.ts'), ['everything', 'take-overs'])
  t.same(workloadsOf('src/items/saves/new.ts'), ['everything', 'saves', 'take-overs'])
  t.same(workloadsOf('src/items/new/new.ts'), ['chests', 'everything', 'saves', 'take-overs'])
  t.same(workloadsOf('simulation/workloads/chests.ts'), ['chests', 'everything'])
  t.same(workloadsOf('src/cli/main.ts'), ['everything'])
  t.same(workloadsOf('docs/guide/saves.md', 'test/items/saves/players.ts'), [])
})

t.test('the program lists its steps, and refuses an unknown revision', async (t) => {
  const lines = execFileSync(process.execPath, ['dist/scripts/ci.js', '--list', '--change', 'HEAD'], {
    encoding: 'utf8',
  })
  t.match(lines, /^# quick\nnpx biome check .*\nnpm test /s)
  const refusal = spawnSync(process.execPath, ['dist/scripts/ci.js', '--list', '--change', 'no-such'], {
    encoding: 'utf8',
  })
  t.equal(refusal.status, 64)
  t.match(refusal.stderr, /git cannot compare with no-such/)
})
