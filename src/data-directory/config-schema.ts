import { toJsonSchema } from '@valibot/to-json-schema'
import { rowsInFile } from '../node/config/config-keys.js'
import type { Table } from '../node/config/option-table.js'
import { snakeCase } from '../node/config/option-table.js'
import { FILE_OPTIONS } from './config-file.js'

/** The JSON schema of config.json, for editors. Checks that JSON Schema cannot express are left to the server. */
export function configSchema(): object {
  const root = objectSchema(FILE_OPTIONS as Table)
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'config.json of a silo-mesh server',
    allowComments: true,
    allowTrailingCommas: true,
    ...root,
    properties: { $schema: { type: 'string' }, ...root.properties },
  }
}

function objectSchema(table: Table): Record<string, unknown> & { properties: object } {
  const rows = rowsInFile(table)
  const properties = rows.map(([name, row]) => {
    if ('fields' in row) return [snakeCase(name), { description: row.meaning, ...objectSchema(row.fields) }]
    const { $schema: _, ...schema } = toJsonSchema(row.schema, { errorMode: 'ignore' })
    return [snakeCase(name), { description: row.meaning, ...schema, default: row.default }]
  })
  return {
    type: 'object',
    properties: Object.fromEntries(properties),
    required: rows.flatMap(([name, row]) => (row.required ? [snakeCase(name)] : [])),
    additionalProperties: false,
  }
}
