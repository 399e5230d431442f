/** `npm run tables`: regenerates every generated table and schema. The tests that compare them with the source write them. */
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const writers = readdirSync(join(root, 'test'), { recursive: true })
  .filter((name) => name.endsWith('.test.ts'))
  .map((name) => join('test', name))
  .filter((path) => /UPDATE_TABLES|holdTables/.test(readFileSync(join(root, path), 'utf8')))
const { status } = spawnSync(process.execPath, [join('scripts', 'test.mjs'), ...writers], {
  cwd: root,
  env: { ...process.env, UPDATE_TABLES: '1' },
  stdio: 'inherit',
})
process.exit(status ?? 1)
