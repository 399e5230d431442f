import child from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import t from 'tap'
import { createRealDisk } from '../../src/platform/real-disk.js'

const disk = createRealDisk()

t.test('a file system that cannot sync a directory is used, with one warning', async (t) => {
  const directory = t.testdir()
  let code = 'EINVAL'
  t.capture(fs, 'fsync', (_: number, done: fs.NoParamCallback) =>
    done(Object.assign(new Error(`${code}: fsync`), { code })),
  )
  const warned = once(process, 'warning')
  await disk.syncDirectory(directory)
  t.match(await warned, [{ code: 'SILO_MESH_NO_DIRECTORY_SYNC', message: /cannot sync directories/ }])
  for (code of ['ENOTSUP', 'EOPNOTSUPP', 'ENOSYS']) await disk.syncDirectory(directory)
  code = 'EIO'
  await t.rejects(
    disk.syncDirectory(directory),
    { code: 'DISK_FAILED' },
    'a disk that fails is no such file system',
  )
})

t.test(
  'a lock request that hangs ends with its cause',
  { skip: process.platform !== 'linux' && 'Linux uses flock' },
  async (t) => {
    const { spawn } = child
    t.teardown(() => {
      child.spawn = spawn
      syncBuiltinESMExports()
    })
    child.spawn = ((_: string, __: string[], options: child.SpawnOptions) =>
      spawn('sleep', ['600'], { ...options, env: process.env })) as typeof spawn
    syncBuiltinESMExports()
    const directory = t.testdir()
    await t.rejects(disk.lock(directory), { code: 'DISK_FAILED', message: /has not answered a lock request/ })
    child.spawn = spawn
    syncBuiltinESMExports()
    const lock = await disk.lock(directory)
    await lock.release()
  },
)
