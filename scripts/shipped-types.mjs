/**
 * Writes `dist/src/.npmignore`, so that the package takes from that folder only the declarations that its exports reach.
 * The code that the package runs is in `dist/bundle`.
 *
 * It also writes the declarations for `require`. Node.js lets CommonJS require the same ES modules, but under `"module": "node16"`
 * TypeScript refuses that, unless the entry point's declaration is CommonJS too.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { posix } from 'node:path'

const COMPILED = 'dist/src'
const RELATIVE_IMPORT = /(?:from |import\(?\s*)['"](\.\.?\/[^'"]+)\.js['"]/g

const { exports } = JSON.parse(readFileSync('package.json', 'utf8'))
const reached = new Set(Object.values(exports).flatMap(({ types }) => (types ? posix.normalize(types) : [])))
for (const file of reached)
  for (const [, module] of readFileSync(file, 'utf8').matchAll(RELATIVE_IMPORT))
    reached.add(posix.join(posix.dirname(file), `${module}.d.ts`))

for (const { require, types } of Object.values(exports)) {
  if (!require) continue
  const forwarding = [
    '// @ts-ignore Every Node.js that this package supports can require an ES module.',
    `export * from './${posix.basename(types, '.d.ts')}.js'`,
  ]
  writeFileSync(require.types, `${forwarding.join('\n')}\n`)
  reached.add(posix.normalize(require.types))
}

const kept = [...reached].sort().map((file) => `!${file.slice(COMPILED.length)}`)
writeFileSync(`${COMPILED}/.npmignore`, ['*.*', ...kept, ''].join('\n'))
