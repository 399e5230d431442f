/** Runs the tests of the backends and the stores with other versions of their drivers than the project's own. */
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { type DriverName, TESTED_DRIVERS } from '../../src/platform/driver-versions.js'
import { ROOT } from '../project.js'

type Installed = Exclude<DriverName, 'better-sqlite3'>

const OF_STORES = [
  'test/save-stores/sql/cuts.test.ts',
  'test/save-stores/sql/save-store.test.ts',
  'test/save-stores/sql/save-store-faults.test.ts',
  'test/save-stores/sql/save-store-waits.test.ts',
]
const TESTS: Record<Installed, readonly string[]> = {
  '@nats-io/jetstream': ['test/backends/nats/nats-backend.test.ts'],
  '@nats-io/transport-node': ['test/backends/nats/nats-backend.test.ts'],
  ioredis: ['test/backends/redis/redis-backend.test.ts', 'test/backends/redis/cluster.test.ts'],
  kysely: ['test/backends/sql/postgres.test.ts', 'test/backends/sql/mariadb.test.ts'],
  mysql2: ['test/backends/sql/mariadb.test.ts', ...OF_STORES],
  pg: ['test/backends/sql/postgres.test.ts', ...OF_STORES],
}
/** The newest versions of some drivers no longer support Node.js 20. */
const NODES = { oldest: [process.execPath], newest: ['npx', '--yes', '--package=node@24', '--', 'node'] }
const { devDependencies, peerDependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))

function run(
  cwd: string,
  [program, ...words]: readonly string[],
): Promise<{ failed: boolean; output: string }> {
  return new Promise((resolve) => {
    execFile(program!, words, { cwd, maxBuffer: 2 ** 26 }, (error, stdout, stderr) =>
      resolve({ failed: error !== null, output: stdout + stderr }),
    )
  })
}

/** The copy lies inside the project, so that it finds all other packages further up. */
async function copyWith(t: Test, packages: readonly string[]): Promise<string> {
  mkdirSync(join(ROOT, '.tap'), { recursive: true })
  const folder = mkdtempSync(join(ROOT, '.tap', 'drivers-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'package.json'), '{}')
  const { failed, output } = await run(folder, [
    'npm',
    'install',
    '--ignore-scripts',
    '--prefer-offline',
    ...packages,
  ])
  if (failed) throw new Error(output)
  for (const path of ['package.json', 'dist', 'scripts', 'test'])
    cpSync(join(ROOT, path), join(folder, path), {
      recursive: true,
      filter: (file) => !/\.(map|d\.ts)$/.test(file),
    })
  return folder
}

t.test('npm installs the package beside every version of a driver', async (t) => {
  t.same([...new Set(Object.values(peerDependencies))], ['*'])
})

for (const end of ['oldest', 'newest'] as const)
  t.test(`the ${end} versions that the manual names`, async (t) => {
    const all = (Object.keys(TESTS) as Installed[]).map((name) => ({
      name,
      version: TESTED_DRIVERS[name][end],
    }))
    const manual = readFileSync(join(ROOT, 'docs/operations/deploying.md'), 'utf8')
    for (const { name, version } of all)
      t.match(
        manual.split('\n').find((line) => line.startsWith(`| \`${name}\``)),
        version,
      )
    const folder = await copyWith(
      t,
      all.map(({ name, version }) => `${name}@${version}`),
    )
    // The slow suite has run with the project's own versions.
    const others = all.filter(({ name, version }) => version !== devDependencies[name])
    const files = new Set(others.flatMap(({ name }) => TESTS[name]))
    const { failed, output } = await run(folder, [...NODES[end], 'scripts/test.mjs', '--no-build', ...files])
    t.comment(output.replace(/^\.\.\. .*\n/gm, '').replace(/^# \{.*\n/m, ''))
    t.notOk(failed, output.match(/^(FAILED| *not ok).*/gm)?.join('; ') ?? 'pass their tests')
  })

t.test(
  'an older driver gets one warning when it is used, and is refused only for what it lacks',
  async (t) => {
    const folder = await copyWith(t, ['pg@8.7.3', 'ioredis@4.28.5', 'kysely@0.16.11'])
    const program = `
    import pg from 'pg'
    import { postgresSaves } from 'silo-mesh'
    import { PostgresBackend } from 'silo-mesh/postgres'
    import { RedisBackend } from 'silo-mesh/redis'
    if (process.argv[2] === 'use') {
      for (const table of ['players', 'worlds']) postgresSaves(new pg.Pool(), table)
      for (const Backend of [RedisBackend, PostgresBackend])
        await new Backend().connect({}).catch((error) => console.log(error.code, error.message))
    }`
    writeFileSync(join(folder, 'game.js'), program)
    t.same(await run(folder, [process.execPath, 'game.js']), { failed: false, output: '' })
    const { output } = await run(folder, [process.execPath, 'game.js', 'use'])
    t.same(output.match(/(?<=Warning: silo-mesh is tested with )\S+|(?<=this program has )[\d.]+\d/g), [
      'pg',
      '8.7.3',
      'ioredis',
      '4.28.5',
      'kysely',
      '0.16.11',
    ])
    t.match(output, /CONFIG_INVALID the installed version of ioredis lacks Redis, .*install one from/)
    t.match(output, /CONFIG_INVALID the installed version of kysely lacks \w+, /)
    rmSync(join(folder, 'node_modules', 'kysely'), { recursive: true })
    t.match(
      (await run(folder, [process.execPath, 'game.js', 'use'])).output,
      /the installed version of pg lacks a function as its option stream/,
    )
  },
)
