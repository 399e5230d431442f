import * as v from 'valibot'
import { CONSISTENCY_LEVELS } from '../base/model/consistency.js'
import { InvalidArgumentError } from '../base/model/errors.js'

/** The longest time for which a game may let an operation or a poll wait, in milliseconds. */
export const MAX_GAME_WAIT_MS = 60_000
/** The most entries on a page that the game API returns. */
export const MAX_GAME_PAGE_SIZE = 256

const WHOLE = /^-?\d{1,160}$/
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

export const text = v.exactOptional(v.string())
export const flag = v.exactOptional(v.boolean())
export const timeoutMs = v.exactOptional(integer(0, MAX_GAME_WAIT_MS), 5_000)
export const level = v.picklist(CONSISTENCY_LEVELS)
export const readLevel = v.exactOptional(v.picklist(['LOCAL', 'QUORUM', 'STRONG']), 'LOCAL')
export const pageSize = v.exactOptional(integer(1, MAX_GAME_PAGE_SIZE), 100)
export const base64 = v.pipe(v.string(), v.regex(BASE64, 'base64 expected'))
export const position = v.strictObject({ x: v.number(), y: v.number(), z: v.number() })

/** A whole number in a request. The schema admits both forms, and `wholeOf` checks that the number is exact. */
export const whole = v.pipe(
  v.union([v.number(), v.string()], 'a whole number expected, or a string of digits'),
  v.description('A whole number. Beyond 2^53 it must be a string of digits.'),
)

/** A whole number in an answer. It is always a string, because many JSON parsers would round a large number. */
export const quantity = v.pipe(v.string(), v.regex(/^-?\d+$/))

export const scope = v.union(
  [v.strictObject({ world: v.string() }), v.strictObject({ player: v.string() })],
  '{"world": …} or {"player": …} expected',
)

/** The fields that attribute a write. */
export const caller = {
  by: text,
  scope: v.exactOptional(
    v.union([...scope.options, v.array(scope)], '{"world": …}, {"player": …} or a list of them expected'),
  ),
}

export function integer(least: number, most: number) {
  return v.pipe(v.number(), v.integer(), v.minValue(least), v.maxValue(most))
}

/** @throws InvalidArgumentError unless the value is exactly a whole number */
export function wholeOf(value: number | string, field = 'amount'): number | bigint {
  if (typeof value === 'number') {
    if (Number.isSafeInteger(value)) return value
    const remedy = Number.isInteger(value) ? 'may have been rounded; send it as a string' : 'is not whole'
    throw new InvalidArgumentError(`${field}: ${value} ${remedy}`)
  }
  if (!WHOLE.test(value)) throw new InvalidArgumentError(`${field}: a string of at most 160 digits expected`)
  return Number.isSafeInteger(Number(value)) ? Number(value) : BigInt(value)
}

export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
}

/** Returns the value as the schema reads it. @throws InvalidArgumentError that names the field */
export function check<Schema extends v.GenericSchema>(schema: Schema, value: unknown): v.InferOutput<Schema> {
  const result = v.safeParse(schema, value, { abortEarly: true })
  if (result.success) return result.output
  const [{ expected, message, path, received }] = result.issues
  const field = path?.map(({ key }) => String(key)).join('.')
  if (field === undefined) throw new InvalidArgumentError(message)
  if (expected === 'never') throw new InvalidArgumentError(`${field}: there is no such field`)
  throw new InvalidArgumentError(`${field}: ${received === 'undefined' ? 'this field is required' : message}`)
}
