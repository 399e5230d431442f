import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import t, { type Test } from 'tap'
import { diskSpace } from '../../src/platform/disk-space.js'

const VIRTIOFS = { type: 0x65735546, bsize: 1_048_576, blocks: 1_000, bavail: 10 }

function imitate(t: Test, found: object): void {
  const { statfs } = fs.promises
  const use = (replacement: unknown) => {
    Object.assign(fs.promises, { statfs: replacement })
    syncBuiltinESMExports()
  }
  use(async () => found)
  t.teardown(() => use(statfs))
}

t.test('space is counted in fragments', async (t) => {
  imitate(t, { ...VIRTIOFS, frsize: 512 })
  t.same(await diskSpace('.'), { freeBytes: 5_120, totalBytes: 512_000 })
})

t.test('also if Node.js does not report their size', { skip: process.platform !== 'linux' }, async (t) => {
  const directory = t.testdir()
  const fragment = Number(execFileSync('stat', ['--file-system', '--format=%S', directory]))
  imitate(t, VIRTIOFS)
  t.same(await diskSpace(directory), { freeBytes: 10 * fragment, totalBytes: 1_000 * fragment })
  t.equal(await diskSpace(`${directory}/absent`), undefined, 'an unknown size is not guessed')
})
