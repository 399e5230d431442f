import t from 'tap'
import { PartCollector } from '../../../src/base/codec/parts.js'
import { decodeTuple, messageTypeOf } from '../../../src/base/codec/safe-cbor.js'
import { MAX_MESSAGE_BYTES } from '../../../src/base/codec/wire-value.js'
import { FrameError } from '../../../src/base/model/errors.js'
import { type HandledEvents, SubscriberLog } from '../../../src/durable/subscribers/subscriber-log.js'

const replica = (number: number) => `server-${number}@${number.toString(16).padStart(32, '0')}`

/** As the journal gives them back. */
function replayed(records: Iterable<Uint8Array>): SubscriberLog {
  const log = new SubscriberLog()
  const parts = new PartCollector()
  for (const record of records) {
    if (log.replay(messageTypeOf(record), decodeTuple(record))) continue
    const whole = parts.add(decodeTuple(record))
    if (whole) log.replay(messageTypeOf(whole), decodeTuple(whole))
  }
  return log
}

t.test('the journal gives back what it got, however many servers there are', async (t) => {
  const log = new SubscriberLog()
  const common = {
    usedMs: 5,
    wallMs: 1_700_000_000_000,
    isComplete: true,
    isListening: false,
    unnumbered: [['nether', 'an id']] as const,
    absent: [['mine', 1_600_000_000_000, 3]] as const,
  }
  const handled = Array.from({ length: 5_000 }, (_, number): HandledEvents => ['', replica(number), number])
  const records = [
    { ...common, name: 'shop', filter: {}, handled: [] },
    {
      ...common,
      name: 'Bücher',
      filter: { types: ['custom:sale' as const], entityType: 'a', entityId: 'b', world: 'nether' },
      isComplete: false,
      handled,
    },
  ]
  const written = records.flatMap((record) => log.put(record))
  t.ok(written.every(({ length }) => length <= MAX_MESSAGE_BYTES))
  t.same(replayed(written).all(), records)
  t.same(replayed([...written, ...log.delete('shop')]).all(), records.slice(1))
  t.same(replayed(log.records()).all(), records.slice(1), 'as a snapshot has it')
})

t.test('a damaged record is refused', async (t) => {
  const log = new SubscriberLog()
  t.notOk(log.replay(8, [8]))
  t.throws(() => log.replay(78, [78, 7]), FrameError)
  t.throws(() => log.replay(78, [78, 'shop', 1, 2, 3, 4, 5]), FrameError)
})

t.test('a record of 0.8.0 counts as listening', async (t) => {
  const log = new SubscriberLog()
  log.replay(78, [78, 'shop', [[], '', '', ''], 5, 6, 1, []])
  t.match(log.all(), [{ name: 'shop', usedMs: 5, isListening: true, unnumbered: [], absent: [] }])
})
