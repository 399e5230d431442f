import { fileURLToPath, pathToFileURL } from 'node:url'
import ts from 'typescript'
import type { PublicMethod } from './method-calls.js'

const BUILT = new URL('../../src/', import.meta.url)
const ENTRY_POINTS = ['index.d.ts', 'server.d.ts']
/** These hold errors, plain values and backends, none of which is a part of a node, a server or a session. */
const OTHER_FOLDERS = ['base/', 'state/', 'backends/']

/**
 * Lists the methods of the classes that a game can import, including inherited ones. It reads the built declarations, which
 * omit internal members, so a new class or method is found without being registered anywhere.
 */
export function publicMethods(): PublicMethod[] {
  const paths = ENTRY_POINTS.map((name) => fileURLToPath(new URL(name, BUILT)))
  const program = ts.createProgram(paths, { module: ts.ModuleKind.NodeNext, noLib: true, types: [] })
  const checker = program.getTypeChecker()
  const declarations = paths
    .flatMap((path) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)!)!))
    .map((symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol))
    .filter((symbol) => symbol.flags & ts.SymbolFlags.Class)
    .flatMap((symbol) => [checker.getDeclaredTypeOfSymbol(symbol), checker.getTypeOfSymbol(symbol)])
    .flatMap((type) => type.getProperties().flatMap((member) => member.valueDeclaration ?? []))
  return [...new Set(declarations)]
    .flatMap((declaration) => methodOf(declaration) ?? [])
    .filter(({ module }) => !OTHER_FOLDERS.some((folder) => module.startsWith(BUILT.href + folder)))
}

function methodOf(declaration: ts.Declaration): PublicMethod | undefined {
  if (!ts.isMethodDeclaration(declaration)) return undefined
  const { name, parent } = declaration
  const flags = ts.getCombinedModifierFlags(declaration)
  const isHidden = flags & (ts.ModifierFlags.NonPublicAccessibilityModifier | ts.ModifierFlags.Abstract)
  if (isHidden || !ts.isIdentifier(name) || !ts.isClassDeclaration(parent)) return undefined
  return {
    module: pathToFileURL(parent.getSourceFile().fileName.replace(/\.d\.ts$/, '.js')).href,
    className: parent.name!.text,
    method: name.text,
    isStatic: (flags & ts.ModifierFlags.Static) !== 0,
  }
}
