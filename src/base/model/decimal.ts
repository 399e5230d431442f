import { InvalidArgumentError } from './errors.js'

/** Most decimals that a scale may have. */
export const MAX_SCALE = 30
/** Any longer string exceeds the largest valid amount. */
const MAX_LENGTH = 200
const DECIMAL = /^(0|[1-9]\d*)(?:\.(\d+))?$/

/**
 * A decimal number as a count of the smallest unit: with a scale of 2, '12.34' is 1234n. Nothing is rounded.
 * @throws InvalidArgumentError for a sign, an exponent, leading zeros, or more decimals than the scale has
 */
export function parseDecimal(text: string, scale: number): bigint {
  checkScale(scale)
  const refuse = (reason: string): never => {
    const shown = JSON.stringify(text.length > 40 ? `${text.slice(0, 40)}…` : text)
    throw new InvalidArgumentError(`amount ${shown} refused: ${reason}`)
  }
  if (text.length > MAX_LENGTH) refuse(`it has ${text.length} characters, at most ${MAX_LENGTH}`)
  const match = DECIMAL.exec(text)
  if (!match) return refuse(whyNot(text))
  const [, whole = '', decimals = ''] = match
  if (decimals.length > scale)
    refuse(`it has ${decimals.length} decimals, at most ${scale}; nothing is rounded`)
  return BigInt(whole + decimals.padEnd(scale, '0'))
}

/**
 * Formats a count of the smallest unit as a decimal: with a scale of 2, 1234n is '12.34'. @throws
 * InvalidArgumentError
 */
export function formatDecimal(units: bigint, scale: number): string {
  checkScale(scale)
  const sign = units < 0n ? '-' : ''
  const digits = (units < 0n ? -units : units).toString().padStart(scale + 1, '0')
  const whole = digits.slice(0, digits.length - scale)
  return scale === 0 ? sign + whole : `${sign}${whole}.${digits.slice(-scale)}`
}

function whyNot(text: string): string {
  if (text.startsWith('-')) return 'it is negative'
  if (/^0\d/.test(text)) return 'it has leading zeros'
  if (/^[\d.]+e/i.test(text)) return 'it has an exponent; write all digits'
  return 'digits expected, and a point before decimals, like 12.34'
}

function checkScale(scale: number): void {
  if (Number.isInteger(scale) && scale >= 0 && scale <= MAX_SCALE) return
  throw new InvalidArgumentError(`scale ${scale}: a whole number from 0 to ${MAX_SCALE} expected`)
}
