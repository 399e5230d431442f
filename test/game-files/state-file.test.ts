import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import t from 'tap'
import { DamagedStateError, ForeignStateError } from '../../src/base/model/errors.js'
import { type StateFileOptions, stateFile } from '../../src/game-files/state-file.js'
import { createRealDisk } from '../../src/platform/real-disk.js'

const codec = {
  encode: (text: string) => new TextEncoder().encode(text),
  decode: (bytes: Uint8Array) => new TextDecoder().decode(bytes),
}

t.test('a state comes back with its version, and a save replaces the file', async (t) => {
  const directory = join(t.testdir(), 'states')
  const options: StateFileOptions<string> = { directory, key: 'world/names *', clusterId: 'skyblock', codec }
  const file = stateFile(options)
  t.equal(await file.load(), undefined)
  await file.save({ state: 'one', version: { a: 1 } })
  await file.save({ state: 'two\nlines', version: { a: 2 } })
  t.same(await stateFile(options).load(), { state: 'two\nlines', version: { a: 2 } })
  t.same(readdirSync(directory), ['world%2Fnames%20%2A.state'])
  const path = join(directory, readdirSync(directory)[0]!)
  // A crash has left a part of the next one.
  writeFileSync(`${path}.new`, 'part')
  await file.save({ state: 'three', version: undefined })
  t.same(await file.load(), { state: 'three', version: {} })

  await t.rejects(stateFile({ ...options, clusterId: 'other' }).load(), ForeignStateError)
  const contents = readFileSync(path)
  writeFileSync(path, contents.subarray(0, -1))
  await t.rejects(file.load(), DamagedStateError)
  writeFileSync(path, contents.subarray(0, 20))
  await t.rejects(file.load(), DamagedStateError)
  writeFileSync(path, contents.toString().replace('state 1', 'state 2'))
  await t.rejects(file.load(), ForeignStateError)
  writeFileSync(path, '')
  await t.rejects(file.load(), DamagedStateError)
})

t.test('bad options', async (t) => {
  const options = { directory: t.testdir(), key: '', clusterId: 'skyblock', codec }
  t.throws(() => stateFile(options), { code: 'INVALID_ARGUMENT' })
  t.throws(() => stateFile({ ...options, key: 'x', extra: 1 } as never), { code: 'INVALID_ARGUMENT' })
})

/** The file `Steve.state` of version 0.1, with the state 'old'. */
const FORMER = `{"format":"silo-mesh saved state 1","cluster":"c","key":"Steve","version":{},"bytes":3,"sha256":"cba06b5736faf67e54b07b561eae94395e774c517a7d910a54369e1263ccfbd4"}\nold`

for (const ignoresCase of [false, true]) {
  for (const order of [
    ['Steve', 'steve'],
    ['steve', 'Steve'],
  ]) {
    t.test(
      `${order.join(' and ')} stay apart where case is ${ignoresCase ? 'ignored' : 'kept'}`,
      async (t) => {
        const directory = t.testdir({ [ignoresCase ? 'steve.state' : 'Steve.state']: FORMER })
        const fold = (path: string) =>
          ignoresCase ? join(dirname(path), basename(path).toLowerCase()) : path
        const real = createRealDisk()
        const disk = Object.assign(createRealDisk(), {
          openRead: (path: string) => real.openRead(fold(path)),
          openAppend: (path: string) => real.openAppend(fold(path)),
          rename: (from: string, to: string) => real.rename(fold(from), fold(to)),
          remove: (path: string) => real.remove(fold(path)),
        })
        const fileOf = (key: string) => stateFile({ directory, key, clusterId: 'c', codec, disk })
        const expected: Record<string, string | undefined> = { Steve: 'old', steve: undefined }
        const check = async () => {
          for (const key of order) t.equal((await fileOf(key).load())?.state, expected[key], key)
        }
        await check()
        for (const key of order) {
          await fileOf(key).save({ state: key, version: {} })
          expected[key] = key
          await check()
        }
        t.equal(readdirSync(directory).length, 2)
      },
    )
  }
}
