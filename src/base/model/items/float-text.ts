/**
 * Returns the 32-bit float nearest to a decimal number. `Math.fround(Number(text))` rounds twice, and is wrong when
 * the first rounding lands exactly halfway between two floats.
 */
export function floatOfText(text: string): number {
  const double = Number(text)
  const float = Math.fround(double)
  if (float === double || !Number.isFinite(float)) return float
  const other = nextFloat(float, double > float)
  if (Math.abs(other - double) !== Math.abs(float - double)) return float
  const side = compareExactly(text, double)
  if (side === 0) return float
  return side > 0 ? Math.max(float, other) : Math.min(float, other)
}

/** Returns the decimal number with the fewest digits that reads back as the same float. */
export function shortestOfFloat(float: number): number {
  for (let digits = 1; digits < 9; digits++) {
    const text = float.toPrecision(digits)
    if (floatOfText(text) === float) return Number(text)
  }
  return Number(float.toPrecision(9))
}

const FLOAT = new Float32Array(1)
const BITS = new Int32Array(FLOAT.buffer)

function nextFloat(float: number, up: boolean): number {
  if (float === 0) return up ? 2 ** -149 : -(2 ** -149)
  FLOAT[0] = float
  BITS[0]! += up === float > 0 ? 1 : -1
  return FLOAT[0]!
}

/** Compares the exact value of a decimal text with a double, and returns -1, 0 or 1. */
function compareExactly(text: string, double: number): number {
  const [, sign, whole = '', fraction = '', exponent = '0'] = /^([+-]?)(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i.exec(
    text,
  )!
  let decimal = BigInt(`${whole}${fraction}`) * (sign === '-' ? -1n : 1n)
  let scale = 0
  let binary = double
  while (!Number.isSafeInteger(binary)) {
    binary *= 2
    scale += 1
  }
  const tens = Number(exponent) - fraction.length
  let exact = BigInt(binary)
  decimal <<= BigInt(scale)
  if (tens >= 0) decimal *= 10n ** BigInt(tens)
  else exact *= 10n ** BigInt(-tens)
  return decimal < exact ? -1 : decimal > exact ? 1 : 0
}
