/**
 * What database clients and spreadsheets make of a name on its way into a CSV file. Every one of these texts is also a
 * valid name, so importing it would put items into a storage that no player opens.
 */

const MONTH = '(?:jan|feb|m[aä]r|mrz|apr|ma[iy]|jun|jul|aug|sept?|o[ck]t|nov|de[cz])\\.?'
const AS_TEXT = 'format the column as text before opening the file, or export it again'

const ALTERATIONS: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/^(?:NULL|\\N|\(null\))$/, 'is how a database writes a missing value: fill it in, or leave the row out'],
  [/^#(?:[A-Z/0]+[!?]|N\/A|NV|#{2,})$/, 'is the error value of a spreadsheet: repair that cell'],
  [/^\d(?:[.,]\d+)?E\+\d{2,3}$/, `is a number that a spreadsheet has rounded: ${AS_TEXT}`],
  [/^\d+[.,]0{1,2}$|^[1-9]\d{0,2}(?:,\d{3})+$/, `is an id that was formatted as a number: ${AS_TEXT}`],
  [
    new RegExp(
      `^(?:\\d{1,2}[-. ]+${MONTH}(?:[-. ]+\\d{2,4})?|${MONTH}-\\d{2}|\\d{1,2}([/.])\\d{1,2}\\1\\d{2,4}|\\d{1,2}:\\d\\d:00)$`,
      'i',
    ),
    `looks like a name that a spreadsheet has turned into a date or time: ${AS_TEXT}`,
  ],
  [/^=".*"$/s, 'is a formula that keeps a name as text in a spreadsheet: export the name alone'],
  [
    /^(?:TRUE|FALSE|WAHR|FALSCH)$/,
    `looks like a name that a spreadsheet has turned into a truth value: ${AS_TEXT}`,
  ],
  [
    /^(?:0x|\\{1,2}x)(?:[0-9a-f]{2}){8,}$/i,
    'is a binary column in hexadecimal: convert it to the text that the game uses',
  ],
]

/** UTF-8 that was read as Windows-1252, and characters that a conversion has replaced. */
const GARBLED = /[ÂÃ][\u0080-\u00bfŸœ„–]|â€|\ufffd/

/** The escapes of `mysql -e`, `SELECT … INTO OUTFILE` and PostgreSQL's text format. */
const ESCAPES: Readonly<Record<string, string>> = {
  0: '\0',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}
const ONLY_ESCAPES = /^[^\\]*(?:\\[\\0bfnrtv|][^\\]*)+$/

/** Says how a name was probably altered, or returns undefined if it looks intact. */
export function alterationOf(name: string): string | undefined {
  if (GARBLED.test(name))
    return 'has characters that were saved in one encoding and read in another: export it again as UTF-8'
  return ALTERATIONS.find(([pattern]) => pattern.test(name))?.[1]
}

export function isNull(cell: string): boolean {
  return cell === 'NULL' || cell === '\\N'
}

/** Whether the cell has backslashes, and a database client could have written all of them. */
export function mayBeEscaped(cell: string): boolean {
  return cell.includes('\\') && ONLY_ESCAPES.test(cell)
}

export function unescaped(cell: string): string {
  return isNull(cell)
    ? cell
    : cell.replace(/\\(.)/gs, (_, character: string) => ESCAPES[character] ?? character)
}

/**
 * A spreadsheet keeps 15 digits of a number and writes zeros for the rest, which ruins Steam and Discord ids. Some intact
 * ids end in zeros too, so this is evidence only if it holds for every long number in a file.
 */
export function keepsAllDigits(name: string): boolean | undefined {
  return /^[1-9]\d{15,}$/.test(name) ? /[1-9]/.test(name.slice(15)) : undefined
}
