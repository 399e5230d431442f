import { type Command, Option } from 'commander'
import { parseBackend } from '../data-directory/backend-flag.js'
import type { FileConfig } from '../data-directory/config-file.js'
import { NODE_OPTIONS } from '../node/config/node-options.js'
import type { Table } from '../node/config/option-table.js'
import { snakeCase } from '../node/config/option-table.js'
import { parseHostAndPort } from './address.js'
import { appended } from './commands/common.js'

const TABLE: Table = NODE_OPTIONS

/** How a flag's text becomes the value of its option, where it is not the text itself. */
const PARSERS: Readonly<Record<string, (text: string) => unknown>> = {
  listen: parseHostAndPort,
  backend: parseBackend,
}

interface FlagOptions {
  /** Names of options that must be given. */
  readonly required?: readonly (keyof typeof NODE_OPTIONS)[]
  /** Names of options that the command does not take. */
  readonly without?: readonly (keyof typeof NODE_OPTIONS)[]
  /** A prefix for each flag's help text, such as the condition under which it applies. */
  readonly when?: string
  /** The defaults to show in the help text, by option name. */
  readonly otherwise?: Readonly<Record<string, string>>
}

function flagged(without: readonly string[]): [string, Option, Table[string]][] {
  return Object.entries(TABLE).flatMap(([name, row]) =>
    row.flag === undefined || without.includes(name) ? [] : [[name, new Option(row.flag, row.meaning), row]],
  )
}

/** Adds the flags of all options that have one: a new one appears here by its row in the table. */
export function addOptionFlags(command: Command, options: FlagOptions = {}): Command {
  const { required = [], without = [], when, otherwise = {} } = options
  for (const [name, option, row] of flagged(without)) {
    const isRequired = (required as readonly string[]).includes(name)
    if (when !== undefined && !isRequired) option.description = `${when}${option.description}`
    if (Array.isArray('default' in row ? row.default : undefined)) option.argParser(appended)
    if (otherwise[name] !== undefined) option.description += ` (default: ${otherwise[name]})`
    option.makeOptionMandatory(isRequired)
    command.addOption(option)
  }
  return command
}

/** The flags that were given and say something else than the config, or all given flags if there is no config. */
export function flagsAgainst(given: object, config: FileConfig | undefined): string[] {
  const said: Record<string, unknown> = configOfFlags(given)
  const stored: Record<string, unknown> = config ?? {}
  return flagged(['clusterId', 'serverId']).flatMap(([name, option]) => {
    const key = snakeCase(name)
    return key in said && JSON.stringify(said[key]) !== JSON.stringify(stored[key]) ? [option.long!] : []
  })
}

/** What the flags say, as keys of config.json. @throws UsageError */
export function configOfFlags(
  given: object,
  defaults: Readonly<Record<string, string>> = {},
): Partial<FileConfig> {
  const values = given as Record<string, unknown>
  return Object.fromEntries(
    flagged([]).flatMap(([name, option]) => {
      const value = values[option.attributeName()] ?? defaults[name]
      if (value === undefined) return []
      return [[snakeCase(name), PARSERS[name] ? PARSERS[name](value as string) : value]]
    }),
  ) as Partial<FileConfig>
}
