export interface DecodedText {
  /** The text without a byte order mark. Bytes that the encoding does not allow have become U+FFFD. */
  readonly text: string
  /** The first line with such bytes, counted from 1, or undefined if there is none. */
  readonly invalidLine: number | undefined
}

/** Decodes a file as editors and shells save it: UTF-8 or UTF-16 of either byte order, with or without a BOM. */
export function decodeText(bytes: Uint8Array): DecodedText {
  const encoding = encodingOf(bytes)
  try {
    return { text: new TextDecoder(encoding, { fatal: true }).decode(bytes), invalidLine: undefined }
  } catch {
    const text = new TextDecoder(encoding).decode(bytes)
    return { text, invalidLine: lineAt(text, text.indexOf('\ufffd')) }
  }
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

/** Without a BOM, UTF-16 shows in the zero byte of the first character, which is ASCII in all formats read here. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be'
  return 'utf-8'
}
