/** No language has this many accents on a letter. The last two characters decompose into accents. */
const PILED_ACCENTS = /[\p{M}\uff9e\uff9f]{128}/gu

/**
 * Normalises a text of any length in linear time. `normalize` sorts the accents of a letter in quadratic time, so an absurd pile
 * of them is normalised in pieces.
 */
export function normalisedText(text: string, form: 'NFC' | 'NFKC'): string {
  let result = ''
  let from = 0
  for (const { 0: pile, index } of text.matchAll(PILED_ACCENTS)) {
    result += text.slice(from, index + pile.length).normalize(form)
    from = index + pile.length
  }
  return result + text.slice(from).normalize(form)
}
