import * as v from 'valibot'
import { allowingFalse, describeOptions, type FalseOf, snakeCase, type Table } from './option-table.js'

/** `syncIntervalMs` → `sync_interval_ms`, as a type. */
export type SnakeCase<Name extends string> = Name extends `${infer First}${infer Rest}`
  ? `${First extends Lowercase<First> ? First : `_${Lowercase<First>}`}${SnakeCase<Rest>}`
  : Name

type InFile<T> = { [Name in keyof T]: T[Name] extends { readonly inFile: unknown } ? Name : never }[keyof T] &
  string
type RequiredInFile<T> = {
  [Name in InFile<T>]: T[Name] extends { readonly required: true } ? Name : never
}[InFile<T>]
type ValueInFile<Row> = Row extends { readonly fields: infer Fields }
  ? FileOf<Fields> | FalseOf<Row>
  : Row extends { readonly schema: infer Schema extends v.GenericSchema }
    ? v.InferOutput<Schema>
    : never

/** The JSON that holds the options of a table. */
export type FileOf<T> = {
  readonly [Name in RequiredInFile<T> as SnakeCase<Name>]: ValueInFile<T[Name]>
} & {
  readonly [Name in Exclude<InFile<T>, RequiredInFile<T>> as SnakeCase<Name>]?: ValueInFile<T[Name]>
}

export function rowsInFile(table: Table): [string, Table[string]][] {
  return Object.entries(table).filter(([, row]) => row.inFile !== undefined)
}

/** Refuses unknown keys and values that an option does not take. */
export function fileSchema<const T>(table: T): v.GenericSchema<unknown, FileOf<T>> {
  const entries = rowsInFile(table as Table).map(([name, row]): [string, v.GenericSchema] => {
    const schema = schemaInFile(row)
    return [snakeCase(name), row.required ? schema : v.optional(schema)]
  })
  return v.strictObject(Object.fromEntries(entries)) as unknown as v.GenericSchema<unknown, FileOf<T>>
}

export function schemaInFile(row: Table[string]): v.GenericSchema {
  return 'fields' in row ? allowingFalse(row, fileSchema(row.fields)) : row.schema
}

/** The options that a file gives; those that it leaves out are absent. */
export function optionsInFile(table: Table, file: object): Record<string, unknown> {
  const values = file as Record<string, unknown>
  return Object.fromEntries(
    rowsInFile(table).flatMap(([name, row]) => {
      const value = values[snakeCase(name)]
      if (value === undefined) return []
      return [[name, 'fields' in row && value ? optionsInFile(row.fields, value as object) : value]]
    }),
  )
}

/** The defaults of a group of options, in the form of the config file. */
export function defaultsInFile<const T>(table: T): Required<FileOf<T>> {
  const entries = rowsInFile(table as Table).map(([name, row]) => [
    snakeCase(name),
    'fields' in row ? defaultsInFile(row.fields) : row.default,
  ])
  return Object.fromEntries(entries) as Required<FileOf<T>>
}

/** One line a key, for help and documents; keys in an object as `object.key`. */
export function describeKeys(table: Table): Record<string, string> {
  const rows = describeOptions(table, { nameOf: snakeCase, isShown: ({ inFile }) => inFile !== undefined })
  return Object.fromEntries(
    rows.map(({ name, default: otherwise, meaning }) => {
      if (otherwise === '') return [name, meaning]
      return [name, `${meaning}; ${otherwise === 'required' ? otherwise : `default ${otherwise}`}`]
    }),
  )
}
