import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { buildNodeJar, installNodeJar, PLATFORM } from './jar-build.js'
import { maven } from './java-build.js'
import { ROOT } from './sidecar.js'

const JAVA_VERSION = 25
const SYSTEM_JDKS = '/usr/lib/jvm'

/** Builds integrations/minestom against the installed jar, as its author would, and returns the play's command line. */
export function buildMinestom(): string[] {
  const home = findJdk()
  console.error(
    'building the jar, installing it in the local Maven repository, and building integrations/minestom',
  )
  const directory = join(ROOT, 'integrations', 'java', 'build')
  mkdirSync(directory, { recursive: true })
  installNodeJar(buildNodeJar(directory).jar)
  maven('minestom', ['verify', `-Dnode.platform=${PLATFORM}`], { JAVA_HOME: home })
  const target = join(ROOT, 'integrations', 'minestom', 'target')
  return [
    join(home, 'bin', 'java'),
    // The servers live too briefly for the optimising compiler to pay.
    '-XX:TieredStopAtLevel=1',
    '-Dminestom.chunk-view-distance=2',
    '-Dminestom.dispatcher-threads=2',
    '-cp',
    [join(target, 'vault.jar'), join(target, 'test-classes')].join(delimiter),
    'vault.PlayServer',
  ]
}

function findJdk(): string {
  // GitHub's setup-java names each JDK in a variable like JAVA_HOME_25_X64.
  const named = Object.keys(process.env).filter((name) => name.startsWith('JAVA_HOME'))
  const installed = existsSync(SYSTEM_JDKS) ? readdirSync(SYSTEM_JDKS) : []
  const home = [
    ...named.sort().map((name) => process.env[name]!),
    ...installed.map((name) => join(SYSTEM_JDKS, name)),
  ].find((each) => versionOf(each) >= JAVA_VERSION)
  if (home === undefined)
    throw new Error(`Minestom needs a JDK ${JAVA_VERSION}: install one, and set JAVA_HOME to it`)
  return home
}

function versionOf(home: string): number {
  const file = join(home, 'release')
  return existsSync(file) ? Number(/^JAVA_VERSION="(\d+)/m.exec(readFileSync(file, 'utf8'))?.[1]) : 0
}
