import { execFileSync } from 'node:child_process'
import type { StatsFs } from 'node:fs'
import t from 'tap'
import { diskSpace } from '../../src/platform/disk-space.js'

const VIRTIOFS = { type: 0x65735546, bsize: 1_048_576, blocks: 1_000, bavail: 10 }

const reporting = (found: object) => ({ statfs: async () => found as StatsFs })

t.test('space is counted in fragments', async (t) => {
  const calls = reporting({ ...VIRTIOFS, frsize: 512 })
  t.same(await diskSpace(calls, '.'), { freeBytes: 5_120, totalBytes: 512_000 })
})

t.test('also if Node.js does not report their size', { skip: process.platform !== 'linux' }, async (t) => {
  const directory = t.testdir()
  const fragment = Number(execFileSync('stat', ['--file-system', '--format=%S', directory]))
  const calls = reporting(VIRTIOFS)
  t.same(await diskSpace(calls, directory), { freeBytes: 10 * fragment, totalBytes: 1_000 * fragment })
  t.equal(await diskSpace(calls, `${directory}/absent`), undefined, 'an unknown size is not guessed')
})
