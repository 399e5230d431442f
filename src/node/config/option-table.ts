import * as v from 'valibot'
import { ConfigError } from '../../base/model/errors.js'
import { describeAll, describeUnknown, type NestedNames } from '../../base/model/options.js'

/** The fields common to every row of an option table. */
interface OptionText {
  /** One line for help and documents: what it is, in lower case, without a full stop. */
  readonly meaning: string
  readonly unit?: 'ms' | 'bytes'
  /** What a value too low, or too high, leads to. */
  readonly tooLow?: string
  readonly tooHigh?: string
  readonly required?: true
  /**
   * Whether config.json accepts the option, under its snake_case name. A string adds a note that applies only to the
   * file.
   */
  readonly inFile?: true | string
  /** The option's flag, in commander's syntax, for the commands that write config.json. */
  readonly flag?: string
}

interface SingleOption<Value> extends OptionText {
  readonly schema: v.GenericSchema<unknown, Value>
  /** If there is no default, `meaning` says what happens when the option is omitted. */
  readonly default?: Value
}

/** An object supplied by the application, as opposed to plain data. */
type Instance = { connect(...given: never[]): unknown }

interface GroupOption<Value> extends OptionText {
  readonly fields: OptionTable<Exclude<Value, Instance>>
  /** The schema of an instance that may be given instead of the fields. */
  readonly instance?: v.GenericSchema<unknown, Extract<Value, Instance>>
  /** If set, an omitted group is filled in with its defaults. */
  readonly always?: true
  /** If set, `false` may be given instead of the fields, and turns the feature off. */
  readonly orFalse?: true
}

export type Option<Value = unknown> = SingleOption<Value> | GroupOption<Extract<Value, object>>

/**
 * One row for each option of `Options`; the compiler refuses a table that lacks a row, has one too many, or has a schema
 * or a default of another type. Validation, defaults, keys of config.json, help and documents are derived from it.
 */
export type OptionTable<Options> = { readonly [Name in keyof Options]-?: Option<NonNullable<Options[Name]>> }

type Row = SingleOption<unknown> | GroupRow
type GroupRow = OptionText & {
  readonly fields: Table
  readonly always?: true
  readonly orFalse?: true
  readonly instance?: v.GenericSchema
}
export type Table = { readonly [name: string]: Row }

/** The type of a row's value when it is present. */
type ValueOf<R> = R extends { readonly fields: infer Fields }
  ? Config<Fields> | InstanceOf<R> | FalseOf<R>
  : R extends { readonly schema: infer Schema extends v.GenericSchema }
    ? v.InferOutput<Schema>
    : never

type InstanceOf<R> = R extends { readonly instance: infer Schema extends v.GenericSchema }
  ? v.InferOutput<Schema>
  : never

export type FalseOf<R> = R extends { readonly orFalse: true } ? false : never

type AlwaysThere = { readonly default: unknown } | { readonly always: true } | { readonly required: true }

/** The options with every default in place; `undefined` where there is none. */
export type Config<T> = {
  readonly [Name in keyof T]: T[Name] extends AlwaysThere ? ValueOf<T[Name]> : ValueOf<T[Name]> | undefined
}

/** Checks options and fills in the defaults. @throws ConfigError that names the option */
export function readOptions<const T>(table: T, given: unknown): Config<T> {
  const result = v.safeParse(schemaOf(table as Table), given)
  if (result.success) return result.output as Config<T>
  // A misspelt option also causes a missing one, and is the better thing to report.
  requireOptionsOf(table as Table, given)
  throw new ConfigError(describeIssue(result.issues[0], 'options'))
}

/** Names all options and fields that are neither in the table nor among `others`. @throws ConfigError */
export function requireOptionsOf(table: Table, given: unknown, others: NestedNames = {}): void {
  const unknown = new Map(unknownOptions(table, given, others))
  if (unknown.size === 0) return
  const describe = (path: string, shown: string) => {
    const { name, names } = unknown.get(path)!
    return `${shown}: ${describeUnknown(name, names)}`
  }
  throw new ConfigError(describeAll([...unknown.keys()], describe))
}

/** Yields the path of each unknown option, with the names that are known in its place. Valibot stops at the first of an object. */
function* unknownOptions(
  table: Table,
  given: unknown,
  others: NestedNames = {},
): Generator<[path: string, { name: string; names: readonly string[] }]> {
  if (typeof given !== 'object' || given === null || Array.isArray(given) || ArrayBuffer.isView(given)) return
  const names = [...Object.keys(others), ...Object.keys(table)]
  for (const [name, value] of Object.entries(given)) {
    if (!names.includes(name)) yield [name, { name, names }]
    const other = Object.hasOwn(others, name) ? others[name] : undefined
    if (typeof other === 'object')
      for (const [path, found] of unknownOptions({}, value, other)) yield [`${name}.${path}`, found]
    const row = Object.hasOwn(table, name) && !other ? table[name] : undefined
    if (!row || !('fields' in row) || (row.instance && v.is(row.instance, value))) continue
    for (const [path, found] of unknownOptions(row.fields, value)) yield [`${name}.${path}`, found]
  }
}

/**
 * Formats an issue as `path.to.option: message`. `whole` is used when the issue concerns the object itself. Valibot's
 * messages repeat what was given, which may be a secret or a URL with a password, so only a short word stays.
 */
export function describeIssue(issue: v.BaseIssue<unknown>, whole: string): string {
  const { input, message, path, received } = issue
  const where = path?.map(({ key }) => String(key)).join('.') ?? whole
  const isPrimitive = ['string', 'number', 'bigint'].includes(typeof input)
  const isHarmless = /^[\w.+-]{0,15}$/.test(String(isPrimitive && input)) && !/secret|password/i.test(where)
  const mustHide = isPrimitive && !isHarmless && issue.expected !== 'never'
  return `${where}: ${mustHide ? message.replace(`received ${received}`, () => `received a ${typeof input}`) : message}`
}

/** Schemas are cached per table, because tests and the simulator start thousands of nodes in one process. */
const schemas = new WeakMap<Table, v.GenericSchema>()

function schemaOf(table: Table): v.GenericSchema {
  const schema = schemas.get(table) ?? makeSchema(table)
  schemas.set(table, schema)
  return schema
}

function makeSchema(table: Table): v.GenericSchema {
  const entries = Object.entries(table).map(([name, row]): [string, v.GenericSchema] => {
    const schema = 'fields' in row ? groupSchema(row) : row.schema
    if (row.required) return [name, schema]
    const otherwise = 'fields' in row ? (row.always ? {} : undefined) : row.default
    return [name, v.optional(schema, otherwise)]
  })
  const names = Object.keys(table)
  return v.pipe(
    v.strictObject(Object.fromEntries(entries), ({ expected, input, message }) =>
      expected === 'never' ? describeUnknown(String(input), names) : message,
    ),
    // Give the result every key, even those whose value is undefined.
    v.transform((output) => Object.fromEntries(names.map((name) => [name, output[name]]))),
  )
}

function groupSchema(row: GroupRow): v.GenericSchema {
  const { fields, instance } = row
  if (!instance) return allowingFalse(row, schemaOf(fields))
  return v.lazy((given) => (v.is(instance, given) ? instance : schemaOf(fields)))
}

/** A union would do the same, but its error would not name the faulty field. */
export function allowingFalse({ orFalse }: GroupRow, ofFields: v.GenericSchema): v.GenericSchema {
  if (!orFalse) return ofFields
  const ofBoolean = v.literal(false, 'an object or false expected; leave it out for the default')
  return { ...v.lazy((given) => (typeof given === 'boolean' ? ofBoolean : ofFields)), expects: 'Object' }
}

/** The name of an option in config.json. */
export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}

/** An option as shown in help and documentation. */
export interface OptionDescription {
  /** The option's name, written `group.name` inside a group. */
  readonly name: string
  /** 'required', a value, or '' when there is none. */
  readonly default: string
  readonly meaning: string
}

interface DescribeOptions {
  readonly nameOf?: (name: string) => string
  readonly isShown?: (row: Row) => boolean
  readonly prefix?: string
}

/** Describes all options for help and documentation. Each group is followed by its fields. */
export function describeOptions(table: Table, options: DescribeOptions = {}): OptionDescription[] {
  const { nameOf = (name) => name, isShown = () => true, prefix = '' } = options
  return Object.entries(table).flatMap(([key, row]) => {
    if (!isShown(row)) return []
    const name = `${prefix}${nameOf(key)}`
    const { meaning, tooLow, tooHigh, inFile } = row
    const note = options.nameOf && typeof inFile === 'string' ? inFile : undefined
    const parts = [meaning, note, tooLow && `too low: ${tooLow}`, tooHigh && `too high: ${tooHigh}`]
    const own = { name, default: defaultOf(row), meaning: parts.filter(Boolean).join('; ') }
    return 'fields' in row ? [own, ...describeOptions(row.fields, { ...options, prefix: `${name}.` })] : [own]
  })
}

function defaultOf(row: Row): string {
  if (row.required) return 'required'
  if ('fields' in row || row.default === undefined || typeof row.default === 'object') return ''
  return `${row.default}${row.unit ? ` ${row.unit}` : ''}${rounded(row.default, row.unit)}`
}

const ROUND: readonly [OptionText['unit'], number, string][] = [
  ['ms', 24 * 60 * 60 * 1000, 'd'],
  ['ms', 60 * 60 * 1000, 'h'],
  ['ms', 60 * 1000, 'min'],
  ['bytes', 1024 * 1024, 'MiB'],
]

/** Returns the value in a larger unit, in parentheses, if it divides evenly. */
function rounded(value: unknown, unit: OptionText['unit']): string {
  if (typeof value !== 'number') return ''
  const found = ROUND.find(([of, size]) => of === unit && value >= size && value % size === 0)
  return found ? ` (${value / found[1]} ${found[2]})` : ''
}
