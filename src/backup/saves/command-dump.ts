import { resolve } from 'node:path'
import { onAbort, whenAborted } from '../../base/util/abort.js'
import { holdsWithin } from '../../base/util/deadline.js'
import { fileVersions } from '../../platform/file-listing.js'
import { ShellCommand } from '../../platform/shell-command.js'
import type { DumpPlace, SaveDump } from './save-dump.js'

const FIXED = /^snapshot fixed\r?\n/m
/** How long the files are watched while something that the command has started is still running. */
const BACKGROUND_MS = 5_000

/** Runs the owner's command line, which writes into the directory that `SILO_MESH_SAVES` names. */
export function commandDump(text: string, { context, directory, signal }: DumpPlace): SaveDump {
  const variables = { ...context.variables, SILO_MESH_SAVES: resolve(directory) }
  const command = new ShellCommand(text, variables, signal)
  /** The files at the end of the hold, unless the command has said that its snapshot is fixed. */
  let fixedFiles: Map<string, string> | undefined
  let failedProgram: string | undefined
  const unchecked: string[] = []
  return {
    kind: 'command',
    from: '',
    prepare: () => command.prepare(),
    async fix() {
      const program = command.start()
      onAbort(signal, () => program.leaveRunning())
      const line = await Promise.race([program.printed(FIXED), program.exited])
      if (line === undefined) fixedFiles = fileVersions(directory)
    },
    async finish() {
      const { program } = command
      await program.exited
      // After that line, a child in the background may be the one that writes the dump.
      if (!fixedFiles) await Promise.race([program.ended, whenAborted(signal)])
      else if (
        !(await holdsWithin(context.environment, () => signal.aborted || !program.isRunning, BACKGROUND_MS))
      )
        unchecked.push(`what the command has left running, which must not change ${directory} any more`)
      program.leaveRunning()
      const failed = await command.checkPrograms()
      const why = command.whyProgramsAreUnchecked
      if (why) unchecked.push(`whether every program of the command has succeeded, ${why}`)
      // The shell ignores such a failure, and a command line that relies on that must keep working.
      if (failed) {
        failedProgram = failed.name ?? 'a program'
        unchecked.push(
          `whether the copy is whole, as ${failedProgram} has failed in the command with exit code ${failed.exitCode}. Repair that, or write \`|| true\` after it if it may fail`,
        )
      }
      if (program.complaints) context.stderr.write(`${program.complaints}\n`)
    },
    async report(files) {
      // A command may keep its snapshot elsewhere, as that of a volume does.
      if (files.length === 0)
        context.stderr.write(`${directory} is empty, so this backup holds no saves itself.\n`)
      const changed = fixedFiles && firstDifference(fixedFiles, fileVersions(directory))
      if (changed === undefined) return { faults: [], unchecked, failedProgram }
      const fault = `a command whose file ${changed} changed after the hold had ended. Let the command wait for its programs, or print "snapshot fixed" once no later save can get into its copy`
      return { faults: [fault], unchecked, failedProgram }
    },
  }
}

function firstDifference(before: Map<string, string>, after: Map<string, string>): string | undefined {
  return [...after.keys(), ...before.keys()].find((path) => before.get(path) !== after.get(path))
}
