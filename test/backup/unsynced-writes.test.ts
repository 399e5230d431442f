import fs from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { override } from '../../simulation/override.js'
import { fixLiveDirectory } from '../../src/backup/copy-files.js'
import { DiskError } from '../../src/base/model/errors.js'
import { classifyNames, segmentName } from '../../src/durable/journal/file-names.js'
import { SegmentFile } from '../../src/durable/journal/segment-file.js'
import { createRealDisk } from '../../src/platform/real-disk.js'
import { silo } from '../cli/harness.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { GEM, smallGame } from './backup-game.js'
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
  const { exitCode, stderr } = await silo(['backup', 'create', backup, '--storages-only', '-d', dataDir])
  return { exitCode, syncs, warns: /may not keep the last writes/.test(stderr) }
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

t.test('a server whose journal has failed is backed up with a warning', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { backup, node } = await smallGame(mesh, inFolder(mesh).stores)
  const undo = override(SegmentFile.prototype, 'append', () => () => Promise.reject(new DiskError('EIO')))
  node.storage('vault').deposit(GEM, 1)
  await t.rejects(node.flush(), { code: 'JOURNAL_FAILED' })
  undo()
  t.match(await silo(['backup', 'create', backup, '--storages-only', '-d', join(mesh.directory, 'a')]), {
    exitCode: 0,
    stderr: /may not keep the last writes of this backup: its journal has failed/,
  })
  await node.stop().catch(() => undefined)
})

t.test('the original is checked after the copy', async (t) => {
  const root = t.testdir()
  const secureAfter = async (change: (segment: string, directory: string) => void) => {
    const [from, to] = [fs.mkdtempSync(join(root, 'from')), fs.mkdtempSync(join(root, 'to'))]
    const segment = join(from, segmentName(1))
    fs.writeFileSync(segment, 'first second')
    const fixed = await fixLiveDirectory(createRealDisk(), from)
    await fixed.copyTo(to, () => undefined)
    change(segment, from)
    await fixed.secureOriginal(to).finally(fixed.close)
  }
  await t.resolves(secureAfter((segment) => fs.appendFileSync(segment, ' third')))
  await t.resolves(
    secureAfter((segment, directory) => {
      fs.writeFileSync(join(directory, segmentName(2)), 'third')
      fs.rmSync(segment)
    }),
    'a compaction',
  )
  await t.rejects(
    secureAfter((segment) => fs.rmSync(segment)),
    /ENOENT/,
  )
  await t.rejects(
    secureAfter((segment) => fs.truncateSync(segment, 5)),
    /has changed/,
  )
  await t.rejects(
    secureAfter((segment) => fs.writeFileSync(segment, 'first another')),
    /has changed/,
  )
})
