/**
 * `npm run jar`: builds the jar that brings its node, for this platform, and prints its path. With `--check` a game
 * starts from it, and `--install` puts it into the local Maven repository.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildNodeJar, installNodeJar } from './play/jar-build.js'
import { ROOT } from './play/sidecar.js'

const directory = join(ROOT, 'integrations', 'java', 'build')
try {
  const { values } = parseArgs({ options: { check: { type: 'boolean' }, install: { type: 'boolean' } } })
  mkdirSync(directory, { recursive: true })
  const { classes, jar } = buildNodeJar(directory, values.check ? ['embedded'] : [])
  if (values.check) check([jar, classes].join(delimiter))
  if (values.install) installNodeJar(jar)
  console.log(jar)
} catch (error) {
  console.error(`the jar could not be built: ${(error as Error).message}`)
  process.exitCode = 1
}

/** The game deposits an item whenever it stops, so its second run must count two. */
function check(classPath: string): void {
  const folder = mkdtempSync(join(tmpdir(), 'silo-mesh-jar-'))
  try {
    for (const count of [1, 2]) {
      const output = execFileSync('java', ['-cp', classPath, 'Host', folder], {
        env: { ...process.env, INVITE: 'found' },
        encoding: 'utf8',
        timeout: 300_000,
      })
      if (!output.trim().endsWith(`last ${count}`)) throw new Error(`a game does not run on it: ${output}`)
    }
  } finally {
    rmSync(folder, { recursive: true, maxRetries: 5 })
  }
}
