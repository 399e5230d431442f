import { InvalidArgumentError } from '../model/errors.js'
import { hiddenContentsOf } from './hidden-contents.js'

/** Ends the search in a value that contains itself. */
const MAX_PLAIN_DEPTH = 32

/** The stack lasts for a few thousand levels. A RangeError at a lesser depth than this has another cause. */
const SUSPECT_DEPTH = 500
const SHOWN_DEPTH = 6

/** The objects from the root down to the one that is being serialised. */
type Path = { readonly key: string; readonly value: unknown }[]

/** What the error advises. */
interface Hints {
  /** A sentence that follows the report of a NaN. */
  readonly ofNaN?: string
  /** The game's function that loads a state. */
  readonly rebuilder?: string
}

/**
 * Serialises a game's state, and refuses the values that `JSON.stringify` would change without a word. A Map, for
 * example, would be saved as `{}`, and its player would log in with nothing.
 * @throws InvalidArgumentError
 */
export function strictJson(value: unknown, hints: Hints = {}): string {
  // A replacer makes the serialiser several times slower.
  if (isPlain(value, MAX_PLAIN_DEPTH)) return JSON.stringify(value)
  const path: Path = []
  try {
    return checkedJson(value, path, hints)
  } catch (cause) {
    if (!(cause instanceof RangeError) || path.length < SUSPECT_DEPTH) throw cause
    throw new InvalidArgumentError(
      `the state cannot be saved as JSON: ${JSON.stringify(`${placeOf(path.slice(0, SHOWN_DEPTH))}…`)} is nested more than ${SUSPECT_DEPTH} levels deep; save such a chain as a list`,
      { cause },
    )
  }
}

function checkedJson(value: unknown, path: Path, { ofNaN, rebuilder }: Hints): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key: string, converted: unknown) {
    // A Buffer has already been through its `toJSON`, so it is only recognisable in its holder.
    const problem = problemOf(this[key] instanceof Uint8Array ? this[key] : converted, rebuilder)
    while (path.length > 0 && path.at(-1)!.value !== this) path.pop()
    if (problem === undefined) {
      if (typeof converted === 'object') path.push({ key, value: converted })
      return converted
    }
    const holder = placeOf(path)
    const place = holder === '' ? '' : `in ${JSON.stringify(holder)}, `
    const hint = ofNaN && Number.isNaN(converted) ? `. ${ofNaN}` : ''
    throw new InvalidArgumentError(
      `the state cannot be saved as JSON: ${place}${JSON.stringify(key)} is ${problem}${hint}`,
    )
  })
}

function placeOf(path: Path): string {
  return path
    .slice(1)
    .map((step) => step.key)
    .join('.')
}

/** Whether no part of the value has a problem, or a `toJSON` whose result could have one. */
function isPlain(value: unknown, depthLeft: number): boolean {
  if (problemOf(value) !== undefined || typeof value === 'function') return false
  if (typeof value !== 'object' || value === null) return true
  if (depthLeft === 0 || 'toJSON' in value) return false
  for (const part of Array.isArray(value) ? value : Object.values(value))
    if (!isPlain(part, depthLeft - 1)) return false
  return true
}

function problemOf(value: unknown, rebuilder = 'the function that loads it'): string | undefined {
  if (typeof value === 'bigint') return 'a bigint; convert it with Number() or String()'
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
  if (typeof value !== 'object' || value === null) return undefined
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return 'binary data; save it as base64'
  if (!Array.isArray(value) && Symbol.iterator in value)
    return `a Map, a Set or another iterable; save [...it], and rebuild it in ${rebuilder}`
  const hidden = hiddenContentsOf(value)
  return hidden && `${hidden}; give the class a toJSON(), and rebuild the object in ${rebuilder}`
}
