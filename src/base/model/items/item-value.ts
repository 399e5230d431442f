import { InvalidArgumentError } from '../errors.js'

/**
 * A value of an item's data. Each one has exactly one type of the game's data format, NBT:
 *
 * | JavaScript | type | game's text |
 * | --- | --- | --- |
 * | `true`, `false` | byte 1, 0 | `true`, `1b` |
 * | whole number or bigint | int | `5` |
 * | number with a fraction | double | `1.5` |
 * | `ItemNumber` | the type that it names | `5b`, `5s`, `5L`, `0.5f`, `5.0` |
 * | `Int8Array`, `Int32Array`, `BigInt64Array` | array | `[B;1b]`, `[I;1]`, `[L;1L]` |
 * | array, plain object, string | list, compound, string | `[1]`, `{a:1}`, `"x"` |
 *
 * A whole number beyond 32 bits has no type in the game. It is kept exactly, for data of other programs.
 */
export type ItemValue =
  | string
  | boolean
  | number
  | bigint
  | ItemNumber
  | Int8Array
  | Int32Array
  | BigInt64Array
  | readonly ItemValue[]
  | ItemCompound

/** Named values, such as `{ damage: 5 }`. The order of the names does not matter. */
export interface ItemCompound {
  readonly [name: string]: ItemValue
}

/** The types of numbers in the game's data format. */
export type ItemNumberType = 'byte' | 'short' | 'int' | 'long' | 'float' | 'double'

export const INTEGER_BITS = { byte: 8, short: 16, int: 32, long: 64 } as const

export type IntegerType = keyof typeof INTEGER_BITS

/**
 * A number with an explicit NBT type, such as `new ItemNumber('float', 0.5)`. A float or double may also be -0, NaN
 * or infinite. The constructor throws InvalidArgumentError if the type cannot hold the value.
 */
export class ItemNumber {
  /** The value, which is a bigint for a long and is rounded to 32 bits for a float. */
  readonly value: number | bigint

  constructor(
    /** The NBT type in which the game stores the number. */
    readonly type: ItemNumberType,
    value: number | bigint,
  ) {
    this.value = type === 'float' || type === 'double' ? fraction(type, value) : whole(type, value)
  }
}

function fraction(type: 'float' | 'double', value: unknown): number {
  if (typeof value !== 'number') throw new InvalidArgumentError(`item ${type}: a number expected`)
  const held = type === 'float' ? Math.fround(value) : value
  if (Number.isFinite(value) && !Number.isFinite(held))
    throw new InvalidArgumentError(`item ${type}: ${value} is beyond its range`)
  return held
}

function whole(type: IntegerType, value: unknown): number | bigint {
  if (typeof value !== 'bigint' && !Number.isSafeInteger(value)) {
    throw new InvalidArgumentError(`item ${type}: a whole number expected, a safe one or a bigint`)
  }
  const exact = BigInt(value as number | bigint)
  if (INTEGER_BITS[type] === undefined)
    throw new InvalidArgumentError(`item number: unknown type ${String(type)}`)
  if (BigInt.asIntN(INTEGER_BITS[type], exact) !== exact) {
    throw new InvalidArgumentError(
      `item ${type}: ${shortened(exact)} does not fit ${INTEGER_BITS[type]} bits`,
    )
  }
  return type === 'long' ? exact : Number(exact)
}

function shortened(value: bigint): string {
  const text = value.toString()
  return text.length > 40 ? `${text.slice(0, 40)}…` : text
}
