import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { build } from 'rolldown'
import t, { type Test } from 'tap'
import { temporaryDirectory } from '../cli/harness.js'
import { nonEmpty } from '../non-empty.js'
import { ROOT } from '../project.js'
import { udpPorts } from '../udp-ports.js'
import { pack } from './pack.js'
import { inShell, walkThrough } from './walk-through.js'

/** A busy machine takes minutes. */
const INSTALL_TIMEOUT_MS = 600_000
const PROGRAM = 'node_modules/silo-mesh/bin/silo-mesh.js'

/** False: npm can reach neither its cache nor a registry. */
function install(t: Test, folder: string, ...given: string[]): boolean {
  writeFileSync(join(folder, 'package.json'), '{ "name": "game-server", "private": true, "type": "module" }')
  const words = ['install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund']
  const { status, stderr } = spawnSync('npm', [...words, ...given], {
    cwd: folder,
    timeout: INSTALL_TIMEOUT_MS,
    encoding: 'utf8',
  })
  if (status === 0) return true
  if (!/ENOTCACHED|ENOTFOUND|ECONNREFUSED|EAI_AGAIN|ETIMEDOUT/.test(stderr)) t.fail(stderr)
  return false
}

const EMBED = `
import { MeshNode } from 'silo-mesh'
const secret = new Uint8Array(32)
const node = await MeshNode.start({ clusterId: 'c', serverId: 's', secret, durability: 'memory' })
const receipt = node.storage('vault').deposit('minecraft:dirt', 3)
await receipt.durable
console.log(String(node.storage('vault').quantity('minecraft:dirt')))
await node.stop()
const { TestMesh } = await import('silo-mesh/testing')
const mesh = new TestMesh()
await mesh.start('lobby-1')
await mesh.stop()
const { startServer } = await import('silo-mesh/server')
const player = { create: () => ({ bag: {} }), inventory: (hero) => hero.bag }
await (await startServer({ player, http: '127.0.0.1:0' })).stop()
`

/** CommonJS has no top-level await. */
const BUNDLED = `
import { MeshNode, memorySaves, PLAYER_OPTIONS, plainInventory } from 'silo-mesh'
async function play() {
  const listen = { host: '127.0.0.1', port: 0 }
  const node = await MeshNode.start({ clusterId: 'c', serverId: 's', secret: new Uint8Array(32), listen, dataDir: process.argv[1] + '.data' })
  const session = await node.saves.open({ player: 'p' }, { ...memorySaves().of('p'), ...PLAYER_OPTIONS, ...plainInventory({ dirt: 64 }) })
  console.log(String(session.storage('vault').insert('dirt', 24).amount))
  await node.stop()
}
play()
`

/** A game in CommonJS. It mixes the types of two entry points, and imports all of them. */
const commonJsGame = (entries: readonly string[]) => `
import type { MeshNode } from 'silo-mesh'
import type { ItemCounts } from 'silo-mesh/server'
import { TestMesh } from 'silo-mesh/testing'
${entries.map((entry, place) => `import * as entry${place} from '${entry}'`).join('\n')}
export type Entries = [${entries.map((_, place) => `typeof entry${place}`)}]

async function play(): Promise<void> {
  const mesh = new TestMesh()
  const node: MeshNode = await mesh.start('lobby-1')
  const bag: ItemCounts = { dirt: 24 }
  node.storage('guild').deposit('dirt', bag.dirt)
  // @ts-expect-error The types are real, and not any.
  const quantity: string = node.storage('guild').quantity('dirt')
  console.log(typeof require, String(quantity))
  await mesh.stop()
}
void play()
`

/** The first is what Colyseus documents, and what TypeScript 5 chooses for CommonJS. The NATS driver needs its `skipLibCheck`. */
const RESOLUTIONS = [
  { module: 'commonjs', moduleResolution: 'node10', ignoreDeprecations: '6.0', skipLibCheck: true },
  { module: 'node16', moduleResolution: 'node16' },
  { module: 'nodenext', moduleResolution: 'nodenext' },
  { module: 'commonjs', moduleResolution: 'bundler' },
]

const packedIn = await temporaryDirectory(t)
const { filename, files } = pack(packedIn)
const archive = join(packedIn, filename)

t.test('a game server embeds the library without the packages of the command line', async (t) => {
  const folder = await temporaryDirectory(t)
  const paths = files.map(({ path }) => path)
  t.ok(paths.includes('bin/silo-mesh.js') && paths.includes('dist/src/index.d.ts'))
  t.same(
    paths.filter((path) => /simulation\/|\.map$|^(test|scripts|dist\/(test|scripts))\//.test(path)),
    [],
    'no simulator, no source maps, no tests',
  )
  t.same(
    paths.filter((path) => path.startsWith('dist/src/') && !/\.d\.c?ts$/.test(path)),
    [],
    'no second copy of the code beside the bundle',
  )
  const deadLinks = paths
    .filter((page) => page.endsWith('.md'))
    .flatMap((page) =>
      [...readFileSync(join(ROOT, page), 'utf8').matchAll(/\]\((?!https?:)([^)#\s]+)[^)\s]*\)/g)]
        .map(([, target]) => posix.join(posix.dirname(page), target!))
        .filter((target) => !paths.some((path) => path === target || path.startsWith(`${target}/`))),
    )
  t.same(deadLinks, [], 'the pages link only to packaged files')
  if (!install(t, folder, '--omit=optional', archive)) {
    t.pass('the installed package', { skip: 'service missing: an npm registry' })
    return
  }
  const optional = Object.keys(
    JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')).optionalDependencies,
  )
  for (const name of nonEmpty(optional))
    t.notOk(existsSync(join(folder, 'node_modules', name)), `${name} is not there`)
  writeFileSync(join(folder, 'server.js'), EMBED)
  t.equal(execFileSync(process.execPath, ['server.js'], { cwd: folder, encoding: 'utf8' }), '3\n')
  writeFileSync(join(folder, 'game.js'), BUNDLED)
  for (const [format, file] of [
    ['esm', 'bundle.mjs'],
    ['cjs', 'bundle.cjs'],
  ] as const) {
    const output = { format, file: join(folder, file) }
    await build({ input: join(folder, 'game.js'), platform: 'node', external: ['silo-mesh'], output })
    t.equal(
      execFileSync(process.execPath, [file], { cwd: folder, encoding: 'utf8' }),
      '24\n',
      `bundled as ${format}`,
    )
  }
  const inner = spawnSync(process.execPath, ['--eval', "import('silo-mesh/dist/bundle/cli/main.js')"], {
    cwd: folder,
    encoding: 'utf8',
  })
  t.match(inner.stderr, /ERR_PACKAGE_PATH_NOT_EXPORTED/, 'the command line cannot be imported')
  const { status, stderr } = spawnSync(process.execPath, [PROGRAM, 'status'], {
    cwd: folder,
    encoding: 'utf8',
  })
  t.equal(status, 78)
  t.match(stderr, /^silo-mesh: the command line needs the package commander.*npm install commander\n$/)
})

t.test('a CommonJS game compiles and runs under each module resolution', async (t) => {
  const folder = await temporaryDirectory(t)
  if (!install(t, folder, archive)) {
    t.pass('the CommonJS game', { skip: 'service missing: an npm registry' })
    return
  }
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  const entries = Object.keys(exports).flatMap((path) =>
    exports[path].types ? posix.join('silo-mesh', path) : [],
  )
  // The declarations of these two backends use those of their drivers, which a game installs itself.
  for (const driver of ['ioredis', '@nats-io/transport-node']) {
    const link = join(folder, 'node_modules', driver)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(ROOT, 'node_modules', driver), link, 'junction')
  }
  writeFileSync(join(folder, 'package.json'), '{ "name": "game-server", "private": true }')
  writeFileSync(join(folder, 'game.ts'), commonJsGame(nonEmpty(entries)))
  const common = {
    target: 'esnext',
    strict: true,
    types: ['node'],
    typeRoots: [join(ROOT, 'node_modules/@types')],
  }
  for (const resolution of RESOLUTIONS) {
    const outDir = resolution.moduleResolution
    const config = { files: ['game.ts'], compilerOptions: { ...common, ...resolution, outDir } }
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config))
    // TypeScript 7 has dropped node10.
    const compiler = join(
      ROOT,
      `node_modules/${outDir === 'node10' ? 'typescript' : 'typescript-native'}/bin/tsc`,
    )
    const here = { cwd: folder, encoding: 'utf8' } as const
    const { status, stdout } = spawnSync(process.execPath, [compiler], here)
    t.same([status, stdout], [0, ''], `compiles with ${outDir}`)
    t.equal(
      execFileSync(process.execPath, [join(outDir, 'game.js')], here),
      'function 24\n',
      `runs with ${outDir}`,
    )
  }
})

t.test('an operator follows the README with the packed package, by addresses and over a swarm', async (t) => {
  const folder = await temporaryDirectory(t)
  if (!install(t, folder, archive)) {
    t.pass('the walk-through', { skip: 'service missing: an npm registry' })
    return
  }
  await walkThrough(t, `${folder}/addresses`, { init: '--listen 127.0.0.1:0', join: '' })
  const port = await udpPorts()
  const dht = inShell(t, `${folder}/swarm`, `npx silo-mesh dht --host 127.0.0.1 --port ${port} --json`)
  const address = await dht.says(/127\.0\.0\.1:\d+/)
  await walkThrough(t, `${folder}/swarm`, { init: `--swarm --dht ${address}`, join: '--swarm' })
  const scenario = join(ROOT, 'dist/docs/examples/scenario.js')
  const line = `npx silo-mesh chaos run '${scenario}' --servers 3 --seconds 5`
  t.match(await inShell(t, `${folder}/chaos`, line).ended, { code: 0 }, 'the scenario of the testing guide')
})

t.test('an old Node gets one sentence', async (t) => {
  const { engines } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  t.equal(engines.node, '^20.19.0 || ^22.12.0 || >=24.0.0')
  const program = join(ROOT, 'bin/silo-mesh.js')
  const run = (version: string) => {
    const pretend = `Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '${version}' } })`
    const preload = `data:text/javascript,${encodeURIComponent(pretend)}`
    return spawnSync(process.execPath, ['--import', preload, program, '--version'], { encoding: 'utf8' })
  }
  for (const old of ['16.20.2', '18.20.8', '20.18.3']) {
    const { status, stdout, stderr } = run(old)
    t.equal(status, 78, old)
    t.equal(stdout, '')
    t.match(stderr, /^silo-mesh: needs Node\.js 20\.19 or later; this is .*\n$/)
  }
  t.match(readFileSync(program, 'utf8'), /^[^`]*$/, 'no template literal')
  for (const fit of ['20.19.0', '22.12.0']) t.equal(run(fit).status, 0, fit)
})

t.test('the declarations are valid for a game that checks its libraries too', async (t) => {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  const entries = Object.values<{ types?: string }>(exports).flatMap(({ types }) => types ?? [])
  const flags = '--ignoreConfig --noEmit --strict --module nodenext --target esnext --types node'.split(' ')
  const words = ['node_modules/typescript-native/bin/tsc', ...flags, ...entries]
  const { status, stdout } = spawnSync(process.execPath, words, { cwd: ROOT, encoding: 'utf8' })
  t.same([status, stdout], [0, ''])
})
