import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { PipedProgram } from './piped-program.js'

/** Runs the `silo-mesh` command of this package in a process of its own, as an operator would. */
export function runOwnCommand(words: readonly string[], signal: AbortSignal): PipedProgram {
  const manifest = createRequire(import.meta.url).resolve('silo-mesh/package.json')
  const path = join(dirname(manifest), 'bin/silo-mesh.js')
  return new PipedProgram({
    program: process.execPath,
    words: [path, ...words],
    variables: process.env,
    signal,
  })
}
