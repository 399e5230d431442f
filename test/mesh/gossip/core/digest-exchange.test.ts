import t from 'tap'
import { MessageType } from '../../../../src/base/codec/message-type.js'
import { decodeTuple } from '../../../../src/base/codec/safe-cbor.js'
import type { WireTuple } from '../../../../src/base/codec/wire-value.js'
import { FrameError } from '../../../../src/base/model/errors.js'
import { BucketStep, bucketsToTuple } from '../../../../src/mesh/gossip/core/digest-buckets.js'
import { DigestExchange } from '../../../../src/mesh/gossip/core/digest-exchange.js'
import { type DigestMessage, digestFromTuple } from '../../../../src/mesh/gossip/core/messages.js'
import { Peer } from '../../../../src/mesh/gossip/core/peer.js'
import { Partition } from '../../../../src/state/partition/partition.js'

const PLAIN = { afterGap: false, wantsReply: false }

/** One end of a link, which knows one write of each of so many replicas. */
function end(replicas: number, takesBuckets = true) {
  const partition = new Partition('')
  const advance = (number: number, known: number, horizon = known) =>
    Object.assign(partition.states.of(`s${number}@1`), { known, horizon })
  for (let number = 0; number < replicas; number++) advance(number, 1)
  const outbox: Uint8Array[] = []
  const link = { sendControl: (bytes: Uint8Array) => void outbox.push(bytes), sendBulk: () => false }
  const digests = new DigestExchange({
    stage: () => 'loaded',
    partitions: new Map([['', partition]]),
    hasTiers: () => true,
    withholds: () => false,
    received: () => 0,
  })
  const rows = () =>
    partition.replicas().map(({ horizon, known, replica }) => `${replica} ${known} ${horizon}`)
  const peer = new Peer('other', link, false, takesBuckets)
  return { advance, digests, outbox, peer, rows, heard: [] as DigestMessage[], rowsReceived: 0 }
}
type End = ReturnType<typeof end>

function deliver(from: End, to: End): void {
  for (const tuple of from.outbox.splice(0).map(decodeTuple)) {
    if (tuple[0] === MessageType.buckets) {
      to.digests.onBuckets(to.peer, tuple)
      continue
    }
    const part = digestFromTuple(tuple)
    to.rowsReceived += part.partitions.flatMap(({ rows }) => rows).length
    const whole = to.digests.collect(to.peer, part)
    if (whole) to.heard.push(whole)
  }
}

function settle(one: End, other: End): void {
  while (one.outbox.length + other.outbox.length > 0) {
    deliver(one, other)
    deliver(other, one)
  }
}

const rowsOf = ({ partitions }: DigestMessage) =>
  partitions[0]!.rows.map(({ sequence, replica, horizon }) => `${replica} ${sequence} ${horizon}`).sort()

t.test('the receiver gets the whole digest, although only the buckets that differ travel', async (t) => {
  const cases: [string, (sender: End, receiver: End) => unknown, number][] = [
    ['equal vectors', () => undefined, 0],
    ['a later write', (sender) => sender.advance(7, 2), 20],
    ['another horizon', (sender) => sender.advance(7, 1, 5), 20],
    ['a number that differs only above 32 bits', (sender) => sender.advance(7, 2 ** 32 + 1), 20],
    ['a replica of the sender only', (sender) => sender.advance(5_000, 1), 20],
    ['a replica of the receiver only', (_, receiver) => receiver.advance(5_000, 1), 20],
  ]
  for (const [name, change, mostRows] of cases) {
    const [sender, receiver] = [end(1_500), end(1_500)]
    change(sender, receiver)
    sender.digests.send(sender.peer, PLAIN)
    settle(sender, receiver)
    t.same(receiver.heard.map(rowsOf), [sender.rows().sort()], name)
    t.ok(receiver.rowsReceived <= mostRows, `${name}: ${receiver.rowsReceived} rows`)
  }
})

t.test('a new server and one without the feature get every row', async (t) => {
  for (const [sender, receiver] of [
    [end(1_500), end(0)],
    [end(1_500, false), end(1_500)],
  ] as const) {
    sender.digests.send(sender.peer, PLAIN)
    settle(sender, receiver)
    t.equal(receiver.rowsReceived, 1_500)
    t.same(receiver.heard.map(rowsOf), [sender.rows().sort()])
  }
})

t.test('both vectors may move during the exchange, and digests that wait together become one', async (t) => {
  const [sender, receiver] = [end(100), end(100)]
  sender.digests.send(sender.peer, { afterGap: true, wantsReply: false })
  deliver(sender, receiver)
  receiver.advance(3, 9)
  sender.advance(4, 8)
  sender.digests.send(sender.peer, { afterGap: false, wantsReply: true })
  settle(sender, receiver)
  t.same(receiver.heard.map(rowsOf), [sender.rows().sort()])
  t.match(receiver.heard[0], { afterGap: true, wantsReply: true })
})

t.test('steps that are out of order or malformed break the protocol', async (t) => {
  const { digests, peer } = end(100)
  const step = (number: number, length: number): WireTuple =>
    bucketsToTuple(number, [{ partition: '', bytes: new Uint8Array(length) }])
  t.throws(() => digests.onBuckets(peer, step(BucketStep.hashes, 8)), FrameError)
  t.throws(() => digests.onBuckets(peer, step(BucketStep.equal, 1)), FrameError)
  t.throws(() => digests.onBuckets(peer, step(3, 1)), FrameError)
  for (const length of [0, 7]) {
    digests.send(peer, PLAIN)
    t.throws(() => digests.onBuckets(peer, step(BucketStep.hashes, length)), FrameError)
  }
})
