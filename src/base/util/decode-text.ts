import { getBOMEncoding, TextDecoder } from '@exodus/bytes/encoding.js'

/**
 * Decodes bytes in the encoding that their byte order mark names, or else in the given one. Returns undefined if they are not
 * valid in it. The decoder of Node.js 20 would take windows-1252 for Latin-1, which has control characters in place of € and ’.
 * @throws RangeError for an unknown encoding
 */
export function decodeText(bytes: Uint8Array, encoding = 'utf-8'): string | undefined {
  const decoder = new TextDecoder(getBOMEncoding(bytes) ?? encoding, { fatal: true })
  try {
    return decoder.decode(bytes)
  } catch (error) {
    if (error instanceof TypeError) return undefined
    throw error
  }
}

/** As `decodeText`, but invalid bytes become U+FFFD. It is for callers that check the text themselves, or rescue a part of it. */
export function decodeLeniently(bytes: Uint8Array): string {
  return new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8').decode(bytes)
}

/** The first line that `decodeText` could not read, counted from 1. */
export function invalidLineIn(bytes: Uint8Array): number {
  const text = decodeLeniently(bytes)
  return lineAt(text, text.indexOf('\ufffd'))
}

/** The line of an offset, counted from 1. */
export function lineAt(text: string, offset: number): number {
  let line = 1
  for (const { index } of text.matchAll(/\r\n?|\n/g)) {
    if (index >= offset) break
    line += 1
  }
  return line
}
