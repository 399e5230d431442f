/** Characters that a terminal would not show as they are, so that they could not be copied from it. */
const UNPRINTABLE = /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]/u

/** Quotes a word of a command line that the reader is to paste into a shell. */
export function shellWord(word: string): string {
  if (/^[\w.:/][\w.:/-]*$/.test(word)) return word
  if (!UNPRINTABLE.test(word)) return `'${word.replaceAll("'", "'\\''")}'`
  return `$'${[...word].map((each) => (UNPRINTABLE.test(each) || /['\\]/.test(each) ? octalBytes(each) : each)).join('')}'`
}

/** Unlike `\u`, these escapes mean the same in every locale. */
function octalBytes(character: string): string {
  return [...new TextEncoder().encode(character)]
    .map((byte) => `\\${byte.toString(8).padStart(3, '0')}`)
    .join('')
}
