/** The compiler rebuilds only what has changed, and leaves the output of a deleted source. Then all of `dist` goes. */
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')
const outputs = existsSync(dist) ? readdirSync(dist, { recursive: true }) : []
const hasOrphan = outputs
  .filter((name) => /^(src|simulation|scripts|test)[\\/].*\.(js|json)$/.test(name))
  .some((name) => !existsSync(join(root, name.replace(/\.js$/, '.ts'))))
if (hasOrphan) rmSync(dist, { recursive: true })
