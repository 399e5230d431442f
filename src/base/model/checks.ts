import { InvalidArgumentError } from './errors.js'
import { MAX_SERVER_ID_LENGTH } from './identity.js'

export const MAX_CLUSTER_ID_LENGTH = 64

/**
 * Every amount is below this limit. It is the square root of the largest total that the wire carries. So no possible
 * number of deposits can exceed that total.
 */
export const AMOUNT_LIMIT = 2n ** 512n

/** The largest absolute value of a counter. */
export const COUNTER_LIMIT = 2n ** 511n

/** Names also appear in file names and replica ids, so they may not contain `@`, `:` or `/`. */
const NAME = /^[A-Za-z0-9][A-Za-z0-9_.-]*$/

/** @throws InvalidArgumentError unless 1 to 64 of a-z A-Z 0-9 _ . - beginning with a letter or digit. */
export function checkServerId(value: unknown): string {
  return checkName(value, MAX_SERVER_ID_LENGTH, 'server id')
}

/** @throws InvalidArgumentError under the rule of `checkServerId`. */
export function checkClusterId(value: unknown): string {
  return checkName(value, MAX_CLUSTER_ID_LENGTH, 'cluster id')
}

/**
 * A quantity to deposit or withdraw: a positive safe integer, or a positive bigint below `AMOUNT_LIMIT`.
 * @throws InvalidArgumentError
 */
export function checkAmount(value: number | bigint): number | bigint {
  if (typeof value === 'number') {
    if (Number.isSafeInteger(value) && value > 0) return value
    throw new InvalidArgumentError(`amount ${value} refused: ${whyNotAmount(value)}`)
  }
  if (typeof value === 'bigint') {
    if (value > 0n && value < AMOUNT_LIMIT) return value
    const reason =
      value <= 0n ? `${value < -AMOUNT_LIMIT ? 'it' : value} is not positive` : 'it exceeds 512 bits'
    throw new InvalidArgumentError(`amount refused: ${reason}`)
  }
  throw new InvalidArgumentError(`amount refused: a number or a bigint expected, got ${describe(value)}`)
}

function whyNotAmount(value: number): string {
  if (!Number.isFinite(value)) return 'it is not a finite number'
  if (value <= 0) return 'it is not positive'
  if (!Number.isInteger(value)) return 'it is not a whole number'
  return 'it is beyond the safe integers; give a bigint'
}

/** Longest key of a lock or a counter, in UTF-16 units. */
export const MAX_KEY_UNITS = 128
/** Control characters and lone surrogates, which would garble a key wherever it is displayed. */
const NOT_IN_KEYS = /[\p{Cc}\p{Surrogate}]/u

/** The key of a lock or a counter. @throws InvalidArgumentError */
export function checkKey(value: unknown, what: string): string {
  if (typeof value !== 'string')
    throw new InvalidArgumentError(`${what}: text expected, got ${describe(value)}`)
  if (value.length === 0 || value.length > MAX_KEY_UNITS)
    throw new InvalidArgumentError(`${what}: 1 to ${MAX_KEY_UNITS} characters expected, got ${value.length}`)
  if (NOT_IN_KEYS.test(value))
    throw new InvalidArgumentError(
      `${what} ${JSON.stringify(value)} has a control character or half a character`,
    )
  return value
}

/** A longer text may be the mesh's secret in the wrong option, and is not repeated. */
const SHORTEST_SECRET = 16

function checkName(value: unknown, maxLength: number, what: string): string {
  if (typeof value !== 'string')
    throw new InvalidArgumentError(`${what}: text expected, got ${describe(value)}`)
  if (value.length === 0) throw new InvalidArgumentError(`${what} is empty`)
  if (value.length > maxLength) {
    throw new InvalidArgumentError(`${what} has ${value.length} characters, at most ${maxLength}`)
  }
  if (!NAME.test(value)) {
    const named = value.length < SHORTEST_SECRET ? `${what} ${JSON.stringify(value)}` : what
    throw new InvalidArgumentError(`${named}: only letters, digits and _ . - after a first letter or digit`)
  }
  return value
}

function describe(value: unknown): string {
  return value === null ? 'null' : typeof value === 'string' ? 'a text' : typeof value
}
