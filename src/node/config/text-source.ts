/** A string read from a file, without its trailing newline. */
export interface FileText {
  /** Path of the file. In config.json it may be relative to the data directory. */
  readonly file: string
}

/** A string read from an environment variable. */
export interface VariableText {
  /** Name of the variable. */
  readonly variable: string
}

/** A string or a reference to one, which keeps passwords out of source code and config.json. */
export type TextSource = string | FileText | VariableText

/** Whether a value is a reference: an object whose only key is `file` or `variable`. */
export function isElsewhere(value: unknown): value is FileText | VariableText {
  if (!isPlain(value)) return false
  const [name, ...others] = Object.keys(value)
  return (name === 'file' || name === 'variable') && others.length === 0 && typeof value[name] === 'string'
}

/** Returns a deep copy in which every reference is replaced. */
export function replaceSources(
  value: unknown,
  replace: (source: FileText | VariableText) => unknown,
): unknown {
  if (isElsewhere(value)) return replace(value)
  if (Array.isArray(value)) return value.map((item) => replaceSources(item, replace))
  if (!isPlain(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, replaceSources(item, replace)]),
  )
}

function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}
