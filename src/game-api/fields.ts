import * as v from 'valibot'
import { CONSISTENCY_LEVELS } from '../base/model/consistency.js'
import { InvalidArgumentError } from '../base/model/errors.js'
import { MAX_STORAGE_ID_LENGTH, MAX_WORLD_ID_LENGTH } from '../base/model/names.js'
import { MAX_COORDINATE } from '../base/model/world-position.js'
import { MAX_ITEM_PATTERNS, MAX_ITEM_PATTERNS_LENGTH } from '../consensus/registry/item-patterns.js'
import { MAX_SCOPES_OF_OPERATION } from '../durable/checkpoints/scope.js'
import { MAX_ACTOR_LENGTH } from '../durable/ledger/entry.js'
import { MAX_CLIENT_NAME_LENGTH, MAX_INSTANCE_LENGTH } from '../durable/requests/request-part.js'
import { MAX_MACHINE_LENGTH } from '../items/withdrawals/withdraw-options.js'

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
const coordinate = integer(-MAX_COORDINATE, MAX_COORDINATE)
export const position = v.strictObject({ x: coordinate, y: coordinate, z: coordinate })

export const clientName = v.pipe(
  v.string(),
  v.maxLength(MAX_CLIENT_NAME_LENGTH),
  v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/, 'letters, digits and _ . - expected'),
)

export const instanceId = v.pipe(
  v.string(),
  v.maxLength(MAX_INSTANCE_LENGTH),
  v.regex(/^[A-Za-z0-9_.-]+$/, 'letters, digits and _ . - expected'),
  v.description('A random id that a client chooses anew each time it starts.'),
)

// The library checks the following fields, with better messages than a schema gives. The descriptions state its rules.
const name = (bytes: number) =>
  described(
    v.string(),
    `1 to ${bytes} bytes of UTF-8, with a visible character and no control character, other than . and ..`,
  )
export const storageId = name(MAX_STORAGE_ID_LENGTH)
export const worldId = name(MAX_WORLD_ID_LENGTH)
export const entityId = described(v.string(), 'A UUID of version 1 to 8, in lower case.')
export const cursor = v.exactOptional(
  described(v.string(), 'A cursor from an earlier page of the same query.'),
)
export const patterns = described(
  v.array(v.string()),
  `At most ${MAX_ITEM_PATTERNS} item keys and id patterns such as *_ore or !dirt, with ${MAX_ITEM_PATTERNS_LENGTH} characters in all.`,
)

/** A whole number in a request. The schema admits both forms, and `wholeOf` checks that the number is exact. */
export const whole = v.pipe(
  v.union([v.number(), v.string()], 'a whole number expected, or a string of digits'),
  v.description('A whole number. Beyond 2^53 it must be a string of digits.'),
)

/** A number of items in a request. */
export const amount = described(
  v.union([v.number(), v.string()], 'a whole number expected, or a string of digits'),
  'A whole number above 0. Beyond 2^53 it must be a string of digits.',
)

/** A whole number in an answer. It is always a string, because many JSON parsers would round a large number. */
export const quantity = v.pipe(v.string(), v.regex(/^-?\d+$/))

export const scope = v.union(
  [v.strictObject({ world: worldId }), v.strictObject({ player: worldId })],
  '{"world": …} or {"player": …} expected',
)

/** The fields that attribute a write. */
export const caller = {
  by: v.exactOptional(
    described(v.string(), `Who acts: 1 to ${MAX_ACTOR_LENGTH} characters, none of them a control character.`),
  ),
  session: v.exactOptional(
    described(v.string(), 'The mark from saves.open. It replaces scope, and the result then has a position.'),
  ),
  scope: v.exactOptional(
    described(
      v.union([...scope.options, v.array(scope)], '{"world": …}, {"player": …} or a list of them expected'),
      `For checkpoints: 1 to ${MAX_SCOPES_OF_OPERATION} scopes. A crash undoes the write only if a save with a mark preceded it.`,
    ),
  ),
}

/** The field by which a take says that it is a machine's. */
export const machine = v.exactOptional(
  described(
    v.pipe(v.string(), v.minLength(1), v.maxLength(MAX_MACHINE_LENGTH)),
    'Names the machine that takes, uniquely within its session or scope. It gets an even share of a scarce item, after all players.',
  ),
)

/** The field that the result of a write with `caller` gains in a session. */
export const placed = {
  position: v.optional(
    described(
      v.number(),
      'In a session, if anything moved. A save holds the highest position among the results in it.',
    ),
  ),
}

export function described<Schema extends v.GenericSchema>(schema: Schema, description: string) {
  return v.pipe(schema, v.description<v.InferOutput<Schema>, string>(description))
}

/** Lua has one kind of table, and its libraries write an empty one as [], {} or null. */
export function isEmptyTable(value: unknown): boolean {
  return typeof value === 'object' && Object.keys(value ?? {}).length === 0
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
  let result = v.safeParse(schema, value, { abortEarly: true })
  while (!result.success && mendEmptyTable(result.issues[0]))
    result = v.safeParse(schema, value, { abortEarly: true })
  if (result.success) return result.output
  const [{ expected, message, path, received }] = result.issues
  const field = path?.map(({ key }) => String(key)).join('.')
  if (field === undefined) throw new InvalidArgumentError(message)
  if (expected === 'never') throw new InvalidArgumentError(`${field}: there is no such field`)
  throw new InvalidArgumentError(`${field}: ${received === 'undefined' ? 'this field is required' : message}`)
}

/** Replaces an empty table that has the wrong form for its field, and returns whether that was the issue. */
function mendEmptyTable({ expected, input, path }: v.BaseIssue<unknown>): boolean {
  const place = path?.at(-1)
  if (!place || !isEmptyTable(input) || (expected !== 'Array' && expected !== 'Object')) return false
  return Reflect.set(place.input as object, place.key as string, expected === 'Array' ? [] : {})
}
