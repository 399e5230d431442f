import { deflateRawSync } from 'node:zlib'
import t from 'tap'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { MAX_MESSAGE_BYTES, MAX_PARTED_BYTES } from '../../../src/base/codec/wire-value.js'
import { FrameError, InvalidArgumentError } from '../../../src/base/model/errors.js'
import { SILENT_LINK_FLOOR_MS } from '../../../src/base/model/timings.js'
import { compressedFrame, encodeFrame, MAX_FRAME_BYTES } from '../../../src/mesh/link/frame.js'
import { FrameCompression } from '../../../src/mesh/link/frame-compression.js'
import {
  MAX_INBOUND_BYTES,
  MAX_MESSAGES_PER_SECOND,
  SEARCH_ABOVE_BYTES,
  SEARCH_AFTER_MS,
} from '../../../src/mesh/link/inbound.js'
import {
  type InboundMessage,
  type LinkDownReason,
  MAX_BULK_QUEUE_BYTES,
  MAX_CONTROL_QUEUE_BYTES,
} from '../../../src/mesh/link/link.js'
import { OpenLink, SILENCE_TICK_MS } from '../../../src/mesh/link/open-link.js'
import { MAX_UNHANDLED_BYTES } from '../../../src/mesh/link/outbound.js'
import { SLICE_BUDGET_MS, Turns } from '../../../src/mesh/link/turns.js'
import { createRealCompressor } from '../../../src/platform/real-compressor.js'
import { channelPair, type FakeChannel, FakeWorld, fakeKeyPair } from './fake-environment.js'

class End {
  readonly link: OpenLink
  readonly received: InboundMessage[] = []
  readonly downs: LinkDownReason[] = []
  drains = 0
  /** Called with each message. Returns whether the type is known. */
  onMessage: (message: InboundMessage) => boolean = () => true

  constructor(
    world: FakeWorld,
    readonly channel: FakeChannel,
    compress: boolean,
    turns: Turns,
  ) {
    this.link = new OpenLink({
      way: 0,
      channel,
      remote: {
        serverId: 'other',
        clusterId: 'c',
        replicaId: 'other@1',
        instanceId: '00',
        features: new Set(),
        listenAddress: '',
        publicKey: channel.remotePublicKey,
        remoteAddress: 'memory',
      },
      environment: world.environment(),
      turns,
      compression: compress ? new FrameCompression(world.compressor) : undefined,
      onDown: (_link, reason) => this.downs.push(reason),
    })
    this.link.setHandler({
      message: (message) => {
        this.received.push(message)
        return this.onMessage(message)
      },
      bulkDrained: () => {
        this.drains += 1
      },
    })
    channel.setHandler(this.link.channelHandler)
  }
}

function ends(world = new FakeWorld(), compress = false) {
  const [nearChannel, farChannel] = channelPair(world, fakeKeyPair(1), fakeKeyPair(2))
  const { clock, scheduler } = world.environment()
  const near = new End(world, nearChannel, compress, new Turns(clock, scheduler))
  const far = new End(world, farChannel, compress, new Turns(clock, scheduler))
  return { world, near, far }
}

const numbered = (number: number, padding = 0) => encodeMessage([8, number, 'x'.repeat(padding)])
const numberOf = (message: InboundMessage) => message.decode()[1] as number
const numbers = (end: End) => end.received.map(numberOf)

t.test('a lone message leaves at once, a burst leaves as one frame', async (t) => {
  const { world, near, far } = ends()
  near.link.sendControl(numbered(1))
  await Promise.resolve()
  t.equal(near.channel.sent.length, 1, 'before any timer or turn of the loop')
  for (let number = 2; number < 500; number++) near.link.sendControl(numbered(number))
  await Promise.resolve()
  t.equal(near.channel.sent.length, 2)
  await world.pass(10)
  t.same(
    numbers(far),
    Array.from({ length: 499 }, (_, index) => index + 1),
  )
  t.same(far.received[0]!.bytes, numbered(1), 'the bytes are those that were sent')
  t.match(near.link.counters, { framesOut: 2, messagesOut: 499 })
  t.match(far.link.counters, { framesIn: 2, messagesIn: 499, bytesIn: near.link.counters.bytesOut })
})

t.test('control overtakes bulk, also while bulk is compressed, and each keeps its order', async (t) => {
  const world = new FakeWorld()
  world.compressMs = 50
  const { near, far } = ends(world, true)
  for (let number = 0; number < 60; number++) t.ok(near.link.sendBulk(numbered(number, 10_000)))
  await Promise.resolve()
  near.link.sendControl(numbered(1000))
  await world.pass(10)
  t.same(numbers(far), [1000], 'control does not wait for the thread pool')
  await world.pass(5000)
  t.same(
    numbers(far).slice(1),
    Array.from({ length: 60 }, (_, index) => index),
  )
  t.ok(near.link.counters.bytesOut < 60_000, 'repetitive text shrinks')
  t.equal(near.channel.sent.filter((frame) => frame[0] === 1).length, near.link.counters.framesOut - 1)
})

t.test('a dense message keeps its place among the bulk, and is not compressed', async (t) => {
  const { near, far, world } = ends(new FakeWorld(), true)
  near.link.sendBulk(numbered(1, 50_000))
  near.link.sendDense(numbered(2, 50_000))
  near.link.sendBulk(numbered(3, 50_000))
  await world.pass(100)
  t.same(numbers(far), [1, 2, 3])
  t.same(
    near.channel.sent.map(([flags]) => flags),
    [1, 0, 1],
  )
})

t.test('without the feature, or for small or incompressible frames, nothing is compressed', async (t) => {
  const plain = ends()
  plain.near.link.sendBulk(numbered(1, 50_000))
  await plain.world.pass(10)
  t.ok(plain.near.link.counters.bytesOut > 50_000)
  const willing = ends(new FakeWorld(), true)
  willing.near.link.sendBulk(numbered(1, 3000))
  const noise = willing.world.environment().random.bytes(20_000)
  willing.near.link.sendBulk(encodeMessage([8, 2, noise]))
  await willing.world.pass(10)
  willing.near.link.sendBulk(encodeMessage([8, 3, noise]))
  await willing.world.pass(10)
  t.same(numbers(willing.far), [1, 2, 3])
  t.equal(willing.near.channel.sent.at(-1)![0], 0)
})

t.test('a full bulk queue says so, and says when it has space', async (t) => {
  const { world, near, far } = ends()
  near.channel.stalled = true
  let accepted = 0
  while (near.link.sendBulk(numbered(accepted, 50_000))) {
    accepted += 1
    await Promise.resolve()
    t.ok(near.link.bulkBufferedBytes <= MAX_BULK_QUEUE_BYTES)
  }
  t.ok(accepted > 20)
  t.ok(near.channel.bufferedBytes < 400_000, 'and little of it is in the channel, where control would wait')
  near.link.sendControl(numbered(-1))
  await Promise.resolve()
  await world.pass(100)
  t.equal(near.drains, 0)
  near.channel.unstall()
  await world.pass(100)
  t.equal(near.drains, 1)
  t.equal(near.link.bulkBufferedBytes, 0)
  const order = numbers(far)
  t.ok(order.indexOf(-1) <= 7, `control came ${order.indexOf(-1)} bulk messages late`)
  t.same(
    order.filter((number) => number >= 0),
    Array.from({ length: accepted }, (_, index) => index),
  )
})

const ofRaft = (number: number) => encodeMessage([MessageType.raft, number])

/** Each message then takes a turn of its own, and the game takes 10 ms between two turns. */
function lag(world: FakeWorld, end: End, onMessage: (message: InboundMessage) => void = () => undefined) {
  const { clock, scheduler } = world.environment()
  const turns = new Turns(clock, { ...scheduler, soon: (work) => void scheduler.after(10, work) })
  Object.assign((end.link as unknown as { inbound: object }).inbound, { turns })
  end.onMessage = (message) => {
    world.nowMs += SLICE_BUDGET_MS
    onMessage(message)
    return true
  }
}

t.test('steady Raft traffic does not starve the other messages', async (t) => {
  const { world, near, far } = ends()
  lag(world, far, ({ type }) => type === MessageType.raft && near.link.sendControl(ofRaft(-1)))
  for (let number = 0; number < 4; number++) near.link.sendControl(ofRaft(-1))
  for (let number = 0; number < 20; number++) near.link.sendBulk(numbered(number, 40_000))
  await world.pass(3_000)
  t.equal(numbers(far).filter((number) => number >= 0).length, 20)
})

t.test('the frames of large Raft messages do not pile up once they have overtaken', async (t) => {
  const { world, near, far } = ends()
  const large = encodeMessage([MessageType.raft, -1, 'x'.repeat(10_000)])
  lag(world, far, ({ type }) => type === MessageType.raft && near.link.sendControl(large))
  near.link.sendBulk(numbered(1, 40_000))
  for (let number = 0; number < 16; number++) near.link.sendControl(large)
  await world.pass(10_000)
  t.ok(far.received.length > 400)
  t.equal(far.link.counters.pauses, 0)
})

t.test('a server that lags with merging still sends its own bulk', async (t) => {
  const { world, near, far } = ends()
  lag(world, far)
  for (let number = 0; number < 1_000; number++) near.link.sendBulk(numbered(number, 1_000))
  let accepted = 0
  for (let round = 0; round < 100; round++) {
    while (accepted < 60 && far.link.sendBulk(numbered(accepted, 50_000))) accepted += 1
    await world.pass(50)
  }
  t.ok(far.received.length < 500, 'it still lags')
  t.equal(near.received.length, 60)
})

t.test('Raft messages reach a peer at once, however far it lags with merging', async (t) => {
  const TOTAL = 600
  const { world, near, far } = ends()
  const merged = () => far.received.filter(({ type }) => type === MessageType.delta).map(numberOf)
  lag(world, far)
  const mergedAtSending: number[] = []
  let accepted = 0
  for (let round = 0; round < 200 && merged().length < TOTAL; round++) {
    while (accepted < TOTAL && near.link.sendBulk(numbered(accepted, 10_000))) accepted += 1
    await world.pass(100)
    near.link.sendControl(ofRaft(mergedAtSending.length))
    mergedAtSending.push(merged().length)
  }
  await world.pass(100)
  t.same(
    merged(),
    Array.from({ length: TOTAL }, (_, index) => index),
  )
  const waits = far.received.flatMap(({ type }, place) => (type === MessageType.raft ? [place] : []))
  t.same(
    waits.map((place) => numberOf(far.received[place]!)),
    mergedAtSending.map((_, index) => index),
    'each arrives once, in order',
  )
  const longest = Math.max(...waits.map((place, index) => place - index - mergedAtSending[index]!))
  t.ok(longest <= 14, `one waited for ${longest} deltas, where a frame has seven`)
  t.equal(far.link.counters.pauses, 0)
})

t.test('other messages of a frame keep their place, and nothing overtakes a damaged frame', async (t) => {
  const { world, near, far } = ends()
  far.channel.pause()
  near.channel.send(encodeFrame([numbered(1, SEARCH_ABOVE_BYTES)]))
  near.channel.send(encodeFrame([numbered(2), ofRaft(3), numbered(4)]))
  near.channel.send(Uint8Array.of(0, 9, 1))
  near.channel.send(encodeFrame([ofRaft(5)]))
  await world.pass(10)
  far.channel.resume()
  await world.pass(10)
  t.same(numbers(far), [3, 1, 2, 4])
  t.match(far.downs, [{ reason: /protocol broken/ }])
})

t.test('the positions that a save waits for overtake a backlog, with their parts in order', async (t) => {
  const { world, near, far } = ends()
  const part = (number: number) => encodeMessage([MessageType.positions, number])
  far.channel.pause()
  near.channel.send(encodeFrame([numbered(1, SEARCH_ABOVE_BYTES)]))
  near.channel.send(encodeFrame([numbered(2), part(3)]))
  near.channel.send(encodeFrame([part(4)]))
  await world.pass(10)
  far.channel.resume()
  await world.pass(10)
  t.same(numbers(far), [3, 4, 1, 2])
})

t.test('signs of life overtake a backlog, so that an overloaded server takes nobody for dead', async (t) => {
  const { world, near, far } = ends()
  far.channel.pause()
  near.channel.send(encodeFrame([numbered(1, SEARCH_ABOVE_BYTES)]))
  near.channel.send(encodeFrame([encodeMessage([MessageType.heartbeat, 2])]))
  near.channel.send(encodeFrame([encodeMessage([MessageType.verdicts, 3])]))
  await world.pass(10)
  far.channel.resume()
  await world.pass(10)
  t.same(numbers(far), [2, 3, 1])
})

t.test('they also overtake a small backlog that takes long, in the middle of a frame', async (t) => {
  const { world, near, far } = ends()
  const heartbeat = (number: number) => encodeMessage([MessageType.heartbeat, number])
  const deltas = Array.from({ length: 200 }, (_, number) => numbered(number))
  lag(world, far)
  near.channel.send(encodeFrame([...deltas, heartbeat(1_000)]))
  for (const number of [1_001, 1_002]) {
    near.channel.send(encodeFrame([heartbeat(number)]))
    await world.pass(3 * SEARCH_AFTER_MS)
    t.equal(
      numbers(far)
        .filter((each) => each >= 1_000)
        .at(-1),
      number,
    )
  }
  t.ok(far.received.length < deltas.length, 'it still lags')
  await world.pass(10_000)
  const inOrder = Array.from(deltas.keys())
  t.same(
    numbers(far).filter((number) => number < 1_000),
    inOrder,
  )
  t.same(
    numbers(far).filter((number) => number >= 1_000),
    [1_000, 1_001, 1_002],
  )
})

t.test('a large Raft message does not hold back the heartbeat after it', async (t) => {
  const { world, near, far } = ends()
  lag(world, far)
  near.channel.send(encodeFrame(Array.from({ length: 500 }, (_, number) => numbered(number))))
  near.channel.send(encodeFrame([encodeMessage([MessageType.raft, 1_000, 'x'.repeat(SEARCH_ABOVE_BYTES)])]))
  await world.pass(SEARCH_AFTER_MS)
  near.channel.send(encodeFrame([encodeMessage([MessageType.heartbeat, 1_001])]))
  await world.pass(3 * SEARCH_AFTER_MS)
  t.same(
    numbers(far).filter((number) => number >= 1_000),
    [1_000, 1_001],
  )
})

t.test('nothing overtakes a damaged message of the open frame', async (t) => {
  const { world, near, far } = ends()
  const deltas = Array.from({ length: 50 }, (_, number) => numbered(number))
  lag(world, far)
  near.channel.send(encodeFrame([...deltas, Uint8Array.of(1)]))
  near.channel.send(encodeFrame([ofRaft(1_000)]))
  await world.pass(10_000)
  t.same(numbers(far), Array.from(deltas.keys()))
  t.match(far.downs, [{ reason: /protocol broken/ }])
})

t.test('bulk waits for the pongs of a peer, except at a stop', async (t) => {
  const { world, near, far } = ends()
  far.channel.stalled = true
  for (let number = 0; number < 30; number++) {
    t.ok(near.link.sendBulk(numbered(number, 60_000)))
    await world.pass(5)
  }
  t.equal(far.received.length, Math.ceil(MAX_UNHANDLED_BYTES / 60_000))
  near.link.stopPacing()
  await world.pass(100)
  t.equal(far.received.length, 30)
})

t.test('a peer that takes no control messages loses the link, with a clear reason', async (t) => {
  const { world, near } = ends()
  near.channel.stalled = true
  const message = encodeMessage([8, new Uint8Array(100_000)])
  for (
    let sent = 0;
    sent < MAX_CONTROL_QUEUE_BYTES + 2_000_000 && !near.link.closed;
    sent += message.length
  ) {
    near.link.sendControl(message)
    t.equal(near.downs.length, 0, 'not from within the send')
    await Promise.resolve()
    await Promise.resolve()
  }
  t.match(near.downs, [{ by: 'local', reason: /control queue full/ }])
  near.link.sendControl(message)
  t.notOk(near.link.sendBulk(message))
  await world.pass(10)
  t.equal(near.downs.length, 1)
})

t.test('a large message leaves in parts, between which control passes, and arrives whole', async (t) => {
  const { world, near, far } = ends(new FakeWorld(), true)
  const large = encodeMessage(
    [8, 1, world.environment().random.bytes(MAX_PARTED_BYTES - 100)],
    MAX_PARTED_BYTES,
  )
  near.channel.stalled = true
  for (let number = 10; number < 14; number++) t.ok(near.link.sendBulk(numbered(number, 100_000)))
  t.ok(near.link.sendBulk(large))
  t.notOk(near.link.sendBulk(numbered(2)), 'the queue is more than full')
  await Promise.resolve()
  near.channel.unstall()
  let sent = 100
  near.link.sendControl(numbered(sent))
  while (far.received.length < 30 && numbers(far).at(-1) !== 1) {
    near.link.sendControl(numbered(++sent))
    await world.pass(1)
  }
  await world.pass(100)
  const whole = far.received.findIndex((message) => numberOf(message) === 1)
  t.equal(Buffer.compare(far.received[whole]!.bytes, large), 0)
  t.ok(whole > 4, 'heartbeats came before its end')
  t.ok(Math.max(...near.channel.sent.map((frame) => frame.length)) < 110_000, 'and no frame is large')
  t.ok(near.drains > 0)
  t.equal(near.link.bulkBufferedBytes, 0)
  // A message of the link itself is never large.
  far.link.sendBulk(encodeMessage([2, 'x'.repeat(MAX_MESSAGE_BYTES)], MAX_PARTED_BYTES))
  await world.pass(100)
  t.match(near.downs, [{ by: 'local', reason: /a message of the link in parts/ }])
})

t.test("messages too large or empty are the caller's mistake", async (t) => {
  const { near } = ends()
  t.throws(() => near.link.sendBulk(new Uint8Array(MAX_PARTED_BYTES + 1)), InvalidArgumentError)
  t.throws(() => near.link.sendControl(new Uint8Array(MAX_MESSAGE_BYTES + 1)), InvalidArgumentError)
  t.throws(() => near.link.sendControl(new Uint8Array(0)), InvalidArgumentError)
  t.notOk(near.link.closed)
})

t.test('work is done in slices and the reader is paused while it is behind', async (t) => {
  const { world, near, far } = ends()
  // Every look at the clock costs, and each message is looked at twice.
  world.msPerLook = 0.1
  let largestTurn = 0
  let turnOf = -1
  let inTurn = 0
  let turn = 0
  const { scheduler } = world.environment()
  const countTurns = () => {
    turn += 1
    if (far.received.length < 300) scheduler.soon(countTurns)
  }
  scheduler.soon(countTurns)
  far.onMessage = () => {
    inTurn = turnOf === turn ? inTurn + 1 : 1
    turnOf = turn
    largestTurn = Math.max(largestTurn, inTurn)
    return true
  }
  for (let round = 0; round < 30; round++) {
    // The sender is one of a former release, which does not wait for pongs.
    for (let number = 0; number < 10; number++)
      near.channel.send(encodeFrame([numbered(round * 10 + number, 20_000)]))
    await Promise.resolve()
    near.channel.unstall()
  }
  for (let waited = 0; far.received.length < 300 && waited < 3000; waited++) {
    t.ok(
      (far.link as unknown as { inbound: { frameBytes: number } }).inbound.frameBytes <
        MAX_INBOUND_BYTES + 700_000,
    )
    await world.pass(1)
  }
  t.same(
    numbers(far),
    Array.from({ length: 300 }, (_, index) => index),
  )
  t.ok(
    largestTurn > 1 && largestTurn <= (SLICE_BUDGET_MS / world.msPerLook) * 2,
    `${largestTurn} messages in a turn`,
  )
  t.ok(far.link.counters.pauses > 0)
  t.notOk(far.channel.paused, 'and it reads again in the end')
})

t.test(
  'usual frames do not wait for the thread pool, and larger or damaged ones are left to it',
  async (t) => {
    const world = new FakeWorld()
    const { decompressSmall } = createRealCompressor()
    Object.assign(world.compressor, { decompressSmall })
    world.compressMs = 1_000
    const { near, far } = ends(world)
    const packed = (number: number, padding: number) =>
      deflateRawSync(encodeFrame([numbered(number, padding)]).subarray(1))
    for (let number = 0; number < 20; number++) near.channel.send(compressedFrame(packed(number, 60_000)))
    near.channel.send(compressedFrame(packed(20, 200_000)))
    near.channel.send(compressedFrame(packed(21, 10)))
    await world.pass(10)
    t.equal(far.received.length, 20)
    await world.pass(1_100)
    t.same(numbers(far).slice(19), [19, 20, 21])
    t.equal(decompressSmall!(packed(0, 10).subarray(0, 4)), undefined)
    t.equal(decompressSmall!(Buffer.concat([packed(0, 10), Buffer.of(0)])), undefined)
  },
)

t.test('links get a fifth of the time for which a long turn of the game kept them waiting', async (t) => {
  const workedAfter = async (gameMs: number) => {
    const world = new FakeWorld()
    const { clock, scheduler } = world.environment()
    let workedMs = 0
    const workUntil = (untilMs: number) => {
      workedMs = untilMs - world.nowMs
      return false
    }
    scheduler.soon(() => {
      world.nowMs += gameMs
    })
    new Turns(clock, scheduler).request({ workUntil })
    await world.pass(1_000)
    return workedMs
  }
  t.same([await workedAfter(10), await workedAfter(500)], [SLICE_BUDGET_MS, 100])
})

t.test('who sends faster than allowed waits, and is not cut off', async (t) => {
  const { world, near, far } = ends()
  const frame = encodeFrame(Array.from({ length: 8000 }, (_, number) => numbered(number)))
  const frames = Math.ceil((MAX_MESSAGES_PER_SECOND * 1.3) / 8000)
  for (let count = 0; count < frames; count++) near.channel.send(frame)
  await world.pass(50)
  const soon = far.received.length
  t.ok(soon >= MAX_MESSAGES_PER_SECOND && soon < MAX_MESSAGES_PER_SECOND * 1.1, `${soon} at once`)
  await world.pass(100)
  t.ok(far.received.length < soon + MAX_MESSAGES_PER_SECOND * 0.12, 'then as fast as allowed')
  await world.pass(250)
  t.equal(far.received.length, frames * 8000)
  t.notOk(far.link.closed)
})

t.test(
  'whatever breaks the protocol closes the link; before it all, after it nothing is delivered',
  async (t) => {
    const damaged = (
      await new FakeWorld().compressor.compress(encodeFrame([numbered(9)]).subarray(1))
    ).slice()
    damaged.fill(0xff, 2, 6)
    const bomb = compressedFrame(await new FakeWorld().compressor.compress(new Uint8Array(600_000)))
    const cases: [string, Uint8Array][] = [
      ['unknown flags', Uint8Array.of(0x82, 1, 0)],
      ['empty frame', new Uint8Array(0)],
      ['frame over the cap', new Uint8Array(MAX_FRAME_BYTES + 2)],
      ['random bytes', Uint8Array.of(0, 77, 13, 200, 5, 4)],
      ['no message type', encodeFrame([encodeMessage(['text'])])],
      ['a tag', encodeFrame([Uint8Array.of(0x82, 8, 0xc2, 0x41, 1)])],
      ['damaged compression', compressedFrame(damaged)],
      ['a compression bomb', bomb],
      ['malformed ping', encodeFrame([encodeMessage([0, 'x'])])],
      ['the hello again', encodeMessage([0, new Uint8Array(10), new Uint8Array(32)])],
    ]
    for (const [name, frame] of cases) {
      const { world, near, far } = ends()
      far.onMessage = (message) => {
        message.decode()
        return true
      }
      near.channel.send(encodeFrame([numbered(1), numbered(2)]))
      near.channel.send(frame)
      near.channel.send(encodeFrame([numbered(3)]))
      await world.pass(50)
      const delivered = far.received.filter((message) => message.bytes.length !== 5).map(numberOf)
      t.same(
        delivered.filter((value) => typeof value === 'number'),
        [1, 2],
        `${name}: what came before`,
      )
      t.equal(far.downs.length, 1, `${name}: closed`)
      t.ok(far.downs[0]!.error instanceof FrameError && far.downs[0]!.by === 'local', name)
      t.match(near.downs, [{ by: 'remote', reason: /protocol broken/ }], `${name}: the other side knows why`)
    }
  },
)

t.test('unknown types are counted and ignored', async (t) => {
  const { world, near, far } = ends()
  far.onMessage = (message) => message.type === 8
  near.link.sendControl(encodeMessage([200, 'from a newer version']))
  near.link.sendControl(encodeMessage([7]))
  near.link.sendControl(numbered(1))
  await world.pass(10)
  t.equal(far.link.counters.unknownMessagesIn, 2)
  t.same(
    far.received.map((message) => message.type),
    [200, 8],
  )
  t.notOk(far.link.closed)
})

t.test('a defect in the owner closes the link and is not hidden', async (t) => {
  const { world, near, far } = ends()
  far.onMessage = () => {
    throw new TypeError('defect')
  }
  near.link.sendControl(numbered(1))
  near.link.sendControl(numbered(2))
  await t.rejects(world.pass(10), TypeError)
  await world.pass(10)
  t.match(far.downs, [{ by: 'local', reason: 'internal error' }])
  t.equal(far.received.length, 1)
})

t.test('close sends what is queued, then says why; down is reported once', async (t) => {
  const world = new FakeWorld()
  world.compressMs = 50
  const { near, far } = ends(world, true)
  for (let number = 0; number < 20; number++) near.link.sendBulk(numbered(number, 20_000))
  near.link.sendControl(numbered(99))
  await Promise.resolve()
  near.link.sendControl(numbered(100))
  near.link.close('going home')
  near.link.close('twice')
  await world.pass(500)
  t.same(numbers(far), [99, 100, ...Array.from({ length: 20 }, (_, index) => index)])
  t.same(near.downs, [{ reason: 'going home', by: 'local' }])
  t.same(far.downs, [{ reason: 'going home', by: 'remote' }])
  t.ok(near.channel.isClosed && far.channel.isClosed)
  const broken = ends()
  broken.near.channel.break()
  await broken.world.pass(1)
  t.match(broken.near.downs, [{ by: 'transport', reason: 'connection lost' }])
  t.match(broken.far.downs, [{ by: 'transport' }])
})

t.test('signs of life', async (t) => {
  const { world, near } = ends()
  const alive = near.link.probe(1000)
  await world.pass(10)
  t.equal(await alive, true)
  await world.pass(SILENT_LINK_FLOOR_MS * 3)
  t.notOk(near.link.closed, 'quiet links are asked, and answer')
  near.channel.peer.dead = true
  const lost = near.link.probe(1000)
  await world.pass(1001)
  t.equal(await lost, false)
  await world.pass(SILENT_LINK_FLOOR_MS - SILENCE_TICK_MS - 2000)
  t.notOk(near.link.closed)
  await world.pass(SILENCE_TICK_MS * 2)
  t.match(near.downs, [{ by: 'local', reason: /nothing received/ }])
  t.equal(await near.link.probe(1000), false)
})

t.test('a process that stood still does not blame its peers', async (t) => {
  const { world, near } = ends()
  world.nowMs += 10 * 60_000
  await world.pass(SILENCE_TICK_MS * 2 + 100)
  t.notOk(near.link.closed)
})
