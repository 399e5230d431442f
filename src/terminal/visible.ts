import { plain, visible } from '../base/util/visible-text.js'
import type { CommandContext, TextSink } from './context.js'

export { plain, visible }

/** Applies `plain` to every string of a JSON value, including the keys of its objects. */
export function allPlain<Value>(value: Value): Value {
  if (typeof value === 'string') return plain(value) as Value
  if (Array.isArray(value)) return value.map(allPlain) as Value
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [plain(key), allPlain(field)]),
  ) as Value
}

/** The same context, with nothing hidden in what is written. */
export function withoutHidden(context: CommandContext): CommandContext {
  return { ...context, stdout: visibleSink(context.stdout), stderr: visibleSink(context.stderr) }
}

function visibleSink(sink: TextSink): TextSink {
  return {
    isTTY: sink.isTTY,
    write: (text) => sink.write(visible(text)),
    ...(sink.isTTY ? { redraw: (text) => sink.write(`\r${plain(text)}\u001b[K`) } : { verbatim: sink }),
  }
}
