import { InvalidArgumentError } from '../errors.js'
import { ItemNumber, type ItemValue } from './item-value.js'

const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i

/** Evaluates one of the operations that SNBT has had since 1.21.5. @throws InvalidArgumentError */
export function applyOperation(name: string, argument: ItemValue): ItemValue {
  if (name === 'bool') return booleanOf(argument)
  if (name === 'uuid') return intsOfUuid(argument)
  throw new InvalidArgumentError(`unknown operation ${name.slice(0, 64)}(); SNBT has bool() and uuid()`)
}

function booleanOf(argument: ItemValue): boolean {
  const value = argument instanceof ItemNumber ? argument.value : argument
  if (typeof value === 'string' || typeof value === 'object')
    throw new InvalidArgumentError('bool() takes a number or a boolean')
  return Number(value) !== 0
}

function intsOfUuid(argument: ItemValue): Int32Array {
  if (typeof argument !== 'string' || !UUID.test(argument))
    throw new InvalidArgumentError('uuid() takes a UUID of 36 characters in quotes')
  return Int32Array.from(argument.replaceAll('-', '').match(/.{8}/g)!, (hex) => Number.parseInt(hex, 16))
}
