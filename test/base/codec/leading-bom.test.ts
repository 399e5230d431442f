import fc from 'fast-check'
import t from 'tap'
import type { WireValue } from '../../../src/base/codec/wire-value.js'

// cbor-x chooses its string decoder when it is loaded.
process.env.CBOR_NATIVE_ACCELERATION_DISABLED = 'true'
const { isNativeAccelerationEnabled } = await import('cbor-x')
const { encodeMessage } = await import('../../../src/base/codec/encode.js')
const { decodeTuple } = await import('../../../src/base/codec/safe-cbor.js')
const { text } = await import('../../../src/consensus/registry/values.js')

t.test('a string keeps its leading U+FEFF, and the rest of the message is decoded as usual', async (t) => {
  t.equal(isNativeAccelerationEnabled, false)
  const leaf = fc.oneof(
    fc.maxSafeInteger(),
    fc.double({ noInteger: true }),
    fc.string({ unit: 'grapheme' }),
    fc.constantFrom(true, false, null),
    fc.uint8Array(),
  )
  const values = fc.array(fc.oneof(leaf, fc.array(leaf)))
  fc.assert(
    fc.property(values, fc.nat(300), (rest, length) => {
      const marked = `\ufeff${'x'.repeat(length)}`
      const usual = decodeTuple(encodeMessage([9, rest as WireValue]))[1]
      t.strictSame(decodeTuple(encodeMessage([9, marked, rest as WireValue])), [9, marked, usual])
    }),
  )
})

t.test('an id in the strong keys hold it too', async (t) => {
  t.equal(text(new TextEncoder().encode('\ufeffchest')), '\ufeffchest')
})
