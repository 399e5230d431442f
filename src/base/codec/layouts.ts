/**
 * Maps the properties of an object to consecutive elements of a tuple. The order of a declaration is the order on the
 * wire, so new fields must be appended. Elements beyond the declared ones come from a later release and are left unread.
 * Frequent messages have handwritten codecs instead, which avoid the indirect calls and the lookups by name.
 */
import { expectTuple } from './expect.js'
import type { Field } from './fields.js'
import type { WireTuple, WireValue } from './wire-value.js'

/** A field for every property, so that the compiler finds one that was forgotten. */
export type Fields<Value> = { readonly [Key in keyof Value]-?: Field<Value[Key]> }

export interface Layout<Value, Source = WireTuple> {
  readonly write: (value: Value) => WireValue[]
  /** Reads the elements from the position `start` on, which is 0 by default. @throws FrameError */
  readonly read: (tuple: Source, start?: number) => Value
}

/** Some consecutive elements of a tuple. */
export function sequence<Value>(fields: Fields<NoInfer<Value>>): Layout<Value> {
  const entries = Object.entries(fields) as [keyof Value, Field<Value[keyof Value]>][]
  return {
    write(value) {
      const elements = entries.map(([key, field]) => field.write(value[key]))
      while (elements.at(-1) === null && entries[elements.length - 1]![1].omitsLastNull) elements.pop()
      return elements
    },
    read(tuple, start = 0) {
      const value = {} as Value
      let position = start
      for (const [key, field] of entries) {
        const property = field.read(tuple[position++])
        if (property !== undefined || !field.omitsUndefined) value[key] = property
      }
      return value
    },
  }
}

/** A sequence that first checks that it has a tuple of sufficient length. It can thus be a field of another layout. */
export function record<Value>(
  name: string,
  fields: Fields<NoInfer<Value>>,
): Layout<Value, WireValue | undefined> {
  const { read, write } = sequence<Value>(fields)
  const required = (Object.values(fields) as Field<unknown>[]).filter((field) => !field.mayBeMissing).length
  return { write, read: (element, start = 0) => read(expectTuple(element, start + required, name), start) }
}

/** One member of a tagged union, with the number that stands for its `type` on the wire. */
export interface Variant<Value> extends Layout<Value> {
  readonly code: number
}

export function variant<Value>(code: number, fields: Fields<NoInfer<Value>>): Variant<Value> {
  return { code, ...sequence<Value>(fields) }
}

type Variants<Union extends { readonly type: string }> = {
  readonly [Member in Union as Member['type']]: Variant<Omit<Member, 'type'>>
}

export interface UnionLayout<Union> extends Pick<Layout<Union>, 'write'> {
  /** Returns undefined for an unknown code. @throws FrameError */
  readonly read: (tuple: WireTuple, start: number) => Union | undefined
}

/** A tagged union, sent as the code of its `type` and then the fields of that variant. */
export function union<Union extends { readonly type: string }>(
  variants: Variants<Union>,
): UnionLayout<Union> {
  const byType = variants as Record<string, Variant<object>>
  return {
    write(value) {
      const { code, write } = byType[value.type]!
      return [code, ...write(value)]
    },
    read(tuple, start) {
      for (const [type, { code, read }] of Object.entries(byType))
        if (code === tuple[start]) return { type, ...read(tuple, start + 1) } as Union
      return undefined
    },
  }
}
