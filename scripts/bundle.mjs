/**
 * Joins the compiled modules of `dist/src` into the few files of `dist/bundle`, which are what the package runs. Node
 * spends more time on finding and linking hundreds of modules than on their code. Each module lies in exactly one file,
 * so all entry points share their classes. Dependencies stay outside.
 */
import { readFileSync } from 'node:fs'
import { isAbsolute, join, posix, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'

const root = fileURLToPath(new URL('..', import.meta.url))
const compiled = join(root, 'dist', 'src')

/** Modules that are loaded by their path: the command line, threads, child processes and `chaos run --build`. */
const LOADED_BY_PATH = [
  'cli/main',
  'backends/sql/sqlite/sqlite-thread',
  'chaos/demo/server-process',
  'chaos/servers/server-process',
  'platform/real-environment',
]

const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const entryPoints = Object.values(exports)
  .filter((target) => target.default !== undefined)
  .map((target) => posix.basename(target.default, '.js'))

await build({
  cwd: compiled,
  input: Object.fromEntries([...entryPoints, ...LOADED_BY_PATH].map((name) => [name, `./${name}.js`])),
  platform: 'node',
  external: (specifier) => !specifier.startsWith('.') && !isAbsolute(specifier),
  preserveEntrySignatures: 'strict',
  // The bundle must do exactly what the modules do, since most tests run those.
  treeshake: false,
  plugins: [keepModuleUrls(), keepOneLoader()],
  onLog(level, log, report) {
    report(level === 'warn' ? 'error' : level, log)
  },
  output: {
    dir: join(root, 'dist', 'bundle'),
    cleanDir: true,
    chunkFileNames: 'chunks/[name]-[hash].js',
    // Nearly every entry point uses some of these small modules, and each combination of users would get a file of its own.
    codeSplitting: { groups: [{ name: 'base', test: /[\\/]base[\\/](model|util)[\\/](?!uuid)/ }] },
    minifyInternalExports: false,
    // An error takes its name from its class.
    keepNames: true,
  },
})

/**
 * Gives each module the `import.meta.url` that it would have as a file of its own in `dist/bundle`, so that relative
 * paths lead to the same places as from `dist/src`.
 */
function keepModuleUrls() {
  const placeholder = /__moduleUrl\("([^"]+)"\)/g
  return {
    name: 'keep-module-urls',
    transform: {
      filter: { code: 'import.meta.url' },
      handler(code, file) {
        const path = relative(compiled, file).replaceAll(sep, '/')
        return code.replaceAll('import.meta.url', `__moduleUrl("${path}")`)
      },
    },
    renderChunk(code, { fileName }) {
      const toBundle = posix.relative(posix.dirname(fileName), '.') || '.'
      return code.replace(placeholder, (_, path) => `new URL("${toBundle}/${path}", import.meta.url).href`)
    },
  }
}

/**
 * Has each file load the others lazily with the loader that has loaded itself. For a CommonJS project, tsx and similar tools
 * compile the package to CommonJS but leave `import()` as it is, which would load a second copy of every class and registry.
 */
function keepOneLoader() {
  // `node --eval` and the REPL have a global `require`, which ES modules see too.
  const isCommonJs = 'typeof require === "function" && require !== globalThis.require'
  return {
    name: 'keep-one-loader',
    renderChunk: (code) =>
      code.replace(
        /\bimport\(("\.[^"]+")\)/g,
        (lazyImport, path) =>
          `(${isCommonJs} ? Promise.resolve().then(() => require(${path})) : ${lazyImport})`,
      ),
  }
}
