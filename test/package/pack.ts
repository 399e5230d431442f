import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ROOT } from '../project.js'

const PACK_TIMEOUT_MS = 180_000

interface Packed {
  readonly filename: string
  readonly files: readonly { readonly path: string }[]
}

/** The package as `npm publish` would send it, from what is built. */
export function pack(folder: string): Packed {
  // Run as TypeScript, the tests have built nothing.
  if (fileURLToPath(import.meta.url).endsWith('.ts'))
    execFileSync(process.execPath, ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json'], {
      cwd: ROOT,
    })
  const words = ['pack', '--ignore-scripts', '--json', '--pack-destination', folder]
  const [packed] = JSON.parse(
    execFileSync('npm', words, { cwd: ROOT, stdio: 'pipe', timeout: PACK_TIMEOUT_MS }).toString(),
  )
  return packed
}
