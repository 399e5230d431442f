import { MAX_AMOUNT_DIGITS } from '../../admin/routes/fields.js'
import { checkAmount } from '../../base/model/checks.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { rounded } from './rounding.js'

export type DecimalMark = '.' | ','

export interface NumberRules {
  /** The decimal mark that the operator has stated. */
  readonly mark: DecimalMark | undefined
  /** True for a file with semicolons, whose spreadsheet probably writes decimal commas. */
  readonly doubtsComma: boolean
  /** Whether the quantities of items with a scale are decimal amounts, and not counts of the smallest unit. */
  readonly decimals: boolean
  /** Allows rounding, and is told of each change, as `Rounded.change`. */
  readonly onRounded?: ((change: bigint) => void) | undefined
}

const PLAIN = /^[1-9]\d{0,14}$/
/** What a sum of floating-point numbers leaves of an empty account, such as `3.55E-15` or `0E-16`. */
const DUST = /^(\d)(?:\.(\d+))?e-([1-9]\d?|[1-3]\d\d)$/i
/** Digits in groups of three, or in the Indian groups of two, and decimals. */
const FORMS: Readonly<Record<DecimalMark, RegExp>> = {
  '.': /^(\d+|[1-9]\d{0,2}(?:[,\s'’]\d{3})+|[1-9]\d?(?:,\d\d)+,\d{3})(?:\.(\d+))?$/,
  ',': /^(\d+|[1-9]\d{0,2}(?:[.\s'’]\d{3})+)(?:,(\d+))?$/,
}

/**
 * Reads a quantity as spreadsheets write it, and returns the digits of a count. `scale` is that of the item, if it has
 * one. Nothing is guessed, and nothing is rounded unless the rules allow it.
 * @throws InvalidArgumentError
 */
export function readQuantity(given: string, rules: NumberRules, scale: number | undefined): string {
  const places = rules.decimals ? (scale ?? 0) : 0
  if (places === 0 && PLAIN.test(given)) return given
  const refuse = (reason: string): never => {
    throw new InvalidArgumentError(`quantity ${JSON.stringify(given.slice(0, 40))} ${reason}`)
  }
  const text = given.trim().replace(/^\+/, '')
  if (text.length > 2 * MAX_AMOUNT_DIGITS) refuse('is too large')
  const [byPoint, byComma] = (['.', ','] as const).map((mark) =>
    (rules.mark ?? mark) === mark ? FORMS[mark].exec(text) : null,
  )
  // Only a single mark before three digits can be read both ways.
  if (byPoint && byComma && byPoint[2] !== byComma[2] && (text.includes('.') || rules.doubtsComma))
    refuse('may be a decimal number or thousands: say which with --decimal-mark . or --decimal-mark ,')
  const dust = rules.onRounded && withoutExponent(text)
  const [, whole = '', decimals] = byPoint ?? byComma ?? dust ?? refuse(whyNot(text))
  if (scale && !rules.decimals && decimals !== undefined)
    refuse(
      'has decimals, but this currency is counted in its smallest unit: pass --decimals if the file has amounts',
    )
  const significant = (decimals ?? '').replace(/0+$/, '')
  const digits = whole.replace(/\D/g, '')
  if (significant.length <= places) return countText(BigInt(digits + significant.padEnd(places, '0')))
  const excess = places === 0 ? 'is not a whole number' : `has more than ${places} decimals`
  const onRounded = rules.onRounded ?? refuse(`${excess}: pass --round to round it`)
  const { change, count } = rounded(digits, significant, places)
  onRounded(change)
  return countText(count)
}

function countText(count: bigint): string {
  return count === 0n ? '0' : checkAmount(count).toString()
}

/** Returns the same groups as a match of `FORMS`. */
function withoutExponent(text: string): string[] | undefined {
  const [, first, rest = '', exponent] = DUST.exec(text) ?? []
  return first === undefined ? undefined : [text, '0', '0'.repeat(Number(exponent) - 1) + first + rest]
}

function whyNot(text: string): string {
  if (text === '') return 'is empty'
  if (/^[-−(]/.test(text)) return 'is negative, and an import only adds items'
  if (DUST.test(text)) return 'has an exponent, and is less than 1: pass --round to round it'
  if (/^[\d.,]+e[+-]?\d+$/i.test(text))
    return 'has an exponent, so a spreadsheet may have rounded it: format the column as text, and write all digits'
  return 'is not a number like 64, 64.0 or 1,000'
}
