import * as v from 'valibot'
import { ConfigError } from '../base/model/errors.js'
import { closestName } from '../base/util/similar.js'
import type { Table } from '../node/config/option-table.js'
import { snakeCase } from '../node/config/option-table.js'
import type { CommandContext } from '../terminal/context.js'
import { parseHostAndPort } from './address.js'
import { parseBackend } from './backend-flag.js'
import { CONFIG_KEYS, checkConfig, FILE_OPTIONS, type FileConfig } from './config-file.js'
import { fileSchema, rowsInFile } from './config-keys.js'
import { requireConfig } from './data-directory.js'

const PREFIX = 'SILO_MESH_'
const READ_ELSEWHERE = ['DATA_DIR', 'TOKEN', 'LOG_LEVEL', 'LOG_FORMAT', 'BACKEND_PASSWORD']
const FORMS: Readonly<Record<string, string>> = {
  boolean: 'true or false',
  number: 'a number without a unit',
  string: 'text',
  Array: 'a list with commas',
  Object: 'a JSON object',
}

/** The configuration with which a server runs: config.json, overridden by variables and then by flags. */
export interface Settings {
  readonly config: FileConfig
  /** By top-level key, the variable or flag that overrides the file. */
  readonly overrides: Readonly<Record<string, string>>
  /** What the operator should be told about the file and the variables. */
  readonly warnings: readonly string[]
}

const ROWS = rowsInFile(FILE_OPTIONS as Table).map(([name, row]) => ({
  key: snakeCase(name),
  variable: PREFIX + snakeCase(name).toUpperCase(),
  schema: 'fields' in row ? fileSchema(row.fields) : row.schema,
  placeholder: row.flag?.match(/<.*>/)?.[0],
}))

/** Overrides are never written to the file. @throws ConfigError, DiskError */
export async function loadSettings(
  { environment, variables }: CommandContext,
  dataDir: string,
  flags: { readonly http?: string | undefined; readonly supervised?: boolean | undefined } = {},
): Promise<Settings> {
  const warnings = idleVariables(variables, flags.supervised)
  const config: Record<string, unknown> = {
    ...(await requireConfig(environment.disk, dataDir, (warning) => warnings.push(warning))),
  }
  const overrides: Record<string, string> = {}
  for (const row of ROWS) {
    const text = variables[row.variable]
    if (!text) continue
    config[row.key] = readVariable(row, text)
    overrides[row.key] = row.variable
  }
  if (flags.http !== undefined) {
    parseHostAndPort(flags.http, '--http')
    config.http = flags.http
    overrides.http = '--http'
  }
  try {
    return { config: checkConfig(dataDir, config), overrides, warnings }
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    throw new ConfigError(`${error.message} (with ${Object.values(overrides).join(', ')})`)
  }
}

/** A variable holds what the flag takes, JSON, plain text or a list with commas, whichever the option accepts. */
function readVariable(row: (typeof ROWS)[number], text: string): unknown {
  const { key, schema, variable } = row
  if (!text.startsWith('{')) {
    if (key === 'listen') return parseHostAndPort(text, variable)
    if (key.endsWith('backend')) return parseBackend(text)
  }
  const readings = [...asJson(text), text, text.split(',').map((part) => part.trim())]
  const value = readings.find((reading) => v.is(schema, reading))
  if (value !== undefined) return value
  // The text is not repeated, because a backend's settings may contain a password.
  throw new ConfigError(`${variable} holds no valid value: ${expectedForm(row)}`)
}

function expectedForm({ key, placeholder, schema }: (typeof ROWS)[number]): string {
  const form = FORMS[schema.expects] ?? `one of ${schema.expects}`
  const rows = Object.entries(CONFIG_KEYS).filter(([name]) => name.split('.')[0] === key)
  return `expected ${form}${placeholder ? `, as in ${placeholder}` : ''}. ${rows.map(([name, meaning]) => `${name}: ${meaning}`).join('. ')}`
}

function asJson(text: string): unknown[] {
  try {
    return [JSON.parse(/^(true|false)$/i.test(text) ? text.toLowerCase() : text)]
  } catch {
    return []
  }
}

/**
 * Variables that resemble no key pass, since platforms set some of their own for a service of this name. Those of a
 * supervised node are the settings of its game, so all of them are reported.
 */
function idleVariables(variables: CommandContext['variables'], isSupervised = false): string[] {
  const known = ROWS.map(({ key }) => key.toUpperCase())
  return Object.keys(variables).flatMap((name) => {
    const typed = name.slice(PREFIX.length)
    if (!name.startsWith(PREFIX) || known.includes(typed) || READ_ELSEWHERE.includes(typed)) return []
    const meant = closestName(typed, known)
    if (meant) return [`the variable ${name} has no effect. Did you mean ${PREFIX}${meant}?`]
    return isSupervised
      ? [`the variable ${name} has no effect; \`silo-mesh init --help\` lists the keys`]
      : []
  })
}
