import t from 'tap'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import type { Compressor } from '../../../src/base/ports/environment.js'
import { isCompressedFrame, MAX_FRAME_BYTES, splitBody } from '../../../src/mesh/link/frame.js'
import { FrameCompression, SKIPPED_AFTER_POOR_RATIO } from '../../../src/mesh/link/frame-compression.js'
import { Outbound } from '../../../src/mesh/link/outbound.js'
import { createRealCompressor } from '../../../src/platform/real-compressor.js'
import { channelPair, type FakeChannel, FakeWorld, fakeKeyPair } from './fake-environment.js'

const real = createRealCompressor()

/** The sending halves of one node's links, whose compressor counts its work. Its thread pool takes 50 ms. */
function node(count: number, { hasSmall = true, joinsQueues = false } = {}) {
  const world = new FakeWorld()
  world.compressMs = 50
  const calls = { inThread: 0, inPool: 0 }
  const compressor: Compressor = {
    decompress: real.decompress,
    compress(data) {
      calls.inPool += 1
      return world.compressor.compress(data)
    },
  }
  if (hasSmall)
    compressor.compressSmall = (data) => {
      calls.inThread += 1
      return real.compressSmall!(data)
    }
  const compression = new FrameCompression(compressor)
  const channels = Array.from({ length: count }, () => channelPair(world, fakeKeyPair(1), fakeKeyPair(2))[0])
  const links = channels.map((channel) => {
    const inward = { bytesIn: 0, framesIn: 0, messagesIn: 0, unknownMessagesIn: 0, pauses: 0 }
    const counters = { ...inward, bytesOut: 0, framesOut: 0, messagesOut: 0 }
    const events = { bulkDrained() {}, controlOverflow() {}, askPeer() {} }
    return new Outbound(channel, compression, counters, events, joinsQueues)
  })
  const sendToAll = (message: Uint8Array) => {
    for (const link of links) link.sendBulk(message)
  }
  return { calls, channels, links, sendToAll, world }
}

const text = (number: number, bytes: number) => encodeMessage([8, number, 'x'.repeat(bytes)])
const flagsOf = (channel: FakeChannel) => channel.sent.map(isCompressedFrame)

async function messagesOf(channel: FakeChannel): Promise<string[]> {
  const messages: Uint8Array[] = []
  for (const frame of channel.sent) {
    const body = frame.subarray(1)
    messages.push(
      ...splitBody(isCompressedFrame(frame) ? await real.decompress(body, MAX_FRAME_BYTES) : body),
    )
  }
  return messages.map(hexOf)
}

const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')

t.test('a delta for many links is compressed once, keeps its place, and leaves in its turn', async (t) => {
  const { calls, channels, sendToAll } = node(5)
  const messages = [text(1, 10), text(2, 10), text(3, 4_000), text(4, 32_700), text(5, 10)]
  for (const message of messages) sendToAll(message)
  await Promise.resolve()
  t.same(calls, { inThread: 2, inPool: 0 })
  t.same(channels.map(flagsOf), Array(5).fill([false, true, true, false]))
  t.same(await Promise.all(channels.map(messagesOf)), Array(5).fill(messages.map(hexOf)))
})

t.test('too few links, or too few bytes, are not worth a compression', async (t) => {
  for (const [count, bytes] of [
    [2, 30_000],
    [3, 5_000],
    [30, 1_000],
  ] as const) {
    const { calls, channels, sendToAll, world } = node(count)
    sendToAll(text(1, bytes))
    sendToAll(text(2, 10))
    await world.pass(100)
    t.same(calls, { inThread: 0, inPool: 0 }, `${bytes} bytes for ${count} links`)
    t.same(channels.map(flagsOf), Array(count).fill([false]))
  }
})

t.test('the thread pool compresses once what the main thread does not, and the order holds', async (t) => {
  for (const [count, bytes, hasSmall] of [
    [2, 50_000, true],
    [5, 4_000, false],
  ] as const) {
    const { calls, channels, sendToAll, world } = node(count, { hasSmall })
    const messages = [text(1, bytes), text(2, 10)]
    for (const message of messages) sendToAll(message)
    await world.pass(100)
    t.same(calls, { inThread: 0, inPool: 1 })
    t.same(channels.map(flagsOf), Array(count).fill([true, false]))
    t.same(await messagesOf(channels[1]!), messages.map(hexOf))
  }
})

t.test('control shares a frame with a small delta, but never with a compressed one', async (t) => {
  const { channels, links, sendToAll, world } = node(5, { joinsQueues: true })
  for (const bytes of [100, 4_000]) {
    sendToAll(text(1, bytes))
    for (const link of links) link.sendControl(text(2, 10))
    await world.pass(1)
  }
  t.same(channels.map(flagsOf), Array(5).fill([false, false, true]))
})

t.test('after a delta that hardly shrinks, the next ones are not tried', async (t) => {
  const { calls, channels, sendToAll, world } = node(5)
  sendToAll(encodeMessage([8, world.environment().random.bytes(4_000)]))
  await world.pass(1)
  for (let number = 0; number <= SKIPPED_AFTER_POOR_RATIO; number++) {
    sendToAll(text(number, 4_000))
    await world.pass(1)
  }
  t.equal(calls.inThread, 2)
  t.same(flagsOf(channels[0]!), [...Array(SKIPPED_AFTER_POOR_RATIO + 1).fill(false), true])
})

t.test('a dense message is not compressed, however many links take it', async (t) => {
  const { calls, channels, links, world } = node(5)
  const message = text(1, 50_000)
  for (const link of links) link.sendDense(message)
  await world.pass(100)
  t.same(calls, { inThread: 0, inPool: 0 })
  t.same(channels.map(flagsOf), Array(5).fill([false]))
})

t.test('gathered messages share one compressed frame, however many links take them', async (t) => {
  const { channels, links, world } = node(5)
  const messages = [1, 2, 3].map((number) => text(number, 4_000))
  for (const link of links) for (const message of messages) link.sendGathered(message)
  await world.pass(100)
  t.same(channels.map(flagsOf), Array(5).fill([true]))
})

t.test('a link that closes during the compression sends the plain frame', async (t) => {
  const { channels, links, sendToAll, world } = node(2)
  const [delta, last] = [text(1, 50_000), text(2, 10)]
  sendToAll(delta)
  await world.pass(1)
  links[0]!.finish(last)
  await world.pass(100)
  t.same(channels.map(flagsOf), [[false, false], [true]])
  t.same(await messagesOf(channels[0]!), [delta, last].map(hexOf))
})
