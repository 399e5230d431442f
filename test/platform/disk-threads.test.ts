import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import fs, { closeSync, openSync, readdirSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import { FileNotFoundError } from '../../src/base/model/errors.js'
import { readTextFile, writeTextFile } from '../../src/base/util/text-file.js'
import { createRealDisk } from '../../src/platform/real-disk.js'

const skip = process.platform === 'win32' && 'Windows has no named pipes that block a thread'

t.test('a data directory that hangs leaves saves and name lookups their threads', { skip }, async (t) => {
  const directory = t.testdir({ data: {}, saves: {} })
  const disk = createRealDisk()
  const lock = await disk.lock(join(directory, 'data'))
  // Opening a pipe that nobody writes to blocks a thread, as a hung disk does.
  const pipe = join(directory, 'data/pipe')
  execFileSync('mkfifo', [pipe])
  let ended = 0
  const hung = Array.from({ length: 8 }, () => disk.openRead(pipe).finally(() => ended++))

  const ofSaves = createRealDisk()
  await writeTextFile(ofSaves, { directory: join(directory, 'saves'), name: 'ann' }, 'saved')
  t.equal(await readTextFile(ofSaves, join(directory, 'saves/ann'), 100), 'saved')
  t.ok((await lookup('localhost')).address)
  t.equal(ended, 0)

  const writer = openSync(pipe, 'r+')
  for (const file of await Promise.all(hung)) await file.close()
  closeSync(writer)
  await lock.release()
})

t.test('so do the checks of its free space, and of its lock on a network mount', async (t) => {
  const directory = t.testdir()
  const disk = createRealDisk()
  const NFS = 0x6969
  const statfsCalls = t.capture(fs.promises, 'statfs', async () => ({ type: NFS }))
  syncBuiltinESMExports()
  t.teardown(() => {
    statfsCalls.restore()
    syncBuiltinESMExports()
  })
  const lock = await disk.lock(directory)
  t.equal(statfsCalls().length, 1, 'the start asks for the type of the file system')
  const openCalls = t.capture(fs, 'open', fs.open)

  t.ok((await disk.space?.(directory))?.totalBytes)
  t.equal(await lock.isHeld?.(), true)
  rmSync(join(directory, readdirSync(directory).find((name) => name.startsWith('run-'))!))
  t.equal(await lock.isHeld?.(), false)
  t.same([statfsCalls(), openCalls()], [[], []], 'none of that has taken a shared thread')
  await lock.release()
})

t.test('files of any size, and errors, pass the threads unchanged', async (t) => {
  const directory = t.testdir()
  const disk = createRealDisk()
  const lock = await disk.lock(directory)
  const chunks = [3, 5_000_000, 0, 4_000_001].map((length) => randomBytes(length))
  const whole = Buffer.concat(chunks)
  const written = await disk.openAppend(`${directory}/large`)
  await written.append(chunks, { durable: true })
  await written.close()

  const file = await disk.openRead(`${directory}/large`)
  const reads = [0, 1, 2, 3, 4, 5].map((offset) => file.read(offset, whole.length))
  await Promise.all([file.close(), file.close()])
  for (const [offset, read] of reads.entries())
    t.ok(whole.subarray(offset).equals(await read), 'a close waits for it')
  await t.rejects(file.read(0, 1), /is closed/)
  await t.rejects(disk.openRead(`${directory}/absent`), FileNotFoundError)
  await lock.release()
})
