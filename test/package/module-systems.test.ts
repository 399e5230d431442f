/** The packed package under each way in which authors start a game. `TAP_GREP=/22/` selects one version of Node.js. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import ts from 'typescript'
import { freePort } from '../../src/platform/free-port.js'
import { ROOT } from '../project.js'
import { pack } from './pack.js'
import { NPM_INSTALL, ProjectFolder } from './platforms/project-folder.js'

const NODES = [20, 22, 24]
const TSX = 'node_modules/tsx/dist/cli.mjs'
const QUICKSTART = /`quickstart\.mts`.*?```ts\n(.*?)```/s.exec(
  readFileSync(join(ROOT, 'README.md'), 'utf8'),
)![1]!

/** Uses what the package loads lazily. An error of a second copy of the package would be of another class. */
const LAZY_PARTS = `import { ConfigError, MeshNode } from 'silo-mesh'
import { serveAdmin } from 'silo-mesh/admin'
import { PostgresBackend } from 'silo-mesh/postgres'
import { SqliteBackend } from 'silo-mesh/sqlite'

const names = { clusterId: 'demo', serverId: 'lobby', secret: Buffer.alloc(32, 'test'), durability: 'memory' } as const
const report = (what: string, cause: RegExp) => (error: Error) =>
  console.log(what, error instanceof ConfigError && cause.test(error.message) ? 'is refused' : error)
await MeshNode.start({ ...names, backend: { type: 'sqlite', url: 'sqlite:mesh?mode=ro' } }).catch(report('a bad URL', /parameters/))
for (const backend of [new PostgresBackend({ url: 'postgres://127.0.0.1:1' }), new SqliteBackend({ file: 'mesh' })])
  await backend.connect({ ...names, onNews() {} }).catch(report(backend.name + ' without its driver', /npm install/))
await using node = await MeshNode.start({ ...names, swarm: { topic: 'only-for-this-test', dht: ['127.0.0.1:1'] } })
const { url } = await serveAdmin(node, { http: '127.0.0.1:0' })
for (const path of ['/', '/page/main.js', '/lib/uplot.js', '/lib/preact.js', '/lib/hooks.js', '/lib/jsx-runtime.js']) {
  const response = await fetch(url + path, { headers: { connection: 'close' } })
  console.log(path, response.status, /export ?\\{/.test(await response.text()) && path.startsWith('/lib/'))
}
`
const OF_LAZY_PARTS = [
  'a bad URL is refused',
  'postgres without its driver is refused',
  'sqlite without its driver is refused',
  '/ 200 false',
  '/page/main.js 200 false',
  '/lib/uplot.js 200 true',
  '/lib/preact.js 200 true',
  '/lib/hooks.js 200 true',
  '/lib/jsx-runtime.js 200 true',
].join('\n')

/** CommonJS has no top-level await, so all but the imports goes into a function. */
function asCommonJs(program: string): string {
  const imports = /^import .*\n/gm
  return `${program.match(imports)!.join('')}async function main() {\n${program.replace(imports, '')}}\nvoid main()\n`
}

const project = new ProjectFolder(t)
await project.run(...NPM_INSTALL, join(project.beside, pack(project.beside).filename), 'tsx@4')

/** Runs a program of TypeScript as it is under tsx, or compiled under node, and returns its output. */
async function run(node: string, runner: string, type: string, program: string): Promise<string> {
  const isModule = type === 'module'
  const source = isModule ? program : asCommonJs(program)
  const module = isModule ? ts.ModuleKind.ES2022 : ts.ModuleKind.CommonJS
  const compiled = ts.transpile(source, { module, target: ts.ScriptTarget.ES2022 })
  project.write('package.json', JSON.stringify(isModule ? { type } : {}))
  project.write('game.ts', source)
  project.write('game.js', compiled)
  project.remove('data')
  return project.run(node, ...(runner === 'tsx' ? [TSX, 'game.ts'] : ['game.js']))
}

for (const version of NODES)
  await t.test(`Node.js ${version}`, async (t) => {
    const node = process.versions.node.startsWith(`${version}.`)
      ? process.execPath
      : await project.run(
          'npx',
          '--yes',
          `--package=node@${version}`,
          '--',
          'node',
          '--print',
          'process.execPath',
        )
    t.match(await project.run(node, '--version'), `v${version}.`)
    for (const type of ['commonjs', 'module'])
      for (const runner of ['node', 'tsx']) {
        const [first, second] = [String(await freePort()), String(await freePort())]
        const quickstart = QUICKSTART.replace(/710[12]/g, (port) => (port === '7101' ? first : second))
        t.equal(
          await run(node, runner, type, quickstart),
          'alex has taken 8n',
          `the README: ${type}, ${runner}`,
        )
        t.equal(
          await run(node, runner, type, LAZY_PARTS),
          OF_LAZY_PARTS,
          `the lazy parts: ${type}, ${runner}`,
        )
      }
  })
