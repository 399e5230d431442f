/** Installs each runtime, and the package for it. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { programIn } from '../../project.js'
import { NPM_INSTALL, type ProjectFolder } from './project-folder.js'

export interface Launchers {
  /** What stands in the place of `node`. */
  readonly node: readonly string[]
  /** What stands in the place of `npx silo-mesh`. */
  readonly siloMesh: readonly string[]
}

export interface Runtime {
  readonly name: string
  readonly version: string
  /** The programs that must be on the PATH. */
  readonly needs?: readonly string[]
  /** Wine lets two processes listen on one named pipe, which Windows refuses. */
  readonly lacksLocks?: boolean
  install(project: ProjectFolder, archive: string, t: Test): Promise<Launchers>
}

function launchersOf(...node: string[]): Launchers {
  return { node, siloMesh: [...node, 'node_modules/silo-mesh/bin/silo-mesh.js'] }
}

/** Installs a package outside the project, and returns its directory. */
async function installTool(project: ProjectFolder, name: string, version: string): Promise<string> {
  const prefix = join(project.beside, 'tools')
  await project.run(...NPM_INSTALL, '--prefix', prefix, `${name}@${version}`)
  return join(prefix, 'node_modules', name)
}

const bun: Runtime = {
  name: 'Bun',
  version: '1.5.0',
  async install(project, archive) {
    project.variables = {
      DO_NOT_TRACK: '1',
      BUN_RUNTIME_TRANSPILER_CACHE_PATH: join(project.beside, 'cache'),
    }
    const tool = await installTool(project, '@oven/bun-linux-x64', this.version)
    await project.run(...NPM_INSTALL, archive)
    return launchersOf(join(tool, 'bin/bun'))
  },
}

const deno: Runtime = {
  name: 'Deno',
  version: '2.9.6',
  async install(project, archive) {
    project.variables = { DENO_NO_UPDATE_CHECK: '1', DENO_DIR: join(project.beside, 'cache') }
    const tool = await installTool(project, '@deno/linux-x64-glibc', this.version)
    await project.run(...NPM_INSTALL, archive)
    return launchersOf(join(tool, 'deno'), 'run', '--allow-all')
  },
}

const yarn: Runtime = {
  name: 'Yarn',
  version: '4.19.0',
  async install(project, archive, t) {
    // Yarn does not read the settings of npm.
    const authorities = await project.run('npm', 'config', 'get', 'cafile')
    project.variables = {
      YARN_NPM_REGISTRY_SERVER: await project.run('npm', 'config', 'get', 'registry'),
      ...(authorities !== 'null' && { YARN_HTTPS_CA_FILE_PATH: authorities }),
      YARN_GLOBAL_FOLDER: join(project.beside, 'cache'),
      YARN_ENABLE_SCRIPTS: 'false',
      YARN_ENABLE_TELEMETRY: 'false',
    }
    const tool = await installTool(project, '@yarnpkg/cli-dist', this.version)
    const command = [process.execPath, join(tool, 'bin/yarn.js')]
    project.write('yarn.lock', '')
    // Yarn resolves each range by itself, so the pins of silo-mesh do not reach the other users of these addons.
    await project.run('npm', 'pkg', 'set', 'resolutions.sodium-native=5.2.0', 'resolutions.udx-native=1.22.0')
    await project.run(...command, 'add', `silo-mesh@file:${archive}`)
    t.ok(existsSync(join(project.path, '.pnp.cjs')), "the project uses Plug'n'Play")
    return { node: [...command, 'node'], siloMesh: [...command, 'silo-mesh'] }
  },
}

const windows: Runtime = {
  name: "Windows' Node.js",
  version: '22.22.2',
  needs: ['wine', 'micromamba'],
  lacksLocks: true,
  async install(project, archive, t) {
    // The makers of Node.js publish no build on npm.
    const tool = join(project.beside, 'tools')
    const source = ['--override-channels', '--channel', 'conda-forge', '--platform', 'win-64']
    await project.run('micromamba', 'create', '--yes', '--prefix', tool, ...source, `nodejs=${this.version}`)
    await project.run(...NPM_INSTALL, '--os=win32', '--cpu=x64', archive)
    project.variables = {
      WINEPREFIX: join(project.beside, 'wine'),
      // Wine would otherwise offer to download Mono and Gecko, and add entries to the desktop's menu.
      WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
      WINEDEBUG: '-all',
      LC_ALL: 'C.UTF-8',
    }
    // This ends only the processes of that prefix.
    t.teardown(() => spawnSync('wineserver', ['--kill'], { env: { ...process.env, ...project.variables } }))
    await project.run('wine', 'winecfg', '-v', 'win10')
    return launchersOf('wine', join(tool, 'node.exe'), `Z:${programIn(import.meta.url, 'relay-process')}`)
  },
}

export const RUNTIMES = [bun, deno, yarn, windows]

/** Why the runtime cannot run on this machine, or false if it can. */
export function whyMissing({ needs = [] }: Runtime): string | false {
  if (process.platform !== 'linux' || process.arch !== 'x64') return 'the runtimes are those for Linux on x64'
  const missing = needs.find((program) => spawnSync(program, ['--version']).error)
  return missing !== undefined && `service missing: the program ${missing} is not installed`
}
