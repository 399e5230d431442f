import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import ts from 'typescript'
import * as adminErrors from '../../src/admin/errors.js'
import * as admin from '../../src/admin.js'
import * as baseErrors from '../../src/base/model/errors.js'
import * as chaos from '../../src/chaos.js'
import * as cliErrors from '../../src/cli/errors.js'
import * as gameApi from '../../src/game-api.js'
import * as surface from '../../src/index.js'
import * as mariadb from '../../src/mariadb.js'
import * as nats from '../../src/nats.js'
import * as postgres from '../../src/postgres.js'
import * as redis from '../../src/redis.js'
import * as server from '../../src/server.js'
import * as sqlite from '../../src/sqlite.js'
import * as testing from '../../src/testing.js'
import { VERSION } from '../../src/version.js'
import { summaryOf } from '../docs/tables.js'
import { nonEmpty } from '../non-empty.js'
import { ROOT } from '../project.js'
import { parse, visit } from './source.js'

/**
 * `npm run tables` writes docs/reference/errors.md and exports.txt again: the commit
 * then shows each change of the surface.
 */
const UPDATE = process.env.UPDATE_TABLES === '1'
const ERRORS_TABLE = join(ROOT, 'docs/reference/errors.md')
const EXPORTS_LIST = join(ROOT, 'test/layout/exports.txt')

interface ErrorFact {
  readonly name: string
  readonly code: string
  readonly retryable: boolean
  readonly indeterminate: boolean
  readonly meaning: string
}

/** Errors that an application can meet. */
const errors = {
  ...baseErrors,
}
const LIBRARY_SOURCES = ['base/model/errors.ts']

/** Errors of the program `silo-mesh` alone; an application cannot meet them. */
const PROGRAM_ERRORS = { ...adminErrors, ...cliErrors }
const PROGRAM_SOURCES = ['base/model/program-errors.ts', 'cli/errors.ts']

/** What the source says of each class; a class without a code of its own has that of the class it extends. */
function errorFacts(path: string): ErrorFact[] {
  const facts = new Map<string, ErrorFact>()
  const { tree } = parse(path, readFileSync(join(ROOT, 'src', path), 'utf8'))
  visit(tree, (node) => {
    if (
      !ts.isClassDeclaration(node) ||
      node.modifiers?.some(({ kind }) => kind === ts.SyntaxKind.AbstractKeyword)
    )
      return
    const parent = node.heritageClauses?.[0]?.types[0]?.expression.getText() ?? ''
    const above = facts.get(parent)
    const field = (name: string) =>
      node.members.find(
        (member): member is ts.PropertyDeclaration =>
          ts.isPropertyDeclaration(member) && member.name.getText() === name,
      )?.initializer
    const flag = (name: 'retryable' | 'indeterminate') => {
      const value = field(name)
      return value ? value.kind === ts.SyntaxKind.TrueKeyword : (above?.[name] ?? false)
    }
    const code = field('code')
    const documentation = ts.getJSDocCommentsAndTags(node).find(ts.isJSDoc)
    facts.set(node.name!.text, {
      name: node.name!.text,
      code: code && ts.isStringLiteral(code) ? code.text : (above?.code ?? ''),
      retryable: flag('retryable'),
      indeterminate: flag('indeterminate'),
      meaning: summaryOf(ts.getTextOfJSDocComment(documentation?.comment) ?? ''),
    })
  })
  return [...facts.values()]
}

const libraryErrors = () => LIBRARY_SOURCES.flatMap(errorFacts)
const programErrors = () => PROGRAM_SOURCES.flatMap(errorFacts)

function rowsOf(facts: readonly ErrorFact[]): string[] {
  const rows = facts.map(({ name, code, meaning }) => `| \`${code}\`, \`${name}\` | ${meaning} |`)
  return ['| code, class | meaning |', '| --- | --- |', ...rows.sort()]
}

function section(title: string, retryable: boolean, indeterminate: boolean): string[] {
  const facts = libraryErrors().filter(
    (fact) => fact.retryable === retryable && fact.indeterminate === indeterminate,
  )
  return [`## ${title}`, '', ...rowsOf(facts), '']
}

function retryableCodes(facts: readonly ErrorFact[]): string {
  return facts.flatMap(({ code, retryable }) => (retryable ? [`\`${code}\``] : [])).join(' or ')
}

function errorsTable(): string {
  return [
    '# Errors',
    '',
    "Every error that silo-mesh raises on purpose has its own class and a stable `code`. The exception is a plain `TypeError` for a game's container that breaks its contract, as with a fractional count. An error is *retryable* if the",
    'same call may succeed later. It is *indeterminate* if the operation may have happened or may still happen, in which',
    'case it is only safe to retry with the same operation id. After any other error, a move has not happened.',
    '',
    ...section('Retryable', true, false),
    ...section('Retryable and indeterminate', true, true),
    ...section('Indeterminate', false, true),
    ...section('Neither', false, false),
    'A `JoinRefusedError` is retryable when its `reason` is `no-quorum`, `busy` or `unreachable`.',
    'A `TogetherRefusedError` is retryable when its `reason` is `unsaved`, `backup` or `full`.',
    '',
    '## Errors of the command line',
    '',
    `Only the \`silo-mesh\` program reports these errors, of which only ${retryableCodes(programErrors())} is retryable.`,
    '',
    ...rowsOf(programErrors()),
    '',
  ].join('\n')
}

t.test('errors: one class per code, exported, explained, and in the table', async (t) => {
  const facts = libraryErrors()
  t.ok(facts.length > 15)
  t.equal(new Set(facts.map(({ code }) => code)).size, facts.length, 'every code once')
  const exported = surface as unknown as Record<string, unknown>
  for (const { name, code, meaning } of facts) {
    t.match(code, /^[A-Z]+(_[A-Z]+)*$/, name)
    t.not(meaning, '', `${name} says what it means`)
    t.equal(exported[name], (errors as Record<string, unknown>)[name], `${name} is exported`)
  }
  const classes = Object.entries(errors).filter(
    ([, value]) => typeof value === 'function' && value.prototype instanceof baseErrors.SiloMeshError,
  )
  t.same(classes.map(([name]) => name).sort(), facts.map(({ name }) => name).sort(), 'all of them are seen')
  for (const { name, code, meaning } of nonEmpty(programErrors())) {
    t.match(code, /^[A-Z]+(_[A-Z]+)*$/, name)
    t.not(meaning, '', `${name} says what it means`)
    t.notOk(
      facts.some((fact) => fact.code === code),
      `${code} is no code of the library`,
    )
  }
  if (UPDATE) writeFileSync(ERRORS_TABLE, errorsTable())
  t.equal(readFileSync(ERRORS_TABLE, 'utf8'), errorsTable(), 'docs/reference/errors.md')
})

t.test('an error says at run time what the table says', async (t) => {
  for (const { name, code, retryable, indeterminate } of [...libraryErrors(), ...programErrors()]) {
    const Class = (
      { ...errors, ...PROGRAM_ERRORS } as unknown as Record<
        string,
        new (
          ...given: unknown[]
        ) => baseErrors.SiloMeshError
      >
    )[name]!
    // Constructors take a message, an object of facts or, for a refused join, the reason.
    const first = name === 'JoinRefusedError' ? 'used-up' : { holders: [], toString: () => 'a' }
    const error = new Class(first, 1, 'c', 'd')
    t.match(error, { name, code, retryable, indeterminate })
    t.ok(error.message.length > 0)
  }
})

/** Every exported name, types marked as such. A star would export whatever somebody adds. */
function exportsOf(entry: string): string[] {
  const { tree } = parse(entry, readFileSync(join(ROOT, 'src', entry), 'utf8'))
  const names: string[] = []
  visit(tree, (node) => {
    if (!ts.isExportDeclaration(node)) return
    if (!node.exportClause || !ts.isNamedExports(node.exportClause))
      names.push(`* from ${node.moduleSpecifier?.getText()}`)
    else
      for (const element of node.exportClause.elements) {
        names.push(`${node.isTypeOnly || element.isTypeOnly ? 'type ' : ''}${element.name.text}`)
      }
  })
  return names.sort()
}

t.test('what a user can import is a list that somebody has agreed to', async (t) => {
  const list: string[] = []
  for (const [entry, module, prefix] of [
    ['index.ts', surface, ''],
    ['admin.ts', admin, 'admin: '],
    ['testing.ts', testing, 'testing: '],
    ['redis.ts', redis, 'redis: '],
    ['nats.ts', nats, 'nats: '],
    ['sqlite.ts', sqlite, 'sqlite: '],
    ['mariadb.ts', mariadb, 'mariadb: '],
    ['postgres.ts', postgres, 'postgres: '],
    ['chaos.ts', chaos, 'chaos: '],
    ['game-api.ts', gameApi, 'game-api: '],
    ['server.ts', server, 'server: '],
  ] as const) {
    const names = exportsOf(entry)
    t.notOk(
      names.some((name) => name.startsWith('*')),
      'no star',
    )
    t.same(
      names.filter((name) => !name.startsWith('type ')),
      Object.keys(module).sort(),
      'every value',
    )
    list.push(...names.map((name) => prefix + name))
  }
  if (UPDATE) writeFileSync(EXPORTS_LIST, `${list.join('\n')}\n`)
  t.same(list, readFileSync(EXPORTS_LIST, 'utf8').trimEnd().split('\n'), 'test/layout/exports.txt')
})

t.test('the version is that of the package', async (t) => {
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string }
  t.equal(VERSION, version)
  const ofMaven = VERSION.replace(/^\d+/, (major) => String(Number(major) + 1))
  for (const file of ['integrations/java/pom.xml', 'integrations/minestom/pom.xml', 'docs/guide/java.md']) {
    const text = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
    const named = [...text.matchAll(/silo-mesh-client(?::|<[\s\S]*?<version>)([\d.]+)/g)].map(
      ([, found]) => found,
    )
    t.strictSame([...new Set(named)], [ofMaven], `the Maven version in ${file}`)
  }
})
