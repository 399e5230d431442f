import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../project.js'

t.test('every package in the lock file has a hash that npm checks', async (t) => {
  const lock = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8'))
  const packages = Object.entries<{ integrity?: string }>(lock.packages).filter(([path]) => path !== '')
  t.ok(packages.length > 0)
  t.same(
    packages.filter(([, { integrity }]) => integrity === undefined).map(([path]) => path),
    [],
  )
})
