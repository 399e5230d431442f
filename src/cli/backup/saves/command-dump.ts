import { resolve } from 'node:path'
import { PipedProgram } from '../../../platform/piped-program.js'
import type { DumpPlace, SaveDump } from './save-dump.js'

const FIXED = /^snapshot fixed\r?\n/m

/** Runs the owner's command line, which writes into the directory that `SILO_MESH_SAVES` names. */
export function commandDump(command: string, { context, directory, signal }: DumpPlace): SaveDump {
  let program: PipedProgram
  return {
    kind: 'command',
    // A command may keep its snapshot elsewhere, as that of a volume does.
    prepare: () => Promise.resolve({ isEmpty: false }),
    async fix() {
      const variables = { ...context.variables, SILO_MESH_SAVES: resolve(directory) }
      program = new PipedProgram({ program: command, variables, signal })
      program.endInput()
      await program.printed(FIXED)
    },
    finish: () => program.ended,
  }
}
