import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { DamagedStateError, ForeignStateError } from '../../src/base/model/errors.js'
import { type StateFileOptions, stateFile } from '../../src/persistence/state-file.js'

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
