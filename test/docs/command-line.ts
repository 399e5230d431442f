import type { Command } from 'commander'
import { EXIT_CODE_HELP } from '../../src/cli/exit-codes.js'
import { createProgram } from '../../src/cli/program.js'
import { table } from './tables.js'

/** Every command that can be run, in the order of `--help`, by the words that call it. */
export function commandsByName(): Map<string, Command> {
  const nothing = { write: () => true }
  const context = { stdout: nothing, stderr: nothing, variables: {} }
  const program = createProgram(context as unknown as Parameters<typeof createProgram>[0], () => undefined)
  return new Map(commandsBelow(program, []))
}

function commandsBelow(parent: Command, words: readonly string[]): [string, Command][] {
  const shown = parent.createHelp().visibleCommands(parent)
  return shown
    .filter((command) => command.name() !== 'help')
    .flatMap((command): [string, Command][] => {
      const path = [...words, command.name()]
      const below = commandsBelow(command, path)
      const onlyGroups = below.length > 0 && command.options.length === 0
      return onlyGroups ? below : [[path.join(' '), command], ...below]
    })
}

/** One row for each command. Its `--help` has the flags. */
export function commandTable(): string {
  const rows = [...commandsByName()].map(([name, command]) => {
    const given = command.registeredArguments.map((argument) => {
      const word = `${argument.name()}${argument.variadic ? '...' : ''}`
      return argument.required ? `<${word}>` : `[${word}]`
    })
    return [`\`${[name, ...given].join(' ')}\``, `${asMarkdown(command.description())}.`]
  })
  return table(['command', 'what it does'], rows)
}

/** Outside code spans, a page would take a placeholder such as `<server>` for a tag, and a star for emphasis. */
function asMarkdown(text: string): string {
  return text.replace(/`[^`]*`|[<*]/g, (found) => (found.length === 1 ? `\\${found}` : found))
}

/** The exit codes that `silo-mesh --help` lists. */
export function exitCodeTable(): string {
  const codes = [...EXIT_CODE_HELP.matchAll(/^ {2}(\d+) +(.*(?:\n {6}\S.*)*)/gm)]
  return table(
    ['code', 'meaning'],
    codes.map(([, code, meaning]) => [code!, meaning!.replace(/\s+/g, ' ')]),
  )
}
