import * as v from 'valibot'

/** Longest time that a client may let a request wait. */
export const MAX_TIMEOUT_MS = 60_000
export const DEFAULT_TIMEOUT_MS = 5_000
/** Longest text of an amount that is parsed; the largest amount has 155 digits. */
export const MAX_AMOUNT_DIGITS = 160

export const timeoutMs = timeout(MAX_TIMEOUT_MS, DEFAULT_TIMEOUT_MS)
export const flag = v.exactOptional(v.boolean(), false)
export const optionalText = v.exactOptional(v.string())
export const optionalNumber = v.exactOptional(v.number())
export const nullableText = v.nullable(v.string())
export const nullableNumber = v.nullable(v.number())
/** A quantity in a response; it may be negative. */
export const quantity = v.pipe(v.string(), v.regex(/^-?\d+$/))
/** An amount in a request. Leading zeros are refused, since `007` is more likely a typo than seven. */
export const amount = v.pipe(
  v.string(),
  v.maxLength(MAX_AMOUNT_DIGITS),
  v.regex(/^(0|[1-9]\d*)$/, 'a whole number of items expected, without leading zeros'),
)
export const metadata = v.record(v.string(), v.union([v.string(), v.number(), v.boolean()]))

/** `items`: a key or a pattern of ids. `has`: names with commas between. `components`: as in the game, `damage=5`. */
export const itemFilter = {
  prefix: optionalText,
  items: optionalText,
  has: optionalText,
  components: optionalText,
}

export function timeout(maxMs: number, defaultMs: number) {
  return v.exactOptional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(maxMs)), defaultMs)
}
