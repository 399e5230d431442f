/**
 * Control characters except line feed and tab, format characters such as bidirectional marks, unusual spaces,
 * characters that are drawn as nothing, and lone surrogates. The terminal's own colours are let through.
 */
const HIDDEN =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: that is what is looked for
  /\u001b\[(?:0|1|2|31|32|33)m|(?![\n\t ])[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/gu

/**
 * A text with its hidden characters written as `\u202e`. So a name from a player or a peer cannot look like another one
 * or reverse a line. In the strings of a JSON text that is the same value.
 */
export function visible(text: string): string {
  return text.replace(HIDDEN, (found) => (found.length > 2 ? found : escaped(found)))
}

/**
 * Like `visible`, for text that others have chosen. It also escapes line breaks, tabs and colour codes, so that the
 * text can neither draw a line of its own nor pass for output of this program.
 */
export function plain(text: string): string {
  return visible(text.replace(/\p{Cc}/gu, escaped))
}

function escaped(character: string): string {
  const units = Array.from({ length: character.length }, (_, at) => character.charCodeAt(at))
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, '0')}`).join('')
}
