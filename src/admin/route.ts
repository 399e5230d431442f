import * as v from 'valibot'
import { InvalidArgumentError } from '../base/model/errors.js'

type Entries = v.ObjectEntries
type Schema = v.GenericSchema

/**
 * One request that a running server answers. It is the only description of that request. The server checks requests by
 * it, handlers and clients get their types from it, and docs/reference/openapi.json is made from it.
 */
export interface Route<Input extends Entries = Entries, Output extends Schema = Schema, Streams = boolean> {
  readonly method: 'GET' | 'POST' | 'DELETE'
  /** `{name}` is replaced by that field of the input. The other fields are the body of a POST, else the query. */
  readonly path: string
  readonly summary: string
  readonly input: v.StrictObjectSchema<Input, undefined>
  /** The response; of a stream, each of its lines. */
  readonly output: Output
  readonly streams: Streams
}

export type RouteTable = Readonly<Record<string, Route>>
/** What a client passes: fields with a default are optional, and undefined is the same as absent. */
export type ClientInput<R extends Route> = Loose<v.InferInput<R['input']>>
/** What a handler gets: checked, and with all defaults. */
export type HandlerInput<R extends Route> = v.InferOutput<R['input']>
export type Output<R extends Route> = v.InferOutput<R['output']>

type Loose<Fields> = {
  [Name in keyof Fields]: object extends Pick<Fields, Name> ? Fields[Name] | undefined : Fields[Name]
}

/** A route that gives one response. */
export function call<const Input extends Entries, const Output extends Schema>(
  target: `${Route['method']} /${string}`,
  summary: string,
  input: Input,
  output: Output,
): Route<Input, Output, false> {
  return { ...parseTarget(target), summary, input: v.strictObject(input), output, streams: false }
}

/** A route that gives lines until it has no more, or its client goes away. */
export function stream<const Input extends Entries, const Output extends Schema>(
  target: `${'GET' | 'POST'} /${string}`,
  summary: string,
  input: Input,
  output: Output,
): Route<Input, Output, true> {
  return { ...parseTarget(target), summary, input: v.strictObject(input), output, streams: true }
}

function parseTarget(target: string): Pick<Route, 'method' | 'path'> {
  const [method, path] = target.split(' ') as [Route['method'], string]
  return { method, path }
}

/** Names of the fields in the path. */
export function pathFields({ path }: Route): string[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name!)
}

/** Where a client sends a request, and its body. */
export function encodeInput(route: Route, input: object): { target: string; body: string | undefined } {
  const fields = new Map(Object.entries(input).filter(([, value]) => value !== undefined))
  const path = route.path.replace(/\{(\w+)\}/g, (_, name: string) => {
    const value = fields.get(name)
    fields.delete(name)
    return encodeURIComponent(String(value))
  })
  if (route.method === 'POST') return { target: path, body: JSON.stringify(Object.fromEntries(fields)) }
  const query = new URLSearchParams(
    [...fields].map(([name, value]): [string, string] => [name, String(value)]),
  )
  return { target: fields.size === 0 ? path : `${path}?${query}`, body: undefined }
}

interface RequestParts {
  readonly params: unknown
  readonly query: unknown
  readonly body: unknown
}

/** The checked input of a request. @throws InvalidArgumentError naming the field */
export function decodeInput(route: Route, { params, query, body }: RequestParts): unknown {
  const isPost = route.method === 'POST'
  const unused = Object.keys((isPost ? query : body) ?? {})
  if (unused.length > 0)
    throw new InvalidArgumentError(`${unused[0]}: belongs in the ${isPost ? 'body' : 'query'}`)
  const rest = isPost ? (body ?? {}) : readTexts(route, query as object)
  if (typeof rest !== 'object' || Array.isArray(rest))
    throw new InvalidArgumentError('body: a JSON object expected')
  const named = pathFields(route)
  const twice = named.find((name) => Object.hasOwn(rest, name))
  if (twice !== undefined) throw new InvalidArgumentError(`${twice}: belongs in the path`)
  return check(route.input, { ...rest, ...(params as object) })
}

/** @throws InvalidArgumentError naming the field */
function check(schema: Schema, value: unknown): unknown {
  const result = v.safeParse(schema, value)
  if (result.success) return result.output
  const [issue] = result.issues
  const where = issue.path?.map(({ key }) => String(key)).join('.') ?? 'request'
  throw new InvalidArgumentError(`${where}: ${issue.message}`)
}

/**
 * Converts the query's strings to numbers or booleans where the schema expects them. Unparsable values stay strings
 * and fail validation.
 */
function readTexts({ input }: Route, query: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(query).map(([name, text]) => {
      const kind = Object.hasOwn(input.entries, name) ? kindOf(input.entries[name] as Schema) : 'string'
      if (kind === 'number' && /^-?\d+(\.\d+)?$/.test(text)) return [name, Number(text)]
      if (kind === 'boolean' && (text === 'true' || text === 'false')) return [name, text === 'true']
      return [name, text]
    }),
  )
}

function kindOf(schema: Schema): string {
  return 'wrapped' in schema ? kindOf(schema.wrapped as Schema) : schema.type
}
