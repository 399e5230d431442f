declare const brand: unique symbol

/**
 * A value that the compiler keeps apart from others of the same type, so that two numbers of different meaning cannot be
 * swapped. It exists in types only and costs nothing at run time.
 */
export type Brand<Value, Name extends string> = Value & { readonly [brand]: Name }

/**
 * Like `Brand`, but a plain value may stand in for it, so that arithmetic and literals need no cast. Two values of
 * different flavors cannot be swapped.
 */
export type Flavor<Value, Name extends string> = Value & { readonly [brand]?: Name }

/** A position in the journal: the number of records appended since it was opened, including the one referred to. */
export type JournalPosition = Brand<number, 'JournalPosition'>

/** The position before the first record. */
export const JOURNAL_START = 0 as JournalPosition
