import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { nonEmpty } from '../non-empty.js'
import { ROOT } from '../project.js'

const BUNDLE = join(ROOT, 'dist/bundle')
const MODULES = join(ROOT, 'dist/src')

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
const entryPoints = Object.values<{ default?: string }>(manifest.exports).flatMap((target) =>
  target.default === undefined ? [] : [basename(target.default)],
)
const files = readdirSync(BUNDLE, { recursive: true, encoding: 'utf8' })
  .map((name) => join(BUNDLE, name))
  .filter((file) => file.endsWith('.js'))

function matches(file: string, pattern: RegExp): string[] {
  return Array.from(readFileSync(file, 'utf8').matchAll(pattern), ([, found]) => found!)
}

/** The bundler marks where each module begins. */
function modulesIn(file: string): string[] {
  return matches(file, /^\/\/ (\S+\.js)$/gm)
}

t.test('importing the package loads few files, and nothing that a plain node does not need', async (t) => {
  const loaded = new Set([join(BUNDLE, 'index.js')])
  const packages = new Set<string>()
  for (const file of loaded) {
    for (const specifier of matches(file, /^import (?:.* from )?"(.+)";$/gm)) {
      if (specifier.startsWith('.')) loaded.add(join(dirname(file), specifier))
      else if (!specifier.startsWith('node:')) packages.add(specifier)
    }
  }
  t.ok(loaded.size <= 40, `${loaded.size} files`)
  t.same([...packages].sort(), [
    '@exodus/bytes/encoding.js',
    'cbor-x',
    'fastest-levenshtein',
    'uuid',
    'valibot',
    'ws',
  ])
  const modules = [...loaded].flatMap(modulesIn)
  t.ok(modules.includes('node/mesh-node.js'))
  const onUse = /^(chaos|game-api|terminal|testing|virtual|backends\/(nats|redis|sql))\//
  t.same(
    modules.filter((name) => onUse.test(name)),
    [],
  )
})

t.test('each module is bundled once, so that all entry points share their classes', async (t) => {
  const modules = files.flatMap(modulesIn)
  t.ok(modules.includes('base/model/errors.js'))
  t.same(
    modules.filter((name, at) => modules.indexOf(name) !== at),
    [],
  )
})

t.test(
  'each entry point loads by itself, and exports what its module does under the same names',
  async (t) => {
    const describe = (exported: object) =>
      Object.entries(exported).map(([name, value]) => `${name}: ${typeof value} ${value?.name}`)
    for (const entry of nonEmpty(entryPoints)) {
      const url = (folder: string) => pathToFileURL(join(folder, entry)).href
      const program = `console.log(JSON.stringify((${describe})(await import(${JSON.stringify(url(BUNDLE))}))))`
      const { stdout } = await promisify(execFile)(process.execPath, [
        '--input-type=module',
        '--eval',
        program,
      ])
      t.same(JSON.parse(stdout), describe(await import(url(MODULES))), entry)
    }
  },
)

t.test('threads and processes that are started by their path are in the bundle', async (t) => {
  const patterns = [
    /new URL\('(\.[^']+)\.js', import\.meta\.url\)/g,
    /moduleBeside\(import\.meta\.url, '([^']+)'\)/g,
  ]
  const started = files.flatMap(modulesIn).flatMap((name) => {
    const file = join(MODULES, name)
    const paths = existsSync(file) ? patterns.flatMap((pattern) => matches(file, pattern)) : []
    return paths.map((path) => relative(MODULES, join(dirname(file), `${path}.js`)))
  })
  t.ok(started.length >= 3)
  t.same(
    started.filter((name) => !existsSync(join(BUNDLE, name))),
    [],
  )
})

t.test('no file loads another with import() once a tool has compiled it to CommonJS', async (t) => {
  const lazy = nonEmpty(files.flatMap((file) => matches(file, /^(.*\bimport\(["'`]\..*)$/gm)))
  t.same(
    lazy.filter((line) => !/require\(("[^"]+")\)\) : import\(\1\)/.test(line)),
    [],
  )
})

t.test('no file uses import.meta.resolve, which is missing in CommonJS', async (t) => {
  t.same(
    nonEmpty(files).filter((file) => matches(file, /(import\.meta\.resolve\()/g).length > 0),
    [],
  )
})
