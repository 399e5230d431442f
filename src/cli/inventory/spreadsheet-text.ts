import { alterationOf } from './altered-cells.js'

/**
 * A spreadsheet runs a cell that looks like a formula, and rewrites one that looks like a number, a date or a truth
 * value. The apostrophe is its own mark for text. Cells that already begin with apostrophes get one more, so that
 * the escape can always be undone. The mark also tells an import that a name which looks altered is meant as it is.
 */
const MISREAD = /^'*(?:\s*[=+\-@＝＋－＠]|\s*[\d.(][\d\s.,:/%()eE+-]*$|(?:true|false)$)/i
/** From twelve digits on a spreadsheet shows an exponent, and saves the number rounded. */
const MAX_SHOWN_DIGITS = 11

export function protectName(name: string): string {
  return needsMark(name) ? `'${name}` : name
}

export function protectQuantity(digits: string): string {
  return digits.length > MAX_SHOWN_DIGITS ? `'${digits}` : digits
}

export function unprotect(cell: string): string {
  return isProtected(cell) ? cell.slice(1) : cell
}

export function isProtected(cell: string): boolean {
  return cell.startsWith("'") && needsMark(cell)
}

function needsMark(name: string): boolean {
  return MISREAD.test(name) || alterationOf(name.replace(/^'+/, '')) !== undefined
}
