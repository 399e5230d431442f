import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type * as Library from '../../src/index.js'
import type { OLDEST_PEER_VERSION } from '../../src/version.js'
import { ROOT } from '../project.js'

/** The commit of each release whose data must keep opening, oldest first. */
const RELEASES = {
  // This one also calls itself 0.1.0, but has its methods directly on the node, without groups such as `node.state`.
  '0.1.0-ungrouped': 'd6d64cb',
  '0.1.0': '1eb3c35',
  '0.2.0': '1b639c13',
  '0.3.0': 'a0ff3de7',
  '0.4.0': 'd6dca699',
  '0.5.0': 'f31561ce',
  '0.6.0': 'ac11c8d5',
  '0.7.0': '0241cd7a',
  '0.8.0': '0d578d10',
  '0.9.0': '8b4bd4ed',
  '0.10.0': 'b6e36211',
  '1.0.0': '6dd4ae05',
} as const

type Version = keyof typeof RELEASES
export const VERSIONS = Object.keys(RELEASES) as readonly Version[]
/** The only release that shares a mesh with today's build. */
export const LATEST = '1.0.0' satisfies Version & typeof OLDEST_PEER_VERSION

/** A built package. An earlier release is typed as today's, so a test must use only what that release has. */
export interface Build {
  readonly name: Version | 'today'
  readonly folder: string
  readonly library: typeof Library
  /** The option `defaults` with which the games of a release from 0.8.0 to 0.10.0 are started. */
  readonly defaults?: '0.8' | '0.9' | '0.10'
}

const execute = promisify(execFile)

/** Runs a program to its end. A failure carries its output, since the compiler prints its errors to stdout. */
export function runWithLog(
  file: string,
  words: readonly string[],
  cwd: string,
  variables = {},
): Promise<{ stdout: string; stderr: string }> {
  const options = { cwd, env: { ...process.env, NO_COLOR: '1', ...variables }, timeout: 240_000 }
  return execute(file, words, options).catch((error: Error & { stdout?: string }) => {
    throw new Error(`${error.message}\n${error.stdout ?? ''}`)
  })
}

export async function run(...call: Parameters<typeof runWithLog>): Promise<string> {
  return (await runWithLog(...call)).stdout
}

/** Compiles the given folders with today's compiler and settings. */
async function compile(folder: string, include: readonly string[], options: object): Promise<void> {
  const typeRoots = [join(ROOT, 'node_modules/@types')]
  const compilerOptions = { rootDir: '.', outDir: 'dist', sourceMap: false, typeRoots, ...options }
  const config = { extends: join(ROOT, 'tsconfig.json'), include, compilerOptions }
  await writeFile(join(folder, 'tsconfig.json'), JSON.stringify(config))
  const compiler = join(ROOT, 'node_modules/typescript-native/bin/tsc')
  // One thread and fewer garbage collections save over a third of the compiler's CPU time.
  await run(process.execPath, [compiler, '-p', '.', '--singleThreaded'], folder, { GOGC: '400' })
}

export function importFrom<Module>(folder: string, path: string): Promise<Module> {
  return import(pathToFileURL(join(folder, 'dist/src', path)).href)
}

export async function today(): Promise<Build> {
  return { name: 'today', folder: ROOT, library: await importFrom(ROOT, 'index.js') }
}

/** Exports a release from the git history and builds it against today's dependencies. */
async function buildRelease(version: Version, scratch: string): Promise<Build> {
  const commit = RELEASES[version]
  const folder = join(scratch, version)
  const archive = `${folder}.tar`
  await mkdir(folder)
  await run('git', ['archive', `--output=${archive}`, commit], ROOT).catch((cause: unknown) => {
    throw new Error(`commit ${commit} cannot be exported; a shallow clone needs git fetch --unshallow`, {
      cause,
    })
  })
  await run('tar', ['-xf', archive], folder)
  // Each file is translated by itself, which halves the time.
  const options = { noCheck: true, declaration: false, noResolve: true, types: [] }
  await compile(folder, ['src', 'src/**/*.json'], options)
  return { name: version, folder, library: await importFrom(folder, 'index.js') }
}

/**
 * Builds these releases in a temporary folder. Await `remove` within a test, because a busy disk can need over a minute for
 * so many files, which is longer than the runner waits for an exit.
 */
export async function buildReleases<Built extends Version>(
  versions: readonly Built[],
): Promise<{
  releases: Record<Built, Build>
  remove(): Promise<void>
}> {
  // Inside the project, the releases find its packages without a symbolic link. Node.js stops following those after a stat
  // of a socket (nodejs/node#51142), which a server of an earlier release can cause while another imports its driver.
  await mkdir(join(ROOT, '.tap'), { recursive: true })
  const scratch = await mkdtemp(join(ROOT, '.tap', 'releases-'))
  const whole = { recursive: true, force: true }
  process.once('exit', () => rmSync(scratch, whole))
  // On a busy machine, builds that ran together would push each other over their time limit.
  const releases = {} as Record<Built, Build>
  for (const version of versions) releases[version] = await buildRelease(version, scratch)
  return { releases, remove: () => rm(scratch, whole) }
}
