const ESCAPED = 'utf8:'
/** Longer than any id or mark, so that an escaped text cannot be taken for one. */
const MIN_ESCAPED_LENGTH = 300

export function isAscii(text: string): boolean {
  return !/[\u0080-\uffff]/.test(text)
}

/** In a database whose encoding is not UTF-8, one emoji in an item's name would otherwise fail every save. */
export function toAsciiJson(json: string): string {
  return json.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** The stored form of an id or a mark that the encoding of its database cannot hold. */
export function escapeText(text: string): string {
  return (ESCAPED + Buffer.from(text).toString('base64')).padEnd(MIN_ESCAPED_LENGTH, '=')
}

export function unescapeText<Text extends string | null>(stored: Text): Text | string {
  if (stored === null || stored.length < MIN_ESCAPED_LENGTH || !stored.startsWith(ESCAPED)) return stored
  return Buffer.from(stored.slice(ESCAPED.length), 'base64').toString()
}
