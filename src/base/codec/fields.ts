/**
 * Two-way codecs for single elements of a tuple. `layouts.ts` combines them, so that one declaration gives a message both
 * its encoder and its decoder. Only reading checks the bounds, and `name` is what its FrameError calls the field.
 */
import {
  expectArray,
  expectBoolean,
  expectBytes,
  expectBytesOf,
  expectInteger,
  expectString,
  expectUint,
} from './expect.js'
import type { WireValue } from './wire-value.js'

export interface Field<Value> {
  readonly write: (value: Value) => WireValue
  /** Gets undefined if the tuple ends before this field. @throws FrameError */
  readonly read: (element: WireValue | undefined) => Value
  /** A tuple may end before this field. */
  readonly mayBeMissing?: boolean
  /** The decoded object has no such property if the value is undefined. */
  readonly omitsUndefined?: boolean
  /** A null is not sent if it would end the tuple. */
  readonly omitsLastNull?: boolean
}

/** A value that is sent as it is, and checked by `read`. */
export function plain<Value extends WireValue>(read: Field<Value>['read']): Field<Value> {
  return { write: (value) => value, read }
}

export function uint(name: string, max?: number): Field<number> {
  return plain((element) => expectUint(element, name, max))
}

export function integer(name: string): Field<number> {
  return plain((element) => expectInteger(element, name))
}

/** A time in milliseconds, which the sender rounds down and raises to at least 0. */
export function time(name: string): Field<number> {
  return fitted(uint(name), (timeMs) => Math.max(0, Math.floor(timeMs)))
}

export function boolean(name: string): Field<boolean> {
  return plain((element) => expectBoolean(element, name))
}

export function string(name: string, maxLength: number): Field<string> {
  return plain((element) => expectString(element, maxLength, name))
}

export function bytes(name: string, maxLength: number): Field<Uint8Array> {
  return plain((element) => expectBytes(element, maxLength, name))
}

export function fixedBytes(name: string, length: number): Field<Uint8Array> {
  return plain((element) => expectBytesOf(element, length, name))
}

/** One of `choices`, sent as its position. New choices must therefore be appended. */
export function choice<const Value>(name: string, choices: readonly Value[]): Field<Value> {
  return {
    write: (value) => choices.indexOf(value),
    read: (element) => choices[expectUint(element, name, choices.length - 1)]!,
  }
}

export function list<Value>(name: string, maxLength: number, item: Field<Value>): Field<readonly Value[]> {
  return {
    write: (values) => values.map((value) => item.write(value)),
    read: (element) => expectArray(element, maxLength, name).map((each) => item.read(each)),
  }
}

/** Sends undefined as null. */
export function nullable<Value>(field: Field<Value>): Field<Value | undefined> {
  return {
    write: (value) => (value === undefined ? null : field.write(value)),
    read: (element) => (element === null ? undefined : field.read(element)),
  }
}

/** Like `nullable`, for a property that is absent instead of undefined. */
export function optional<Value>(field: Field<Value>): Field<Value | undefined> {
  return { ...nullable(field), omitsUndefined: true }
}

/** A field that earlier releases do not send. Their tuples are read as if they had `fallback` in its place. */
export function added<Value>(field: Field<Value>, fallback: WireValue): Field<Value> {
  return { ...field, mayBeMissing: true, read: (element = fallback) => field.read(element) }
}

/** Sends `fallback` in place of undefined. */
export function defaulted<Value>(field: Field<Value>, fallback: NoInfer<Value>): Field<Value | undefined> {
  return { ...field, write: (value = fallback) => field.write(value) }
}

/** An optional property at the end of a tuple. False and the empty string count as absent, and are not sent. */
export function trailing<Value extends string | boolean>(field: Field<Value>): Field<Value | undefined> {
  return {
    write: (value) => (value ? field.write(value) : null),
    read: (element) => (element === undefined ? undefined : field.read(element) || undefined),
    mayBeMissing: true,
    omitsUndefined: true,
    omitsLastNull: true,
  }
}

/** A flag that is never refused: anything but true counts as false, and so does a missing element. */
export const FLAG: Field<boolean> = added(
  plain((element) => element === true),
  false,
)

/** A flag at the end of a tuple that is either true or absent, both on the wire and in the decoded object. */
export const TRAILING_FLAG: Field<boolean | undefined> = trailing(FLAG)

/** A value that is sent in another form. */
export function converted<Value, Sent>(
  field: Field<Sent>,
  toSent: (value: Value) => NoInfer<Sent>,
  fromSent: (sent: Sent) => NoInfer<Value>,
): Field<Value> {
  return {
    ...field,
    write: (value) => field.write(toSent(value)),
    read: (element) => fromSent(field.read(element)),
  }
}

/** Lets the sender cut or round a value that the receiver would otherwise refuse. */
export function fitted<Value>(field: Field<Value>, fit: (value: Value) => Value): Field<Value> {
  return { ...field, write: (value) => field.write(fit(value)) }
}
