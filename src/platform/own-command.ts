import { fileURLToPath } from 'node:url'
import { PipedProgram } from './piped-program.js'

/** Runs an installed program with the variables of this process. */
export function runTool(program: string, words: readonly string[], signal: AbortSignal): PipedProgram {
  return new PipedProgram({ program, words, variables: process.env, signal })
}

/** Runs the `silo-mesh` command of this package in a process of its own, as an operator would. */
export function runOwnCommand(words: readonly string[], signal: AbortSignal): PipedProgram {
  const path = fileURLToPath(new URL('bin/silo-mesh.js', import.meta.resolve('silo-mesh/package.json')))
  return runTool(process.execPath, [path, ...words], signal)
}
