import * as v from 'valibot'
import { ConfigError } from '../../base/model/errors.js'
import { REMOVED_OPTIONS } from '../../base/model/removed-options.js'
import { ADDRESS_EXAMPLES, readHostAndPort } from '../../base/util/host-and-port.js'
import { closestName } from '../../base/util/similar.js'
import { hasPasswordIn, PASSWORD_VARIABLE } from './backend-settings.js'
import { BACKEND_URL_EXAMPLES, backendTypeOf } from './backend-types.js'
import { describeKeys, rowsInFile, schemaInFile } from './config-keys.js'
import { snakeCase, type Table } from './option-table.js'

export type Variables = Readonly<Record<string, string | undefined>>

/**
 * Node.js takes the byte order mark of an env file for a part of the first variable's name. Of a file in UTF-16, it keeps only the
 * garbled mark and one letter.
 */
const BEHIND_BYTE_ORDER_MARK = /^(\ufeffSILO_MESH_|\ufffd\ufffd)/

const PREFIX = 'SILO_MESH_'
const READ_ELSEWHERE = ['DATA_DIR', 'TOKEN', 'LOG_LEVEL', 'LOG_FORMAT', 'BACKEND_PASSWORD']
const FORMS: Readonly<Record<string, string>> = {
  boolean: 'true or false',
  number: 'a number without a unit',
  string: 'text',
  Array: 'a list with commas',
  Object: 'a JSON object',
}

/** The variable that overrides an option or a top-level key of config.json. */
export function variableOf(name: string): string {
  return PREFIX + snakeCase(name).toUpperCase()
}

/** What the variables say about the options of a table, in the form of config.json. @throws ConfigError */
export function readVariables(table: Table, variables: Variables): Record<string, unknown> {
  // Either to ignore that variable or to obey it could lead a server away from its data.
  if (Object.keys(variables).some((name) => BEHIND_BYTE_ORDER_MARK.test(name)))
    throw new ConfigError(
      'an env file begins with a byte order mark (BOM), which hides its first variable, or all of them in UTF-16. Save it as UTF-8 without a BOM. If this server has run before, first check that those variables name the directory and the saves that it has used',
    )
  return Object.fromEntries(
    rowsInFile(table).flatMap(([name, row]) => {
      const text = variables[variableOf(name)]
      if (!text) return []
      return [[snakeCase(name), readVariable(name, row, text)]]
    }),
  )
}

/** A variable holds what the flag takes, JSON, plain text or a list with commas, whichever the option accepts. */
function readVariable(name: string, row: Table[string], text: string): unknown {
  // The text is not repeated, because a backend's settings may contain a password.
  const refuse = (problem: string): never => {
    throw new ConfigError(`${variableOf(name)} holds no valid value: ${problem}`)
  }
  if (!text.startsWith('{')) {
    if (name === 'listen') return readHostAndPort(text) ?? refuse(ADDRESS_EXAMPLES)
    if (/backend$/i.test(name)) {
      if (hasPasswordIn(text)) refuse(`the password belongs in ${PASSWORD_VARIABLE}, and not in the URL`)
      return { type: backendTypeOf(text) ?? refuse(BACKEND_URL_EXAMPLES), url: text }
    }
  }
  const schema = schemaInFile(row)
  const readings = [...asJson(text), text, text.split(',').map((part) => part.trim())]
  const value = readings.find((reading) => v.is(schema, reading))
  if (value !== undefined) return value
  const meanings = Object.entries(describeKeys({ [name]: row })).map((entry) => entry.join(': '))
  // Any text is a list with commas, so the fault lies in its entries.
  const [issue] = v.safeParse(schema, readings.find(Array.isArray)).issues ?? []
  if (schema.expects === 'Array' && issue?.path)
    refuse(`entry ${Number(issue.path[0].key) + 1} of the list has the wrong form. ${meanings.join('. ')}`)
  const form = FORMS[schema.expects] ?? `one of ${schema.expects}`
  const placeholder = row.flag?.match(/<.*>/)?.[0]
  return refuse(`expected ${form}${placeholder ? `, as in ${placeholder}` : ''}. ${meanings.join('. ')}`)
}

function asJson(text: string): unknown[] {
  try {
    return [JSON.parse(/^(true|false)$/i.test(text) ? text.toLowerCase() : text)]
  } catch {
    return []
  }
}

/** What a caller adds to the table. */
export interface OwnVariables {
  /** Its options that no variable sets. */
  readonly onlyInCode?: readonly string[]
  /** The variables that it has taken out for itself, without their prefix. */
  readonly alsoRead?: readonly string[]
}

/**
 * Warns of variables that are misspelt, or name an option which no variable sets. Those that resemble no key pass, since platforms set some of their own for a service of
 * this name. The variables of a supervised node are the settings of its game, so all of them are reported.
 */
export function idleVariables(
  table: Table,
  variables: Variables,
  {
    isSupervised,
    onlyInCode = [],
    alsoRead = [],
  }: OwnVariables & { readonly isSupervised?: boolean | undefined } = {},
): string[] {
  const unread = unreadVariables(table, onlyInCode)
  const known = rowsInFile(table).map(([name]) => variableOf(name).slice(PREFIX.length))
  return Object.keys(variables).flatMap((name) => {
    const typed = name.slice(PREFIX.length)
    if (!name.startsWith(PREFIX) || known.includes(typed) || READ_ELSEWHERE.includes(typed)) return []
    // No variable holds the secret itself.
    if (typed !== 'SECRET' && unread.has(name))
      return [`the variable ${name} has no effect, because ${unread.get(name)}`]
    const meant = closestName(typed === 'SECRET' ? 'SECRET_FILE' : typed, [...known, ...alsoRead])
    if (meant) return [`the variable ${name} has no effect. Did you mean ${PREFIX}${meant}?`]
    return isSupervised
      ? [`the variable ${name} has no effect; \`silo-mesh init --help\` lists the keys`]
      : []
  })
}

/** For the variable that each option and each of its fields would have, and for that of each removed option, why it is not read. */
function unreadVariables(table: Table, onlyInCode: readonly string[]): Map<string, string> {
  const inCode = (option: string) => `only a program can set ${option}`
  const reasons = new Map(
    [...Object.keys(table), ...onlyInCode].map((name) => [variableOf(name), inCode(name)]),
  )
  for (const [name, why] of REMOVED_OPTIONS) reasons.set(variableOf(name), `${why}. Remove it`)
  for (const [name, row] of Object.entries(table))
    for (const field of 'fields' in row ? Object.keys(row.fields) : [])
      reasons.set(
        variableOf(`${name}_${field}`),
        row.inFile
          ? `${snakeCase(field)} is a field of the JSON object in ${variableOf(name)}`
          : inCode(`${name}.${field}`),
      )
  return reasons
}
