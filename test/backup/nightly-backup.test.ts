import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { folderSaves, plainInventory } from '../../src/index.js'
import { type Ran, silo, temporaryDirectory } from '../cli/harness.js'
import { servedAlone } from '../cli/served.js'
import { ROOT } from '../project.js'
import { until } from '../until.js'

const DEPLOY = join(ROOT, 'deploy')
const skip = process.platform !== 'linux' && 'the job is for Linux'

/** A running server, a player's save, and an empty folder for backups whose name has a space. */
async function deployment(t: Test) {
  const { dataDir, node } = await servedAlone(t)
  const directory = await temporaryDirectory(t)
  const [bin, folder, saves, empty] = ['bin', 'the backups', 'saves', 'empty'].map((name) =>
    join(directory, name),
  ) as [string, string, string, string]
  for (const path of [bin, folder, empty]) mkdirSync(path)
  symlinkSync(join(ROOT, 'bin/silo-mesh.js'), join(bin, 'silo-mesh'))
  const session = await node.saves.open(
    { player: 'ann' },
    { ...folderSaves(saves).of('ann'), ...plainInventory({ 'minecraft:gem': 1 }) },
  )
  await session.close()
  const PATH = [bin, DEPLOY, dirname(process.execPath), process.env.PATH].join(delimiter)
  const execute = ([file, ...words]: readonly string[]) =>
    new Promise<Ran>((resolve) =>
      execFile(
        file!,
        words,
        { env: { ...process.env, PATH, SILO_MESH_DATA_DIR: dataDir } },
        (error, stdout, stderr) => resolve({ exitCode: Number(error?.code ?? 0), stdout, stderr }),
      ),
    )
  const job = (...words: string[]) => execute(['silo-mesh-backup', ...words])
  const names = () =>
    readdirSync(folder)
      .map((name) => name.replace(/-\d{8}T\d{6}Z/, ''))
      .sort()
  return { directory, empty, execute, folder, job, names, saves }
}

t.test(
  'the job keeps the newest backups, the last consistent one, and whatever is not its own',
  { skip },
  async (t) => {
    const { directory, empty, folder, job, names, saves } = await deployment(t)
    const night = async (place: string) => (await job(folder, '2', '--saves', place)).exitCode
    const backupAt = (name: string) => {
      mkdirSync(join(folder, name))
      writeFileSync(join(folder, name, 'backup.json'), '{}')
    }
    backupAt('by-hand')
    backupAt('nightly-000001-20200101T000000Z-before-the-wipe')
    mkdirSync(join(folder, 'nightly-000002-20200101T000000Z'))
    symlinkSync(join(folder, 'by-hand'), join(folder, 'nightly-000003-20200101T000000Z'))
    const foreign = names()
    const own = () => names().filter((name) => !foreign.includes(name))
    // The clock was wrong at this one, and the job was killed during the next.
    backupAt('nightly-000008-29990101T000000Z')
    backupAt('nightly-000009-20200101T000000Z.partial')

    t.same([await night(saves), own()], [0, ['nightly-000008', 'nightly-000009']])
    t.same([await night(empty), own()], [1, ['nightly-000009', 'nightly-000010.inconsistent']])
    const whileInconsistent = ['nightly-000009', 'nightly-000010.inconsistent', 'nightly-000011.inconsistent']
    t.same([await night(empty), own()], [1, whileInconsistent])
    const consistent = readdirSync(folder).find((name) => name.startsWith('nightly-000009'))!
    t.match(await silo(['backup', 'verify', join(folder, consistent)]), {
      exitCode: 0,
      stdout: /^consistent/m,
    })

    const failed = await job(folder, '1', '--saves-command', 'false')
    t.ok(failed.exitCode > 1, `exit code ${failed.exitCode}`)
    t.same(own(), whileInconsistent, 'a failure deletes nothing')
    t.same([await night(saves), own()], [0, ['nightly-000011.inconsistent', 'nightly-000012']])
    t.same(
      names().filter((name) => foreign.includes(name)),
      foreign,
    )
    t.ok(existsSync(join(directory, 'the backups/by-hand/backup.json')))
  },
)

t.test(
  'a command that writes no saves, or in which a program fails, does not displace the last good backup',
  { skip },
  async (t) => {
    const { folder, job, names } = await deployment(t)
    const night = async (command: string) => (await job(folder, '1', '--saves-command', command)).exitCode
    const good = 'echo all > "$SILO_MESH_SAVES/dump"'
    t.same([await night(good), await night('true')], [0, 0])
    t.same([await night(': > "$SILO_MESH_SAVES/dump"'), names()], [0, ['nightly-000001', 'nightly-000003']])
    t.same([await night(good), names()], [0, ['nightly-000004']])
    t.same([await night(`false; ${good}`), names()], [1, ['nightly-000004', 'nightly-000005.inconsistent']])
  },
)

t.test('the job refuses bad arguments, and a second run at the same time', { skip }, async (t) => {
  const { directory, folder, job, names, saves } = await deployment(t)
  for (const [words, exitCode, stderr] of [
    [[], 64, /usage/],
    [['', '2', '--saves', saves], 64, /usage/],
    [[folder, '0', '--saves', saves], 64, /from 1 to/],
    [[folder, 'all', '--saves', saves], 64, /from 1 to/],
    [[join(folder, 'unmounted'), '2', '--saves', saves], 73, /mount its volume/],
  ] as const)
    t.match(await job(...words), { exitCode, stderr })
  t.same(names(), [])

  const waiting = join(directory, 'waiting')
  const command = `echo > "$SILO_MESH_SAVES/dump"; echo snapshot fixed; touch '${waiting}'; while [ -e '${waiting}' ]; do sleep 0.1; done`
  const first = job(folder, '2', '--saves-command', command)
  await until(() => existsSync(waiting))
  t.match(await job(folder, '2', '--saves', saves), { exitCode: 75, stderr: /under way/ })
  rmSync(waiting)
  t.same([(await first).exitCode, names()], [0, ['nightly-000001']])
})

t.test('a backup that lacks the saves is kept, but does not count as consistent', { skip }, async (t) => {
  const { folder, job, names } = await deployment(t)
  t.match(await job(folder, '2'), { exitCode: 1, stderr: /NO saves/ })
  t.same(names(), ['nightly-000001.inconsistent'])
})

t.test("the service's command line makes a backup", { skip }, async (t) => {
  const { execute, folder, names, saves } = await deployment(t)
  const unit = readFileSync(join(DEPLOY, 'silo-mesh-backup@.service'), 'utf8')
  const values: Record<string, string[]> = {
    BACKUP_FOLDER: [folder],
    BACKUP_KEEP: [/^Environment=BACKUP_KEEP=(.*)$/m.exec(unit)![1]!],
    BACKUP_FLAGS: ['--saves', saves],
  }
  const words = /^ExecStart=(.*)$/m.exec(unit)![1]!.split(' ')
  const { exitCode } = await execute(words.flatMap((word) => values[word.replace(/[${}]/g, '')] ?? word))
  t.same([exitCode, names()], [0, ['nightly-000001']])
})
