import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import ts from 'typescript'
import { MUTANTS } from '../../simulation/mutants/all.js'
import { CONFIG_KEYS, FILE_OPTIONS } from '../../src/data-directory/config-file.js'
import { NODE_OPTIONS } from '../../src/node/config/node-options.js'
import { describeOptions, snakeCase } from '../../src/node/config/option-table.js'
import { SYNC_OPTIONS } from '../../src/node/provider/sync-config.js'
import { matchesIn } from '../matches-in.js'
import { nonEmpty } from '../non-empty.js'
import { layerPathOf, ROOT, sourceFiles } from '../project.js'
import { commandTable, exitCodeTable } from './command-line.js'
import { FOLDER_PAGES } from './pages.js'
import { serverTables } from './server-options.js'
import { holdTables, table } from './tables.js'

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')

const DOCUMENTS = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...FOLDER_PAGES,
  ...readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name.replaceAll('\\', '/')}`),
]

const SOURCES = sourceFiles()

/** The text without code blocks and code spans. */
function proseOf(text: string): string {
  return text.replace(/^```.*?^```$/gms, '').replace(/`[^`\n]*`/g, '')
}

/** How the sites that show Markdown name a heading. */
function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')
}

function anchorsOf(text: string): Set<string> {
  return new Set([...text.matchAll(/^#+ (.+)$/gm)].map(([, heading]) => anchorOf(heading!)))
}

/** Rows of all tables, as cells. */
function rowsOf(text: string): string[][] {
  return text
    .split('\n')
    .filter((line) => line.startsWith('|') && !line.startsWith('| ---'))
    .map((line) =>
      line
        .slice(1, -1)
        .split(/(?<!\\)\|/)
        .map((cell) => cell.trim()),
    )
}

t.test('links lead somewhere', async (t) => {
  for (const document of DOCUMENTS) {
    const text = read(document)
    for (const [, target] of proseOf(text).matchAll(/\]\(([^)\s]+)\)/g)) {
      if (/^https?:/.test(target!)) continue
      const [path, anchor] = target!.split('#') as [string, string | undefined]
      const file = path === '' ? document : join(dirname(document), path)
      if (!existsSync(join(ROOT, file))) t.fail(`${document}: ${target}`)
      else if (anchor !== undefined && !anchorsOf(read(file)).has(anchor))
        t.fail(`${document}: no heading for ${target}`)
    }
  }
  t.ok(DOCUMENTS.length > 10, 'the documents are found')
})

t.test('every row of a table has as many cells as its head', async (t) => {
  for (const document of DOCUMENTS) {
    let width = 0
    for (const line of read(document).split('\n')) {
      const cells = line.startsWith('|') ? line.split(/(?<!\\)\|/).length : 0
      if (width > 0 && cells > 0 && cells !== width) t.fail(`${document}: ${line}`)
      width = cells
    }
  }
  t.pass()
})

t.test('the pages that comments cite exist', async (t) => {
  for (const [source, path] of matchesIn(SOURCES, read, /\bdocs\/[\w/-]+\.(?:md|json)/g))
    t.ok(existsSync(join(ROOT, path)), `${source}: ${path}`)
})

const ARCHITECTURE = read('docs/internals/architecture.md')

t.test('the table of folders is the one that test/layout checks', async (t) => {
  const shown = Object.fromEntries(
    rowsOf(ARCHITECTURE)
      .filter((row) => row.length === 3 && /^`[a-z-]+`$/.test(row[0]!))
      .map(([folder, , below]) => [
        folder!.slice(1, -1),
        [...below!.matchAll(/`([a-z-]+)`/g)].map(([, name]) => name!).sort(),
      ]),
  )
  t.same(shown, arrows())
})

/** The table in test/layout/structure.test.ts. */
function arrows(): Record<string, string[]> {
  const tree = ts.createSourceFile(
    'structure.ts',
    read('test/layout/structure.test.ts'),
    ts.ScriptTarget.ES2022,
    true,
  )
  const table: Record<string, string[]> = {}
  const look = (node: ts.Node): void => {
    if (
      ts.isVariableDeclaration(node) &&
      node.name.getText() === 'ARROWS' &&
      ts.isObjectLiteralExpression(node.initializer!)
    ) {
      for (const property of node.initializer.properties as ts.NodeArray<ts.PropertyAssignment>) {
        const list = property.initializer as ts.ArrayLiteralExpression
        table[property.name.getText().replaceAll("'", '')] = list.elements
          .map((element) => (element as ts.StringLiteral).text)
          .sort()
      }
    }
    ts.forEachChild(node, look)
  }
  look(tree)
  return table
}

const INVARIANT_ROWS = rowsOf(read('docs/internals/invariants.md')).filter(([id]) =>
  /^(?:[A-Z]|RAFT-)\d{1,2}$/.test(id!),
)
/** Id → its row. */
const INVARIANTS = new Map(INVARIANT_ROWS.map((row) => [row[0]!, row]))

t.test('every invariant has one row', async (t) => {
  const ids = INVARIANT_ROWS.map(([id]) => id!)
  t.same(
    ids.filter((id, position) => ids.indexOf(id) !== position),
    [],
    'said twice',
  )
})

t.test(
  'every invariant that a checker can report has a row, and every row is spoken of in the code',
  async (t) => {
    const spoken = new Set(matchesIn(SOURCES, read, /\b(?:[A-Z]|RAFT-)\d{1,2}\b/g).map(([, id]) => id))
    const ofSimulation = SOURCES.filter((source) => source.startsWith('simulation/'))
    for (const report of [/\brun\.fail\(\s*'([^']+)'/g, /\binvariant: '([^']+)'/g])
      for (const [source, id] of matchesIn(ofSimulation, read, report))
        t.ok(INVARIANTS.has(id), `${id}, reported by ${source}`)
    for (const id of nonEmpty(INVARIANTS.keys())) t.ok(spoken.has(id), `${id} is spoken of in src`)
  },
)

t.test('what the invariants name exists', async (t) => {
  const mutants = new Set(MUTANTS.map(({ name }) => name))
  const inRows = (pattern: RegExp) =>
    matchesIn(INVARIANTS.keys(), (id) => INVARIANTS.get(id)!.join(' '), pattern)
  const layerPaths = SOURCES.map(layerPathOf)
  for (const [id, path] of inRows(/`([a-z-]+(?:\/[a-z-]+)*\/[a-z-]+\.ts)`/g))
    t.ok(layerPaths.includes(path), `${id}: ${path}`)
  for (const [id, path] of inRows(/test\/[\w/-]+(?:\.test)?\.ts/g))
    t.ok(existsSync(join(ROOT, path)), `${id}: ${path}`)
  for (const [id, list] of inRows(/mutants? ((?:`[a-z-]+`(?:, )?)+)/g))
    for (const name of list.match(/[a-z-]+/g)!) t.ok(mutants.has(name), `${id}: ${name}`)
  for (const [document, path] of matchesIn(
    DOCUMENTS,
    read,
    /`((?:src|simulation|test)\/[\w/-]+\.(?:ts|txt))`/g,
  ))
    t.ok(existsSync(join(ROOT, path)), `${document}: ${path}`)
})

t.test('every package that a user installs is explained', async (t) => {
  const { dependencies, optionalDependencies } = JSON.parse(read('package.json'))
  const shown = rowsOf(ARCHITECTURE.slice(ARCHITECTURE.indexOf('## Dependencies'))).flatMap(([names]) =>
    [...names!.matchAll(/`([^`]+)`/g)].map(([, name]) => name),
  )
  t.same(shown.sort(), Object.keys({ ...dependencies, ...optionalDependencies }).sort())
  for (const [name, version] of Object.entries<string>({ ...dependencies, ...optionalDependencies }))
    if (!version.startsWith('^')) t.match(ARCHITECTURE, new RegExp(`\`${name}\`.* pinned,? because`))
})

t.test('the index of the manual, or that of the internals, lists every page', async (t) => {
  for (const document of nonEmpty(DOCUMENTS.filter((name) => /^docs\/\w+\/(?!README)/.test(name)))) {
    const folder = document.startsWith('docs/internals/') ? 'docs/internals/' : 'docs/'
    t.ok(read(`${folder}README.md`).includes(`](${document.slice(folder.length)})`), document)
  }
})

t.test('what a plugin author must read stays short', async (t) => {
  const pages = [...read('docs/README.md').matchAll(/^\d\. \[.+?\]\((.+?)\)/gm)].map(
    ([, page]) => `docs/${page}`,
  )
  t.equal(pages.length, 5)
  const words = pages.flatMap((page) => read(page).split(/\s+/)).length
  t.ok(words <= 7_000, `${words} words`)
  const lines = read('docs/examples/quickstart.ts').trimEnd().split('\n').length
  t.ok(lines <= 25, `the README's example has ${lines} lines`)
})

t.test('the manual stays short, and tells no history', async (t) => {
  const pages = DOCUMENTS.filter((name) => name.startsWith('docs/') && !name.startsWith('docs/internals/'))
  const words = pages.flatMap((page) => read(page).trim().split(/\s+/)).length
  t.ok(words <= 55_000, `${words} words`)
  const timeless = pages.filter((page) => page !== 'docs/operations/upgrading.md')
  t.same(
    timeless.filter((page) => /\b0\.(?:[1-9]|10)\.0\b/.test(read(page))),
    [],
    'only the page on upgrading names an earlier release',
  )
})

t.test('the command line is described as it is', async (t) => {
  holdTables(t, 'docs/reference/cli.md', {
    commands: commandTable(),
    'exit codes': exitCodeTable(),
    keys: table(['key', 'meaning in this file'], differencesOfFile()),
  })
})

/** The rows in which config.json differs from the options of a node, which have a page of their own. */
function differencesOfFile(): string[][] {
  const meanings = new Map(
    describeOptions(NODE_OPTIONS).map(({ name, meaning }) => [snakeCase(name), meaning]),
  )
  const differing = describeOptions(FILE_OPTIONS, { nameOf: snakeCase })
    .filter(({ name, meaning }) => !isOfSecondBackend(name) && meaning !== meanings.get(name))
    .map(({ name }) => [`\`${name}\``, CONFIG_KEYS[name]!])
  const absent = [...meanings.keys()].filter((key) => !(key in CONFIG_KEYS) && !key.includes('.'))
  return [...differing, [absent.map((key) => `\`${key}\``).join(', '), 'not in this file']]
}

/** These fields repeat those of `backend`. */
function isOfSecondBackend(name: string): boolean {
  return /^second_?backend\./i.test(name)
}

t.test('the options of a server and a node are described as they are', async (t) => {
  holdTables(t, 'docs/reference/options.md', {
    ...serverTables(),
    options: optionTable(NODE_OPTIONS),
    provider: optionTable(SYNC_OPTIONS),
  })
})

/** What a wrong value does is left to `init --help`, and to the warnings of a node. */
function optionTable(options: Parameters<typeof describeOptions>[0]): string {
  const rows = describeOptions(options)
    .filter(({ name }) => !isOfSecondBackend(name))
    .map(({ name, default: otherwise, meaning }) => [
      `\`${name}\``,
      otherwise,
      meaning.replace(/; too (low|high):.*/, ''),
    ])
  return table(['option', 'default', 'meaning'], rows)
}
