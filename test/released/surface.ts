import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import type { Test } from 'tap'
import ts from 'typescript'
import { type Build, declare, importFrom } from './releases.js'

/** Checks that no name of the release is missing from `names`, which are today's. */
export async function checkSurface(t: Test, release: Build, names: ReadonlySet<string>): Promise<void> {
  await declare(release)
  const released = [...(await surfaceOf(release))]
  for (const kind of ['export', 'member', 'choice', 'code', 'command', 'flag', 'config'])
    t.ok(
      released.some((name) => name.startsWith(kind)),
      `${release.name} has a name of the kind ${kind}`,
    )
  t.same(
    released.filter((name) => !names.has(name)),
    [],
    `none of the ${released.length} names of ${release.name} is missing`,
  )
}

/**
 * Lists every name of a build on which a program or script can depend: exports, their members and error codes,
 * commands, flags, keys of config.json, routes, and the game API's operations and fields. It compares names only; the examples check signatures.
 */
export async function surfaceOf({ folder, library }: Build): Promise<Set<string>> {
  const { createProgram } = await importFrom<{ createProgram(context: object): Command }>(
    folder,
    'cli/program.js',
  )
  const configFile = ['data-directory/config-file.js', 'cli/config-file.js'].find((path) =>
    existsSync(join(folder, 'dist/src', path)),
  )
  const { CONFIG_KEYS } = await importFrom<{ CONFIG_KEYS: object }>(folder, configFile!)
  return new Set([
    ...libraryNames(folder),
    ...errorCodes(library),
    ...commandNames(createProgram({ variables: {} }), 'silo-mesh'),
    ...Object.keys(CONFIG_KEYS).flatMap(configNames),
    ...routeNames(folder),
    ...gameApiNames(folder),
  ])
}

function readJson(...path: string[]) {
  return JSON.parse(readFileSync(join(...path), 'utf8'))
}

function* libraryNames(folder: string): Generator<string> {
  const entries = Object.entries<{ types?: string }>(readJson(folder, 'package.json').exports).flatMap(
    ([entry, { types }]) => (types ? [{ entry, file: join(folder, types) }] : []),
  )
  const program = ts.createProgram(
    entries.map(({ file }) => file),
    { module: ts.ModuleKind.NodeNext, lib: ['lib.es2023.d.ts'], types: [], strict: true },
  )
  const checker = program.getTypeChecker()
  for (const { entry, file } of entries) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file)!)!
    for (const exported of checker.getExportsOfModule(module)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      const name = `${entry} ${exported.name}`
      yield `export ${name}`
      if (symbol.flags & ts.SymbolFlags.Type)
        yield* memberNames(checker, checker.getDeclaredTypeOfSymbol(symbol), `${name}#`)
      if (symbol.flags & ts.SymbolFlags.Class)
        yield* memberNames(checker, checker.getTypeOfSymbol(symbol), `${name}.`)
    }
  }
}

function* memberNames(checker: ts.TypeChecker, type: ts.Type, owner: string): Generator<string> {
  for (const choice of type.isUnion() ? type.types : [])
    if (choice.isStringLiteral()) yield `choice ${owner}${choice.value}`
  for (const member of checker.getPropertiesOfType(type).filter(isPublic)) {
    const name = owner + checker.symbolToString(member)
    const memberType = checker.getTypeOfSymbol(member)
    yield `member ${name}`
    if (memberType.getCallSignatures().length > 0) yield `member ${name}()`
  }
}

function isPublic({ declarations: [declaration] = [] }: ts.Symbol): boolean {
  if (!declaration?.getSourceFile().fileName.includes('/dist/src/')) return false
  const name = ts.getNameOfDeclaration(declaration)
  if (name && ts.isPrivateIdentifier(name)) return false
  if (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) return false
  return !ts.getJSDocTags(declaration).some(({ tagName }) => tagName.text === 'internal')
}

/** Codes are read from instances, because a class that has subclasses declares its code as any string. */
function* errorCodes(library: Build['library']): Generator<string> {
  for (const [name, value] of Object.entries<unknown>(library)) {
    if (typeof value !== 'function' || !(value.prototype instanceof library.SiloMeshError)) continue
    // Constructors take a message, an object of facts or, for a refused join, the reason.
    const first = name === 'JoinRefusedError' ? 'used-up' : Object.assign([], { holders: [] })
    yield `code ${name} ${Reflect.construct(value, [first, [], [], [], []]).code}`
  }
}

function* commandNames(command: Command, words: string): Generator<string> {
  yield `command ${words}`
  for (const { short, long } of command.options)
    for (const flag of [short, long]) if (flag) yield `flag ${words} ${flag}`
  for (const child of command.commands)
    for (const name of [child.name(), ...child.aliases()]) yield* commandNames(child, `${words} ${name}`)
}

/** A nested key such as `raft.max_voters` implies its section. */
function configNames(key: string): string[] {
  return [`config ${key}`, `config ${key.split('.')[0]}`]
}

function* routeNames(folder: string): Generator<string> {
  const file = ['docs/reference/openapi.json', 'docs/openapi.json'].find((path) =>
    existsSync(join(folder, path)),
  )
  if (file === undefined) return
  for (const [path, methods] of Object.entries<object>(readJson(folder, file).paths))
    for (const method of Object.keys(methods)) yield `route ${method} ${path}`
}

function* gameApiNames(folder: string): Generator<string> {
  const file = join(folder, 'docs/reference/game-api.openapi.json')
  if (!existsSync(file)) return
  const { components, paths } = readJson(file)
  for (const [path, methods] of Object.entries<object>(paths))
    for (const method of Object.keys(methods)) yield `game route ${method} ${path}`
  for (const [name, schema] of Object.entries<object>(components.schemas)) yield* fieldNames(schema, name)
}

/** The fields of a schema at any depth. An alternative that has a constant, such as its `op`, is named by it. */
function* fieldNames(schema: object, owner: string): Generator<string> {
  const { properties = {}, ...rest } = schema as { properties?: Record<string, { const?: string }> }
  const tag = properties.op?.const ?? properties.type?.const
  const name = tag === undefined ? owner : `${owner}(${tag})`
  for (const [field, nested] of Object.entries(properties)) {
    yield `game field ${name}.${field}`
    yield* fieldNames(nested, `${name}.${field}`)
  }
  for (const nested of Object.values(rest))
    if (typeof nested === 'object' && nested !== null) yield* fieldNames(nested, name)
}
