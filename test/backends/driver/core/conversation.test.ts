import fc from 'fast-check'
import t from 'tap'
import {
  Conversation,
  type ConversationPorts,
  MAX_PACKETS_UNDER_WAY,
  MAX_PART_BYTES,
  NO_ANSWER_MS,
} from '../../../../src/backends/driver/core/conversation.js'
import { decodeEnvelope, encodeEnvelope, type Packet } from '../../../../src/backends/driver/core/packet.js'
import { nonEmpty } from '../../../non-empty.js'

const MAX_MESSAGE_BYTES = 1024 * 1024

/** Two sides, and packets on their way that the test loses, doubles and reorders. */
class Pair {
  nowMs = 0
  readonly flying: { readonly to: number; readonly packet: Packet }[] = []
  readonly heard: Uint8Array[][] = [[], []]
  readonly ended: (string | undefined)[] = [undefined, undefined]
  readonly sides: readonly Conversation[]

  constructor() {
    this.sides = [0, 1].map((side) => new Conversation(this.ports(side), MAX_MESSAGE_BYTES, 0))
    for (const side of this.sides) side.resume()
  }

  private ports(side: number): ConversationPorts {
    return {
      post: (packet) => this.flying.push({ to: 1 - side, packet }),
      deliver: (message) => this.heard[side]!.push(message),
      drained: () => undefined,
      ended: (reason) => {
        if (this.ended[side] !== undefined) throw new Error('ended twice')
        this.ended[side] = reason
      },
    }
  }

  arrive(index: number, keep = false): void {
    const at = index % this.flying.length
    const { to, packet } = this.flying[at]!
    if (!keep) this.flying.splice(at, 1)
    this.sides[to]!.receive(packet, this.nowMs)
    this.sides[to]!.answer()
  }

  pass(ms: number): void {
    this.nowMs += ms
    for (const side of this.sides) side.tick(this.nowMs)
  }

  /** Everything arrives from now on. */
  heal(): void {
    for (let round = 0; round < 100; round++) {
      while (this.flying.length > 0) this.arrive(0)
      this.pass(100)
    }
  }
}

const numbered = (number: number) => Uint8Array.of(number >> 8, number & 0xff)

t.test('every message arrives once and in order, whatever happens to the packets', async () => {
  const step = fc.oneof(
    fc.record({ do: fc.constant('send' as const), side: fc.integer({ min: 0, max: 1 }) }),
    fc.record({ do: fc.constantFrom('arrive', 'double', 'lose'), index: fc.nat(1000) }),
    fc.record({ do: fc.constant('pass' as const), ms: fc.integer({ min: 1, max: 900 }) }),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const pair = new Pair()
      const sent = [0, 0]
      for (const each of steps) {
        if ('side' in each) pair.sides[each.side]!.send(numbered(sent[each.side]!++), pair.nowMs)
        else if ('ms' in each) pair.pass(each.ms)
        else if (pair.flying.length === 0) continue
        else if (each.do === 'lose') pair.flying.splice(each.index % pair.flying.length, 1)
        else pair.arrive(each.index, each.do === 'double')
        // A side that gets nothing for too long is right to give up.
        if (pair.ended.some((reason) => reason !== undefined)) return
      }
      pair.heal()
      for (const side of [0, 1]) {
        const expected = Array.from({ length: sent[1 - side]! }, (_, number) => numbered(number))
        if (Buffer.compare(Buffer.concat(pair.heard[side]!), Buffer.concat(expected)) !== 0)
          throw new Error(`side ${side} heard ${pair.heard[side]!.length} of ${expected.length}`)
      }
    }),
    { numRuns: 500 },
  )
})

t.test('a long message goes in parts', async (t) => {
  const pair = new Pair()
  const long = new Uint8Array(MAX_MESSAGE_BYTES).map((_, index) => (index * 7) & 0xff)
  pair.sides[0]!.send(long, 0)
  t.ok(
    nonEmpty(pair.flying).every(
      ({ packet }) => packet.kind !== 'part' || packet.bytes.length <= MAX_PART_BYTES,
    ),
  )
  pair.heal()
  t.same(pair.heard[1], [long])
  t.equal(pair.sides[0]!.bufferedBytes, 0)
})

t.test('a side that takes nothing holds the other one up', async (t) => {
  const pair = new Pair()
  pair.sides[1]!.pause()
  for (let number = 0; number < 1000; number++) pair.sides[0]!.send(numbered(number), 0)
  t.equal(pair.flying.length, MAX_PACKETS_UNDER_WAY)
  pair.heal()
  t.equal(pair.heard[1]!.length, 0)
  t.equal(pair.sides[0]!.bufferedBytes, 2000)
  t.equal(pair.ended[0], undefined, 'it answers, so it is there')
  pair.sides[1]!.resume()
  pair.sides[1]!.answer()
  pair.heal()
  t.equal(pair.heard[1]!.length, 1000)
})

t.test('an end comes after all messages; silence ends a conversation, too', async (t) => {
  const pair = new Pair()
  pair.sides[0]!.send(numbered(1), 0)
  pair.sides[0]!.end(0)
  pair.heal()
  t.same(pair.ended, ['closed', 'closed by the other side'])
  t.equal(pair.heard[1]!.length, 1)

  const lonely = new Pair()
  lonely.sides[0]!.send(numbered(1), 0)
  lonely.pass(NO_ANSWER_MS)
  t.equal(lonely.ended[0], undefined)
  lonely.pass(1)
  t.equal(lonely.ended[0], 'no answer over the backend')
})

t.test('envelopes are read as they were written, and others are refused', async (t) => {
  const bytes = Uint8Array.of(1, 2, 3)
  const packets: Packet[] = [
    { kind: 'open', publicKey: new Uint8Array(32), nonce: new Uint8Array(16) },
    { kind: 'accept', publicKey: new Uint8Array(32), nonce: new Uint8Array(16) },
    { kind: 'part', number: 7, more: true, bytes },
    { kind: 'end', number: 8 },
    { kind: 'received', upTo: 9 },
    { kind: 'reset' },
  ]
  for (const packet of packets) {
    const envelope = { from: 'a', conversation: new Uint8Array(16).fill(5), packet }
    t.same(decodeEnvelope(encodeEnvelope(envelope)), envelope)
    const encoded = encodeEnvelope(envelope)
    for (let length = 0; length < encoded.length; length++)
      t.throws(() => decodeEnvelope(encoded.subarray(0, length)), { code: 'FRAME_MALFORMED' })
  }
})

t.test('a silent side gets few packets, and all messages when it is back', async (t) => {
  const pair = new Pair()
  const messages = Array.from({ length: 100 }, (_, number) => numbered(number))
  for (const message of messages) {
    pair.sides[0]!.send(message, pair.nowMs)
    pair.pass(100)
  }
  t.ok(pair.flying.length < 15, `${pair.flying.length} packets`)
  pair.flying.length = 0
  pair.heal()
  t.same(pair.heard[1], messages)
})
