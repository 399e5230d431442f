/** `npm run jar`: builds the jar that brings its node, for this platform, and prints its path. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { buildNodeJar } from './play/jar-build.js'
import { ROOT } from './play/sidecar.js'

const directory = join(ROOT, 'integrations', 'java', 'build')
try {
  mkdirSync(directory, { recursive: true })
  console.log(buildNodeJar(directory).jar)
} catch (error) {
  console.error(`the jar could not be built: ${(error as Error).message}`)
  process.exitCode = 1
}
