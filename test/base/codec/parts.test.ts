import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { inParts, PART_BYTES, PartCollector } from '../../../src/base/codec/parts.js'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { MAX_MESSAGE_BYTES, MAX_PARTED_BYTES, type WireValue } from '../../../src/base/codec/wire-value.js'
import { FrameError } from '../../../src/base/model/errors.js'
import { nonEmpty } from '../../non-empty.js'

/** Every part differs from the others. */
function messageOf(length: number): Uint8Array {
  const message = new Uint8Array(length)
  for (let at = 0; at < length; at += 1_000) message.fill(at / 1_000, at, at + 1_000)
  return message
}

t.test('messages of any size arrive as they were, one after the other', async (t) => {
  const collector = new PartCollector()
  const length = fc.oneof(
    fc.integer({ min: MAX_MESSAGE_BYTES + 1, max: MAX_PARTED_BYTES }),
    fc.constantFrom(MAX_MESSAGE_BYTES + 1, 5 * PART_BYTES, 5 * PART_BYTES + 1, MAX_PARTED_BYTES),
  )
  fc.assert(
    fc.property(length, (length) => {
      const message = messageOf(length)
      const parts = inParts(message)
      for (const [number, part] of nonEmpty(parts.entries())) {
        assert.ok(part.length <= MAX_MESSAGE_BYTES)
        const whole = collector.add(decodeTuple(part))
        assert.equal(whole === undefined, number < parts.length - 1)
        if (whole) assert.equal(Buffer.compare(whole, message), 0)
      }
      assert.ok(collector.isEmpty)
    }),
    { numRuns: 20 },
  )
  const small = messageOf(MAX_MESSAGE_BYTES)
  t.equal(inParts(small)[0], small, 'a message that fits is not copied')
})

t.test('what is no part of the message is refused', async (t) => {
  const part = (left: WireValue, bytes: WireValue) => [MessageType.part, left, bytes]
  const first = part(MAX_MESSAGE_BYTES, messageOf(10))
  const bad: [string, WireValue[]][] = [
    ['too short', [MessageType.part, 1]],
    ['no number', part('1', messageOf(1))],
    ['no bytes', part(MAX_MESSAGE_BYTES, 'text')],
    ['nothing in it', part(MAX_MESSAGE_BYTES + 1, messageOf(0))],
    ['a message that needs no parts', part(0, messageOf(10))],
    ['a message too large', part(MAX_PARTED_BYTES, messageOf(1))],
  ]
  for (const [name, tuple] of bad) t.throws(() => new PartCollector().add(tuple), FrameError, name)
  const collector = new PartCollector()
  collector.add(first)
  t.notOk(collector.isEmpty)
  t.throws(() => collector.add(first), FrameError, 'the beginning of another message')
  t.throws(() => encodeMessage([MessageType.part, 0, messageOf(MAX_MESSAGE_BYTES)]))
})
