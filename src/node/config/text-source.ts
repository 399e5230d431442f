/** A text that is in a file. A newline at its end does not count. */
export interface FileText {
  /** Path of the file. In config.json it may be relative to the data directory. */
  readonly file: string
}

/** A text that is in a variable of the process's environment. */
export interface VariableText {
  /** Name of the variable. */
  readonly variable: string
}

/** A text, or where it is: so a password needs to be in no program and in no config.json. */
export type TextSource = string | FileText | VariableText

/** An object with one of these names, and no other one, says where a text is. */
export function isElsewhere(value: unknown): value is FileText | VariableText {
  if (!isPlain(value)) return false
  const [name, ...others] = Object.keys(value)
  return (name === 'file' || name === 'variable') && others.length === 0 && typeof value[name] === 'string'
}

/** A copy in which each text that is elsewhere is replaced, at any depth. */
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
