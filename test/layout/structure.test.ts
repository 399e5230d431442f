import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import t from 'tap'
import ts from 'typescript'
import { nonEmpty } from '../non-empty.js'
import { layerPathOf, ROOT } from '../project.js'
import { globalsOf, importsOf, parse, type Source, sources, textOf, visit } from './source.js'

const SOURCES = sources()

/**
 * The folders of src from the ground up, and which ones each may import. docs/internals/architecture.md shows the same table.
 * The order of the rows is the order of the layers: an arrow points to an earlier row.
 */
const ARROWS: Readonly<Record<string, readonly string[]>> = {
  base: [],
  state: ['base'],
  consensus: ['base'],
  durable: ['base', 'state', 'consensus'],
  mesh: ['base', 'state', 'consensus', 'durable'],
  items: ['base', 'state', 'consensus', 'durable', 'mesh'],
  saves: ['base', 'state', 'consensus', 'durable', 'mesh', 'items'],
  history: ['base', 'state', 'durable', 'mesh'],
  audit: ['base', 'state', 'durable', 'mesh', 'items', 'history'],
  desk: ['base', 'state', 'durable', 'mesh', 'items', 'saves', 'history', 'audit'],
  platform: ['base'],
  virtual: ['base'],
  backends: ['base', 'state', 'consensus', 'mesh', 'platform'],
  'save-stores': ['base', 'saves', 'platform'],
  node: [
    'base',
    'state',
    'consensus',
    'durable',
    'mesh',
    'items',
    'saves',
    'history',
    'audit',
    'desk',
    'platform',
    'backends',
  ],
  'game-files': ['base', 'consensus', 'platform', 'node'],
  admin: ['base', 'consensus', 'items', 'saves', 'history', 'audit', 'desk', 'platform', 'node'],
  'game-api': ['base', 'state', 'consensus', 'durable', 'items', 'saves', 'node', 'game-files'],
  terminal: ['base', 'platform'],
  server: [
    'base',
    'durable',
    'mesh',
    'items',
    'saves',
    'desk',
    'backends',
    'save-stores',
    'node',
    'admin',
    'terminal',
  ],
  testing: ['base', 'saves', 'desk', 'platform', 'virtual', 'save-stores', 'node', 'server'],
  chaos: [
    'base',
    'items',
    'saves',
    'audit',
    'desk',
    'platform',
    'save-stores',
    'node',
    'admin',
    'terminal',
    'server',
  ],
  'data-directory': ['base', 'node', 'admin', 'terminal'],
  backup: [
    'base',
    'durable',
    'mesh',
    'platform',
    'save-stores',
    'node',
    'admin',
    'terminal',
    'data-directory',
  ],
  cli: [
    'base',
    'durable',
    'mesh',
    'history',
    'desk',
    'platform',
    'node',
    'admin',
    'game-api',
    'terminal',
    'chaos',
    'data-directory',
    'backup',
  ],
  simulation: [
    'backup',
    'base',
    'state',
    'consensus',
    'durable',
    'mesh',
    'items',
    'saves',
    'history',
    'audit',
    'desk',
    'virtual',
    'backends',
    'save-stores',
    'node',
    'game-files',
    'game-api',
    'server',
  ],
}

/**
 * Pure paths: messages and time come in, effects go out. They import nothing but each other and the helpers of
 * base/util that hold no port. `base/ports` is what drivers are given, so a pure path does not even import that.
 */
const PURE =
  /^(base\/(model|codec)\/|state\/|consensus\/(raft|kv)\/|durable\/(ledger\/entry|checkpoints\/(mark|scope))\.ts|(.+\/)?core\/)/

/** Built-in modules are effects unless named here; src/platform may use any. */
const BUILT_INS: Readonly<
  Record<string, { readonly where: RegExp; readonly names: RegExp; readonly why: string }>
> = {
  'node:events': { where: /^node\//, names: /^EventEmitter$/, why: 'calls listeners, nothing else' },
  'node:zlib': {
    where: /^(durable\/(dormant|journal|ledger)\/|backends\/nats\/table-codec)/,
    names: /^(crc32|(de|in)flateRawSync)$/,
    why: 'a function of its argument',
  },
  'node:buffer': {
    where: /^(base\/codec|game-api)\//,
    names: /^(isUtf8|Buffer)$/,
    why: 'functions of their arguments',
  },
  'node:path': {
    where: /^(backup|cli|chaos|data-directory|game-api|game-files|save-stores|server)\//,
    names: /./,
    why: 'functions of their arguments',
  },
  'node:url': {
    where: /^(cli|chaos)\//,
    names: /^(fileURLToPath|pathToFileURL)$/,
    why: 'functions of their arguments',
  },
  'node:crypto': {
    where:
      /^(mesh\/link\/proof|base\/util\/content-hash|backends\/redis\/redis-client|game-api\/http-server)\.ts$/,
    names: /^(createHmac|timingSafeEqual|hash)$/,
    why: 'functions of their arguments, no randomness',
  },
  'node:worker_threads': {
    where: /^backends\/sql\/sqlite\//,
    names: /^(Worker|parentPort)$/,
    why: 'calls of SQLite block their thread',
  },
  'node:fs': {
    where: /^backends\/sql\/(sqlite\/sqlite-(backend|engine)|tls-files)\.ts$/,
    names: /^(existsSync|readFileSync|statSync)$/,
    why: 'looks at the files that a URL names',
  },
  'node:sqlite': {
    where: /^backends\/sql\/sqlite\/sqlite-driver\.ts$/,
    names: /^\*$/,
    why: 'the database',
  },
  'node:net': {
    where: /^backends\/.*\/(postgres-connections|mariadb-settings|nats-options|redis-place)\.ts$/,
    names: /^(connect|isIP|Socket)$/,
    why: 'drivers cannot end a frozen connection, or check the certificate of an address',
  },
  'node:tls': {
    where: /^backends\/(nats\/nats-options|redis\/redis-connection)\.ts$/,
    names: /^(checkServerIdentity|connect|PeerCertificate)$/,
    why: 'checks of certificates that drivers get wrong or hide',
  },
  'node:util': {
    where: /^(game-files\/|saves\/(groups\/deal-check|handover\/lost-logs)\.ts$)/,
    names: /^isDeepStrictEqual$/,
    why: 'a function of its arguments',
  },
  'node:assert/strict': { where: /^testing\//, names: /./, why: 'compares values and throws' },
  'node:http': {
    where: /^(admin\/|game-api\/http-server\.ts$)/,
    names: /^(STATUS_CODES|createServer|IncomingMessage|Server|ServerResponse)$/,
    why: 'a table, and the listener for games',
  },
  'node:async_hooks': {
    where: /^consensus\/group\/locks\.ts$/,
    names: /^AsyncLocalStorage$/,
    why: 'sees a lock taken inside itself; the same in every run',
  },
}

const PACKAGES: Readonly<Record<string, RegExp>> = {
  valibot: /^(node|admin|backup|cli|data-directory|game-api)\//,
  '@exodus/bytes/encoding.js': /^base\/util\/decode-text\.ts$/,
  'cbor-x': /^base\/codec\//,
  // v5 hashes; v7 gets its time and its random bytes.
  uuid: /^(consensus\/registry\/sync-events|base\/util\/uuid)\.ts$/,
  fastify: /^admin\//,
  // An optional peer dependency: loaded when a server connects.
  ioredis: /^backends\/redis\//,
  kysely: /^backends\/sql\//,
  pg: /^(backends\/sql\/postgres\/|chaos\/players\/database-pools\.ts$|server\/places\/postgres-place\.ts$)/,
  mysql2: /^(backends\/sql\/mariadb\/|chaos\/players\/database-pools\.ts$)/,
  'mysql2/promise': /^server\/places\/mariadb-place\.ts$/,
  'better-sqlite3': /^backends\/sql\/sqlite\//,
  '@nats-io/jetstream': /^backends\/nats\//,
  '@nats-io/transport-node': /^backends\/nats\//,
  '@valibot/to-json-schema': /^(admin\/|data-directory\/|game-api\/openapi\.ts$)/,
  'prom-client': /^admin\/http\//,
  'fastest-levenshtein': /^base\/util\/similar/,
  'jsonc-parser': /^data-directory\//,
  'csv-parse/sync': /^cli\/inventory\//,
  'csv-stringify/sync': /^cli\/inventory\//,
  '@bomb.sh/tab/commander': /^cli\//,
  commander: /^cli\//,
  pino: /^terminal\//,
  '@resvg/resvg-js': /^chaos\/report\//,
  ora: /^chaos\//,
  'cli-table3': /^terminal\//,
}

const EFFECTS = [
  'Date',
  'performance',
  'crypto',
  'fetch',
  'WebSocket',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'clearTimeout',
  'clearInterval',
  'process',
  'globalThis',
  'Math.random',
]

/** Where an effect is what the file is for. */
const MAY_TOUCH: readonly { readonly where: RegExp; readonly what: string; readonly why: string }[] = [
  {
    where: /^backends\/real-time\.ts$/,
    what: 'setTimeout',
    why: 'asks a real database again after a while',
  },
  { where: /^backends\/real-time\.ts$/, what: 'performance', why: 'times the silence of a real server' },
  { where: /^base\/util\/time-text\.ts$/, what: 'Date', why: 'formats and parses a time that it is given' },
  {
    where: /^virtual\/kernel\/macrotask\.ts$/,
    what: 'setImmediate',
    why: 'lets real promises run between events',
  },
  { where: /^simulation\/run\/simulate\.ts$/, what: 'process', why: 'an unhandled rejection fails the run' },
  { where: /^(terminal\/(context|signals)|cli\/main)\.ts$/, what: 'process', why: 'the edge of the program' },
  { where: /^cli\/commands\/(dht|join)\.ts$/, what: 'process', why: 'prints its own process id' },
  {
    where: /^testing\/backend-process\.ts$/,
    what: 'process',
    why: 'reads its arguments',
  },
  {
    where: /^chaos\/processes\/progress\.ts$/,
    what: 'process',
    why: 'the terminal',
  },
]

/** What others import; they may import anything. */
const ENTRIES = [
  'index.ts',
  'admin.ts',
  'server.ts',
  'testing.ts',
  'game-api.ts',
  'redis.ts',
  'nats.ts',
  'postgres.ts',
  'mariadb.ts',
  'sqlite.ts',
  'chaos.ts',
]

const folderOf = (path: string) => path.split('/')[0]!
const isPlatform = ({ path }: Source) => folderOf(path) === 'platform'

function effectsIn(source: Source): string[] {
  const globals = globalsOf(source)
  return EFFECTS.filter((name) => globals.has(name) || (name === 'process' && [...globals].some(isOfProcess)))
}

/** Files of src that a file imports, types too. */
function filesImported(source: Source, imports = importsOf(source)): string[] {
  return imports
    .filter(({ module }) => module.startsWith('.'))
    .map(({ module }) => posix.join(posix.dirname(source.path), module).replace(/\.js$/, '.ts'))
    .map(layerPathOf)
    .filter((path) => !path.endsWith('.json'))
}

const isOfProcess = (name: string) => name.startsWith('process.')

t.test('time, chance, timers, files and sockets come through the ports alone', async (t) => {
  const used = new Set<unknown>()
  for (const source of SOURCES.filter((each) => !isPlatform(each))) {
    for (const effect of effectsIn(source)) {
      const permit = MAY_TOUCH.find(({ where, what }) => what === effect && where.test(source.path))
      if (permit) used.add(permit)
      else t.fail(`${source.path} touches ${effect}`)
    }
    for (const { module, names, typeOnly } of importsOf(source)) {
      if (module.startsWith('.')) continue
      if (module.startsWith('node:')) {
        const permit = BUILT_INS[module]
        const fits = permit?.where.test(source.path) && names.every((name) => permit.names.test(name))
        if (!fits && !typeOnly) t.fail(`${source.path} imports ${names.join(', ')} from ${module}`)
        if (permit) used.add(permit)
      } else if (!PACKAGES[module]?.test(source.path)) t.fail(`${source.path} imports ${module}`)
    }
  }
  for (const permit of [...MAY_TOUCH, ...Object.values(BUILT_INS)])
    t.ok(used.has(permit), `still needed: ${permit.where} because ${permit.why}`)
})

t.test('folders import only what lies below them', async (t) => {
  const drawn = new Set<string>()
  for (const source of SOURCES) {
    const folder = folderOf(source.path)
    for (const target of filesImported(source)) {
      const below = folderOf(target)
      if (below === folder || ENTRIES.includes(folder) || below === 'version.ts') continue
      drawn.add(`${folder} -> ${below}`)
      if (!ARROWS[folder]?.includes(below)) t.fail(`${source.path} imports ${target}: ${folder} may not`)
    }
  }
  const layers = Object.keys(ARROWS)
  for (const [index, folder] of layers.entries()) {
    for (const below of ARROWS[folder]!) {
      t.ok(layers.indexOf(below) < index, `${folder} lies above ${below}`)
      t.ok(drawn.has(`${folder} -> ${below}`), `${folder} -> ${below} is still drawn`)
    }
  }
  const folders = new Set(SOURCES.map(({ path }) => folderOf(path)).filter((name) => !name.endsWith('.ts')))
  t.same([...folders].sort(), layers.sort(), 'every folder has a row')
})

t.test('the core of a node is reached only through the narrow interfaces of node/access', async (t) => {
  const importersOf = (target: string) =>
    SOURCES.filter((source) => filesImported(source).includes(target))
      .map(({ path }) => path)
      .filter((path) => !/^(simulation|node\/access)\//.test(path))
      .sort()
  t.same(importersOf('node/internals.ts'), ['node/inspect.ts', 'node/mesh-node.ts'])
  t.same(importersOf('node/inspect.ts'), [])
  t.same(
    importersOf('node/node-core.ts').filter((path) => !/^node\/(?!rollback|provider)/.test(path)),
    [],
  )
})

/** The files that an entry point imports, and their packages. */
function closureOf(entry: string, followsLazy: boolean) {
  const byPath = new Map(SOURCES.map((source) => [source.path, source]))
  const closure = new Set([entry])
  const packages = new Set<string>()
  for (const path of closure) {
    const source = byPath.get(path)
    if (!source) continue
    const imports = importsOf(source).filter(({ isLazy }) => followsLazy || !isLazy)
    for (const target of filesImported(source, imports)) closure.add(target)
    for (const { module } of imports)
      if (!/^(\.|node:)/.test(module)) packages.add(/^(@[^/]+\/)?[^/]+/.exec(module)![0])
  }
  return { closure, packages }
}

t.test(
  'the real dependencies are what a game server needs, apart from the drivers of its choice',
  async (t) => {
    const { dependencies, peerDependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
    const imported = [...closureOf('server.ts', true).packages].filter((name) => !(name in peerDependencies))
    const pinned = ['light-my-request', 'sodium-native', 'udx-native']
    const servedToDashboard = ['preact', 'uplot']
    t.same([...imported, ...pinned, ...servedToDashboard].sort(), Object.keys(dependencies).sort())
  },
)

t.test('the library imports no package that only the command line needs', async (t) => {
  // A backend and its driver are loaded by servers that have chosen it.
  const { closure, packages } = closureOf('index.ts', false)
  t.ok(closure.size > 100, `${closure.size} files`)
  t.same([...packages].sort(), [
    '@exodus/bytes',
    '@hyperswarm/secret-stream',
    'cbor-x',
    'fastest-levenshtein',
    'uuid',
    'valibot',
    'ws',
  ])
  t.notOk(closure.has('backends/redis/redis-backend.ts'))
  for (const path of closure)
    t.notOk(/^(admin|backup|chaos|cli|data-directory|simulation|terminal|testing|virtual)\//.test(path), path)
})

t.test('pure paths import no port, no driver and no package with effects', async (t) => {
  const byPath = new Map(SOURCES.map((source) => [source.path, source]))
  const isPure = (path: string): boolean => {
    if (PURE.test(path)) return true
    return path.startsWith('base/util/') && filesImported(byPath.get(path)!).every(isPure)
  }
  let pure = 0
  for (const source of SOURCES.filter(({ path }) => PURE.test(path))) {
    pure += 1
    t.same(effectsIn(source), [], `${source.path} has no effect of its own`)
    for (const target of filesImported(source))
      if (!isPure(target)) t.fail(`${source.path} imports ${target}, which is not pure`)
  }
  t.ok(pure > 100, `${pure} pure files are found`)
  t.notOk(isPure('base/util/text-file.ts'), 'a helper that holds a port is not pure')
  t.notOk(isPure('durable/journal/disk-journal.ts'))
})

t.test('checkers read the probe, and replace no method of the product', async (t) => {
  const checkers = SOURCES.filter(({ path }) => path.startsWith('simulation/checkers/'))
  t.ok(checkers.length > 10, 'the checkers are found')
  t.same(
    checkers.filter(({ text }) => /\boverride\(|\.prototype\b/.test(text)).map(({ path }) => path),
    [],
  )
})

t.test('the folders of state import only those before them', async (t) => {
  const order = ['model', 'table', 'codec', 'packed', 'partition', 'operations', 'gc', 'counter']
  const rankOf = (path: string) => order.indexOf(path.split('/')[1]!)
  for (const source of nonEmpty(SOURCES.filter(({ path }) => folderOf(path) === 'state'))) {
    t.not(rankOf(source.path), -1, `${source.path} is in one of them`)
    for (const target of filesImported(source).filter((path) => folderOf(path) === 'state'))
      if (rankOf(target) > rankOf(source.path)) t.fail(`${source.path} imports ${target}`)
  }
})

t.test('every invariant that the code names is explained in docs/internals/invariants.md', async (t) => {
  const named = new Map<string, string>()
  for (const source of SOURCES) for (const id of invariantsIn(source)) named.set(id, source.path)
  t.ok(named.size >= 5, [...named.keys()].join(' '))
  const text = readFileSync(join(ROOT, 'docs/internals/invariants.md'), 'utf8')
  for (const [id, where] of named) t.ok(new RegExp(`\\b${id}\\b`).test(text), `${id}, used in ${where}`)
})

/** Ids of the invariants that a file asserts. The Raft core names its own in one table. */
function invariantsIn({ tree, path }: Source): string[] {
  const ids: string[] = []
  visit(tree, (node) => {
    if (path === 'consensus/raft/invariants.ts' && ts.isStringLiteral(node)) ids.push(node.text)
    if (!ts.isCallExpression(node) && !ts.isNewExpression(node)) return
    if (!ts.isIdentifier(node.expression) || path === 'base/model/errors.ts') return
    const place = { assertInvariant: 1, InvariantViolation: 0 }[node.expression.text]
    if (place === undefined) return
    const given = node.arguments![place]!
    if (!given.getText().startsWith('RAFT_INVARIANTS.')) ids.push(textOf(given))
  })
  return ids
}

t.test('the checks themselves can see', async (t) => {
  const seen = (text: string) => effectsIn(parse('x/x.ts', text))
  t.same(seen('const a = Date.now()'), ['Date'])
  t.same(seen('const a = Math.random()'), ['Math.random'])
  t.same(seen('setTimeout(f, 1); process.hrtime.bigint(); new WebSocket("")'), [
    'WebSocket',
    'setTimeout',
    'process',
  ])
  t.same(seen('const f = { setTimeout }; const g = [crypto.randomUUID()]'), ['crypto', 'setTimeout'])
  t.same(seen('/* Date */ const text = "Date.now()"; a.setTimeout(); const b = { Date: 1 }'), [])
  t.same(seen('function run(process: P) { process.schedule() }'), [])
  const modules = (text: string) => importsOf(parse('x/x.ts', text)).map(({ module }) => module)
  t.same(modules("import fs from 'node:fs'\nexport * from './a.js'\nimport('ws')\nrequire(x)"), [
    'node:fs',
    './a.js',
    'ws',
    '?',
  ])
  t.same(
    invariantsIn(parse('x/x.ts', "assertInvariant(a, 'D9', ''); throw new InvariantViolation('J9', '')")),
    ['D9', 'J9'],
  )
})
