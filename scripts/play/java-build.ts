import { execFileSync, spawnSync } from 'node:child_process'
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

/** Runs Maven in a folder of integrations/. Its output goes to standard error. */
export function maven(folder: string, words: readonly string[], variables = {}): void {
  // On Windows, Maven is a batch file, which only a shell runs.
  const shell = process.platform === 'win32'
  const all = ['--batch-mode', '--quiet', ...words].map((word) => (shell ? `"${word}"` : word))
  const { error, status } = spawnSync('mvn', all, {
    cwd: join(ROOT, 'integrations', folder),
    // A build is too short for the optimising compiler to pay.
    env: { MAVEN_OPTS: '-XX:TieredStopAtLevel=1', ...process.env, ...variables },
    stdio: ['ignore', 2, 2],
    shell,
  })
  if (error) throw new Error('mvn is not installed; on Debian or Ubuntu, run `apt-get install maven`')
  if (status !== 0) throw new Error(`Maven has failed in integrations/${folder}`)
}
