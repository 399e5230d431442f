import { chmodSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { giveDirectoryTo } from '../../src/platform/temporary-directory.js'

const skip = process.platform === 'win32' && 'Windows has no modes'

t.test('giving a directory away takes no permission from its parent', { skip }, async (t) => {
  const parent = t.testdir({ data: {} })
  for (const [before, after] of [
    [0o1777, 0o1777],
    [0o700, 0o711],
  ] as const) {
    chmodSync(parent, before)
    await giveDirectoryTo(join(parent, 'data'), statSync(parent))
    t.equal(statSync(parent).mode & 0o7777, after)
  }
})
