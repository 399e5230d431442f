import { join, relative } from 'node:path'
import t from 'tap'
import ts from 'typescript'
import { ROOT } from '../project.js'

/**
 * Types that a public signature mentions and that a user cannot import. Walks from the exports of the entry files through
 * every signature: members of classes and interfaces, parameters, results, type arguments. Private and internal members
 * and the bodies of functions are not part of a signature.
 */
function missingTypes(program: ts.Program, entries: readonly string[], root: string): string[] {
  const checker = program.getTypeChecker()
  const exported = new Set(
    entries.flatMap((entry) =>
      checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry)!)!).map(target),
    ),
  )
  const missing = new Set<string>()
  const seen = new Set<ts.Symbol>()

  function target(symbol: ts.Symbol): ts.Symbol {
    return symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
  }

  function visitSymbol(symbol: ts.Symbol): void {
    if (seen.has(symbol)) return
    seen.add(symbol)
    for (const declaration of symbol.declarations ?? []) visitSignature(declaration)
  }

  function isHidden(node: ts.Node): boolean {
    const isMember = ts.isClassElement(node) || ts.isTypeElement(node)
    if (!isMember) return false
    if (node.name && ts.isPrivateIdentifier(node.name)) return true
    const flags = ts.getCombinedModifierFlags(node as ts.Declaration)
    if (flags & (ts.ModifierFlags.Private | ts.ModifierFlags.Protected)) return true
    return ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal')
  }

  function visitSignature(node: ts.Node): void {
    if (isHidden(node) || ts.isBlock(node)) return
    // The value of a property or constant is no signature, unless it is all there is.
    if (ts.isTypeReferenceNode(node) || ts.isExpressionWithTypeArguments(node)) {
      const name = ts.isTypeReferenceNode(node) ? node.typeName : node.expression
      const symbol = checker.getSymbolAtLocation(name)
      if (symbol) mention(target(symbol), node)
    }
    ts.forEachChild(node, (child) => {
      const isInitializer = (node as { initializer?: ts.Node }).initializer === child
      if (!isInitializer) visitSignature(child)
    })
  }

  function mention(symbol: ts.Symbol, from: ts.Node): void {
    if (symbol.flags & ts.SymbolFlags.TypeParameter) return
    const declared = symbol.declarations?.[0]
    const file = declared?.getSourceFile().fileName
    if (!file?.startsWith(root)) return
    if (!exported.has(symbol)) {
      const where = relative(root, from.getSourceFile().fileName).replaceAll('\\', '/')
      missing.add(`${symbol.name} (${relative(root, file).replaceAll('\\', '/')}), mentioned in ${where}`)
    }
    visitSymbol(symbol)
  }

  for (const symbol of exported) visitSymbol(symbol)
  return [...missing].sort()
}

/**
 * Exported names, and members of exported classes and interfaces, that have no docstring. A member that its base type
 * documents needs none. The API reference shows these docstrings.
 */
function undocumented(program: ts.Program, entries: readonly string[]): string[] {
  const checker = program.getTypeChecker()
  const missing = new Set<string>()
  const requireDocs = (node: ts.Node, name: string) => {
    if (!ts.getJSDocCommentsAndTags(node).some(ts.isJSDoc)) missing.add(name)
  }
  for (const entry of entries) {
    for (const exported of checker.getExportsOfModule(
      checker.getSymbolAtLocation(program.getSourceFile(entry)!)!,
    )) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      const declaration = symbol.declarations![0]!
      requireDocs(declaration, symbol.name)
      if (!ts.isClassDeclaration(declaration) && !ts.isInterfaceDeclaration(declaration)) continue
      const bases = [
        ...checker.getBaseTypes(checker.getDeclaredTypeOfSymbol(symbol) as ts.InterfaceType),
        ...(declaration.heritageClauses ?? []).flatMap(({ types }) =>
          types.map((type) => checker.getTypeAtLocation(type)),
        ),
      ]
      for (const member of symbol.members?.values() ?? []) {
        const node = member.declarations?.[0]
        if (!node || !isPublicMember(node) || bases.some((base) => base.getProperty(member.name))) continue
        requireDocs(node, `${symbol.name}.${member.name}`)
      }
    }
  }
  return [...missing].sort()
}

function isPublicMember(node: ts.Declaration): boolean {
  const isMember = ts.isTypeElement(node) || ts.isClassElement(node) || ts.isParameter(node)
  if (!isMember || ts.isConstructorDeclaration(node) || ts.isIndexSignatureDeclaration(node)) return false
  if (node.name && ts.isPrivateIdentifier(node.name)) return false
  const hidden = ts.ModifierFlags.Private | ts.ModifierFlags.Protected
  if (ts.getCombinedModifierFlags(node) & hidden) return false
  return !ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal')
}

t.test('every type that a public signature mentions can be imported, and has a docstring', async (t) => {
  // The declarations of the build hold the same signatures, without the bodies, and take a quarter of the time.
  const entries = [
    'index',
    'admin',
    'server',
    'testing',
    'redis',
    'nats',
    'postgres',
    'sqlite',
    'mariadb',
    'chaos',
  ].map((name) => join(ROOT, `dist/src/${name}.d.ts`))
  const { config } = ts.readConfigFile(join(ROOT, 'tsconfig.json'), ts.sys.readFile)
  const { options } = ts.parseJsonConfigFileContent(config, ts.sys, ROOT)
  const program = ts.createProgram(entries, options)
  t.same(missingTypes(program, entries, join(ROOT, 'dist/src')), [])
  t.same(undocumented(program, entries), [], 'every exported name has a docstring')
})

t.test('the check itself can see', async (t) => {
  const files: Record<string, string> = {
    '/p/index.ts': "export { Shown } from './a.js'\n",
    '/p/a.ts': [
      'interface Options { readonly deep: Deep }',
      'interface Deep { readonly x: number }',
      'interface Hidden {}',
      'export class Shown {',
      '  private secret: Hidden | undefined',
      '  #other: Hidden | undefined',
      '  /** @internal */',
      '  inside(hidden: Hidden): void {}',
      '  run<T>(options: Options, value: T): void { const local: Hidden = {} }',
      '}',
    ].join('\n'),
  }
  const host = ts.createCompilerHost({ noLib: true })
  const source = (name: string) =>
    files[name] === undefined
      ? undefined
      : ts.createSourceFile(name, files[name], ts.ScriptTarget.ES2022, true)
  const program = ts.createProgram(
    ['/p/index.ts'],
    { noLib: true, module: ts.ModuleKind.ESNext, moduleResolution: ts.ModuleResolutionKind.Bundler },
    {
      ...host,
      getSourceFile: source,
      fileExists: (name) => name in files,
      directoryExists: () => true,
      readFile: (name) => files[name],
    },
  )
  t.same(missingTypes(program, ['/p/index.ts'], '/p'), [
    'Deep (a.ts), mentioned in a.ts',
    'Options (a.ts), mentioned in a.ts',
  ])
  t.same(undocumented(program, ['/p/index.ts']), ['Shown', 'Shown.run'])
})
