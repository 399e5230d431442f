import fc from 'fast-check'
import t from 'tap'
import { canonicalItemKey } from '../../../src/base/model/items/item-key.js'
import { normalisedText } from '../../../src/base/util/normalised-text.js'

const PILE = '\u0301\u0323'.repeat(30_000)

t.test('an ordinary text is normalised as a whole', async (t) => {
  const texts = fc.string({
    unit: fc.constantFrom('a', 'é', '\u0301', '\u0323', '\uff9e', 'ｶ'),
    maxLength: 127,
  })
  const isSame = (text: string, form: 'NFC' | 'NFKC') => normalisedText(text, form) === text.normalize(form)
  t.doesNotThrow(() => fc.assert(fc.property(texts, fc.constantFrom('NFC', 'NFKC'), isSame)))
})

t.test('a pile of accents is sorted only in pieces', async (t) => {
  const piece = PILE.slice(0, 128).normalize()
  t.equal(normalisedText(PILE.slice(0, 256), 'NFC'), piece + piece)
})

t.test('a long item id is refused before its accents are composed', async (t) => {
  t.throws(() => canonicalItemKey(`mod:"a${PILE}"`), /the name in quotes has 60001 characters/)
  t.equal(canonicalItemKey(`mod:"${'ᾂ'.normalize('NFD').repeat(900)}"`), `mod:"${'ᾂ'.repeat(900)}"`)
})
