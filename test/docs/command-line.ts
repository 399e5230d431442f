import type { Command } from 'commander'
import { EXIT_CODE_HELP } from '../../src/cli/exit-codes.js'
import { createProgram } from '../../src/cli/program.js'
import { table } from './tables.js'

/** The page describes these once, because nearly every command has them. */
const COMMON_FLAGS = ['--help', '--json', '--data-dir']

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

/** One section for each command, with its description, its arguments and its flags. */
export function commandSections(): string {
  return [...commandsByName()].map(([name, command]) => sectionOf(name, command)).join('\n')
}

function sectionOf(name: string, command: Command): string {
  const help = command.createHelp()
  const given = command.registeredArguments.map((argument) => {
    const word = `${argument.name()}${argument.variadic ? '...' : ''}`
    return [argument.required ? `<${word}>` : `[${word}]`, help.argumentDescription(argument)] as const
  })
  const flags = help
    .visibleOptions(command)
    .filter(({ long }) => !COMMON_FLAGS.includes(long ?? ''))
    .map((option) => [option.flags, help.optionDescription(option)] as const)
  const rows = [...given, ...flags]
    .filter(([, meaning]) => meaning !== '')
    .map(([term, meaning]) => [`\`${term}\``, asMarkdown(meaning)])
  const usage = [name, ...given.map(([term]) => term)].join(' ')
  const head = `### \`${usage}\`\n\n${asMarkdown(command.description())}.\n`
  return rows.length === 0 ? head : `${head}\n${table(['argument or flag', 'meaning'], rows)}`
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
