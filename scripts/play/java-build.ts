import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { findProgram } from './program.js'
import { ROOT } from './sidecar.js'

const SOURCE = join(ROOT, 'integrations', 'java')
const STRICT = ['-encoding', 'UTF-8', '--release', '17', '-Xlint:all', '-Xdoclint:all,-missing', '-Werror']

/**
 * Compiles the Java client and the given folders of integrations/java into a directory, with every warning as an error.
 * Returns the class path, which has the client as the jar that a plugin would use.
 */
export function buildJava(directory: string, folders: readonly string[]): string {
  findProgram(
    ['javac'],
    'install a JDK 17 or later, on Debian or Ubuntu with `apt-get install default-jdk-headless`',
  )
  const sources = (folder: string) =>
    readdirSync(join(SOURCE, folder)).map((name) => join(SOURCE, folder, name))
  const classes = join(directory, 'classes')
  const jar = join(directory, 'silo-mesh-client.jar')
  const run = (command: string, args: string[]) => execFileSync(command, args, { stdio: ['ignore', 2, 2] })
  run('javac', [...STRICT, '-d', classes, ...['src/main/java/silomesh', ...folders].flatMap(sources)])
  run('jar', ['--create', '--file', jar, '-C', classes, 'silomesh'])
  return [jar, classes].join(delimiter)
}
