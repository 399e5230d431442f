/** Returns the canonical representation of a quantity: a number if it is a safe integer, otherwise a bigint. */
export function narrowQuantity(value: number | bigint): number | bigint {
  if (typeof value === 'number') return value
  return value <= MAX_SAFE && value >= MIN_SAFE ? Number(value) : value
}

/** Exact sum of two quantities, narrowed. Numbers given must be safe integers. */
export function addQuantities(left: number | bigint, right: number | bigint): number | bigint {
  if (typeof left === 'number' && typeof right === 'number') {
    const sum = left + right
    if (Number.isSafeInteger(sum)) return sum
  }
  return narrowQuantity(BigInt(left) + BigInt(right))
}

export function subtractQuantities(left: number | bigint, right: number | bigint): number | bigint {
  if (typeof left === 'number' && typeof right === 'number') {
    const difference = left - right
    if (Number.isSafeInteger(difference)) return difference
  }
  return narrowQuantity(BigInt(left) - BigInt(right))
}

const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER)
const MIN_SAFE = BigInt(Number.MIN_SAFE_INTEGER)
