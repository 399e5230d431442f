import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, relative, sep } from 'node:path'
import { crc32 } from 'node:zlib'
import { VERSION } from '../../src/version.js'
import { buildJava, maven } from './java-build.js'
import { ROOT } from './sidecar.js'

export const PLATFORM = `${process.platform}-${process.arch}`
/** What the command line needs of this package at run time. */
const OWN_FILES = [
  'package.json',
  'LICENSE',
  'bin',
  'dist/bundle',
  'dist/dashboard',
  'dashboard/index.html',
  'dashboard/style.css',
]
/** Nothing reads these files of a dependency at run time. Its licence stays, whatever its ending. */
const UNUSED_FILE = /^(?!licen[cs]e|notice|copying).*\.([cm]?ts|map|md|bare)$/i
const UNUSED_FOLDER = /^(node_modules|tests?|examples?|benchmarks?|\.github)$/

/**
 * Builds the jar with the Java client, this library and the running Node.js in `directory`, and returns its path.
 * The classes of the given folders of integrations/java are compiled into `classes` beside it.
 */
export function buildNodeJar(
  directory: string,
  folders: readonly string[] = [],
): { jar: string; classes: string } {
  const runtime = join(directory, 'runtime')
  const classes = join(directory, 'classes')
  const resources = join(directory, 'resources')
  for (const stale of [runtime, classes, resources]) rmSync(stale, { recursive: true, force: true })
  buildJava(directory, folders)
  copyNodeJs(runtime)
  copyLibrary(join(runtime, 'silo-mesh'))

  const archive = join(resources, 'silomesh', 'runtime.zip')
  mkdirSync(dirname(archive), { recursive: true })
  execFileSync('jar', ['--create', '--no-manifest', '--file', archive, '-C', runtime, '.'])
  const hash = createHash('sha256').update(readFileSync(archive)).digest('hex').slice(0, 16)
  writeFileSync(join(resources, 'silomesh', 'runtime.properties'), `platform=${PLATFORM}\nhash=${hash}\n`)
  writeFileSync(join(resources, 'silomesh', 'runtime.checksums'), checksumsOf(runtime))
  mkdirSync(join(resources, 'META-INF'))
  cpSync(join(ROOT, 'LICENSE'), join(resources, 'META-INF', 'LICENSE-silo-mesh'))
  cpSync(join(runtime, 'LICENSE-nodejs'), join(resources, 'META-INF', 'LICENSE-nodejs'))

  const jar = join(directory, `silo-mesh-${VERSION}-${PLATFORM}.jar`)
  // The archive inside is compressed already.
  execFileSync('jar', [
    '--create',
    '--no-compress',
    '--file',
    jar,
    '-C',
    classes,
    'silomesh',
    '-C',
    resources,
    '.',
  ])
  for (const used of [runtime, resources]) rmSync(used, { recursive: true })
  return { jar, classes }
}

/** Installs the client in the local Maven repository, and the jar with the node under the platform's classifier. */
export function installNodeJar(jar: string): void {
  maven('java', ['install', '-Dmaven.test.skip', `-Dnode.jar=${jar}`, `-Dnode.platform=${PLATFORM}`])
}

/** A line for each file, by which a start finds those that it has to unpack again. */
function checksumsOf(runtime: string): string {
  return readdirSync(runtime, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(runtime, name)).isFile())
    .map((name) => `${crc32(readFileSync(join(runtime, name)))} ${name.replaceAll(sep, '/')}\n`)
    .join('')
}

function copyNodeJs(runtime: string): void {
  const advice = 'build the jar with a Node.js from nodejs.org'
  const program = realpathSync(process.execPath)
  const variables: Record<string, unknown> = { ...process.config.variables }
  if (Object.entries(variables).some(([name, value]) => name.startsWith('node_shared') && value === true))
    throw new Error(`${program} needs libraries of this machine: ${advice}`)
  // These are its places in the archive for Windows, in the other archives, and in a package for Linux.
  const licence = ['LICENSE', '../LICENSE', '../share/doc/nodejs/LICENSE']
    .map((path) => join(dirname(program), path))
    .find((path) => existsSync(path))
  if (licence === undefined) throw new Error(`the licence of ${program} is not beside it: ${advice}`)
  cpSync(program, join(runtime, process.platform === 'win32' ? 'node.exe' : 'node'))
  cpSync(licence, join(runtime, 'LICENSE-nodejs'))
}

/** Copies the dependencies from `node_modules`, so the jar has the versions of the lock file and needs no network. */
function copyLibrary(target: string): void {
  for (const path of OWN_FILES)
    cpSync(join(ROOT, path), join(target, path), { recursive: true, filter: isUsed(ROOT) })
  // A Set also visits what is added to it during the loop.
  const packages = new Set([ROOT])
  for (const source of packages) {
    const { dependencies, optionalDependencies } = JSON.parse(
      readFileSync(join(source, 'package.json'), 'utf8'),
    )
    const places = createRequire(join(source, 'package.json')).resolve.paths('any')!
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies })) {
      // The optional packages of other platforms are not installed.
      const found = places.map((place) => join(place, name)).find((path) => existsSync(path))
      if (found?.startsWith(ROOT)) packages.add(found)
    }
    if (source !== ROOT)
      cpSync(source, join(target, relative(ROOT, source)), { recursive: true, filter: isUsed(source) })
  }
}

function isUsed(root: string): (path: string) => boolean {
  return (path) => {
    const [top = ''] = relative(root, path).split(sep)
    const isOtherPlatform = basename(dirname(path)) === 'prebuilds' && basename(path) !== PLATFORM
    return !isOtherPlatform && !UNUSED_FOLDER.test(top) && !UNUSED_FILE.test(basename(path))
  }
}
