import {
  applyEdits,
  createScanner,
  type JSONPath,
  modify,
  parse,
  printParseErrorCode,
  visit,
} from 'jsonc-parser'
import { ConfigError } from '../base/model/errors.js'
import { lineAt } from '../base/util/decode-text.js'

/** The deepest nesting in config.json. The parser and the validation are recursive. */
const MAX_DEPTH = 32
const SYNTAX = { allowTrailingComma: true }

export interface ConfigText {
  readonly value: unknown
  /** Keys that an object has twice. The value holds the last, as `JSON.parse` would. */
  readonly repeated: readonly { readonly key: string; readonly line: number; readonly firstLine: number }[]
  /** The line of every key, by its dotted path. */
  readonly lines: ReadonlyMap<string, number>
}

/** Parses JSON with comments and trailing commas. @throws ConfigError naming the line */
export function readConfigText(path: string, text: string): ConfigText {
  requireShallow(path, text)
  const lines = new Map<string, number>()
  const repeated: ConfigText['repeated'][number][] = []
  visit(
    text,
    {
      onObjectProperty: (name, _offset, _length, startLine, _column, parents) => {
        const key = [...parents(), name].join('.')
        const firstLine = lines.get(key)
        if (firstLine !== undefined) repeated.push({ key, line: startLine + 1, firstLine })
        lines.set(key, startLine + 1)
      },
      onError: (code, _offset, _length, line, column) => {
        const problem = printParseErrorCode(code)
          .replace(/(?<=.)[A-Z]/g, ' $&')
          .toLowerCase()
        throw new ConfigError(`${path} is not JSON: line ${line + 1}, column ${column + 1}: ${problem}`)
      },
    },
    SYNTAX,
  )
  return { value: parse(text, [], SYNTAX), repeated, lines }
}

/** Sets or removes one value, and keeps the operator's comments and layout. */
export function editConfigText(text: string, key: JSONPath, value: unknown): string {
  return applyEdits(text, modify(text, key, value, { formattingOptions: { insertSpaces: true, tabSize: 2 } }))
}

function requireShallow(path: string, text: string): void {
  const scanner = createScanner(text, true)
  for (let depth = 0; scanner.getPosition() < text.length; ) {
    scanner.scan()
    const offset = scanner.getTokenOffset()
    if (text[offset] === '}' || text[offset] === ']') depth -= 1
    else if ((text[offset] === '{' || text[offset] === '[') && ++depth > MAX_DEPTH)
      throw new ConfigError(`${path}: line ${lineAt(text, offset)}: nested deeper than ${MAX_DEPTH} levels`)
  }
}
