/**
 * A spreadsheet runs a cell that looks like a formula, and rewrites one that looks like a number, a date or a truth
 * value. The apostrophe is its own mark for text. Cells that already begin with apostrophes get one more, so that
 * the escape can always be undone.
 */
const MISREAD = /^'*(?:\s*[=+\-@＝＋－＠]|\s*[\d.(][\d\s.,:/%()eE+-]*$|(?:true|false)$)/i
/** From twelve digits on a spreadsheet shows an exponent, and saves the number rounded. */
const MAX_SHOWN_DIGITS = 11

export function protectName(name: string): string {
  return MISREAD.test(name) ? `'${name}` : name
}

export function protectQuantity(digits: string): string {
  return digits.length > MAX_SHOWN_DIGITS ? `'${digits}` : digits
}

export function unprotect(cell: string): string {
  return cell.startsWith("'") && MISREAD.test(cell) ? cell.slice(1) : cell
}
