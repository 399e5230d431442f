import fs from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { fixLiveDirectory } from '../../src/backup/copy-files.js'
import { classifyNames, segmentName } from '../../src/durable/journal/file-names.js'
import { createRealDisk } from '../../src/platform/real-disk.js'
import { silo } from '../cli/harness.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { smallGame } from './backup-game.js'
import { inFolder } from './backup-places.js'

/** Backs up a running server. For each fsync of its journal, `syncs` says whether the backup was complete by then. */
async function backUp(t: Test, failure?: string) {
  const mesh = new LoopbackMesh(t)
  const { backup } = await smallGame(mesh, inFolder(mesh).stores)
  const dataDir = join(mesh.directory, 'a')
  const segment = join(dataDir, segmentName(classifyNames(fs.readdirSync(dataDir)).segments.at(-1)!))
  const { ino } = fs.statSync(segment, { bigint: true })
  const syncs: string[] = []
  const { fsync } = fs
  t.teardown(() => Object.assign(fs, { fsync }))
  // The server itself uses fdatasync.
  Object.assign(fs, {
    fsync(descriptor: number, done: fs.NoParamCallback) {
      if (fs.fstatSync(descriptor, { bigint: true }).ino !== ino) return fsync(descriptor, done)
      syncs.push(fs.existsSync(join(backup, 'backup.json')) ? 'complete' : 'incomplete')
      return failure ? done(Object.assign(new Error(failure), { code: failure })) : fsync(descriptor, done)
    },
  })
  const { exitCode, stderr } = await silo(['backup', 'create', backup, '-d', dataDir])
  return { exitCode, syncs, warns: /could not be synced/.test(stderr) }
}

t.test('a backup is complete only once its writes are durable on the server too', async (t) => {
  t.strictSame(await backUp(t), { exitCode: 0, syncs: ['incomplete'], warns: false })
})

t.test('a failing disk is backed up with a warning', async (t) => {
  t.hasStrict(await backUp(t, 'EIO'), { exitCode: 0, warns: true })
})

t.test('a read-only file system needs no warning', async (t) => {
  t.hasStrict(await backUp(t, 'EROFS'), { exitCode: 0, warns: false })
})

t.test('a segment that a compaction has removed needs no sync', async (t) => {
  const directory = t.testdir({ [segmentName(1)]: 'writes' })
  const fixed = await fixLiveDirectory(createRealDisk(), directory)
  await fixed.close()
  fs.rmSync(join(directory, segmentName(1)))
  await t.resolves(fixed.syncOriginal())
})
