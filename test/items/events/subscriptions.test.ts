import t from 'tap'
import type { JournalPosition } from '../../../src/base/model/brand.js'
import { ConflictError, InvalidArgumentError, OverloadedError } from '../../../src/base/model/errors.js'
import type { SyncEvent, SyncEventType } from '../../../src/base/model/event.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import {
  asksForStorageEvents,
  type EventFilter,
  type SyncSubscriber,
} from '../../../src/base/model/subscriber.js'
import { Partitions } from '../../../src/durable/commit/partitions.js'
import { RunningTime } from '../../../src/durable/commit/running-time.js'
import { SubscriberLog } from '../../../src/durable/subscribers/subscriber-log.js'
import { MAX_EVENTS_WAITING } from '../../../src/items/events/delivery.js'
import { MAX_SUBSCRIBER_NAMES, NamedSubscribers } from '../../../src/items/events/named-subscribers.js'
import { Subscriptions } from '../../../src/items/events/subscriptions.js'

const scheduler = { soon: (task: () => void) => void setImmediate(task), after: () => ({ cancel() {} }) }

function eventOf(entityId: string, more: Partial<SyncEvent> = {}): SyncEvent {
  return {
    eventId: entityId,
    type: 'custom:test',
    entityType: 'thing',
    entityId,
    origin: 'a',
    timestampMs: 1,
    vectorClock: {},
    payload: new Uint8Array(),
    world: undefined,
    ...more,
  }
}

function create(log = new SubscriberLog()) {
  const errors: unknown[] = []
  const asked: boolean[] = []
  const logger = { ...silentLogger, error: (fields: object) => errors.push(fields) }
  const missed = () => eventOf('missed', { type: 'STORAGE_SYNC_FULL' })
  const partitions = new Partitions(() => undefined)
  partitions.shared.writeAs('a@1')
  const clock = { wallMs: () => 1_000_000, monotonicMs: () => 0 }
  const runningTime = new RunningTime(clock)
  const append = () => 1 as JournalPosition
  const named = new NamedSubscribers({
    absences: { resume: () => undefined, rows: () => [] },
    hasLoaded: () => true,
    mayHaveMissedFolds: false,
    logger,
    missed,
    environment: { clock, scheduler },
    durableState: { append, partitions, runningTime, subscribers: log },
    retentionMs: 60_000,
  })
  const onStorageReaders = (isWanted: boolean) => void asked.push(isWanted)
  const subscriptions = new Subscriptions({ scheduler, logger, missed, onStorageReaders, named })
  return { asked, errors, log, subscriptions }
}

/** Waits for as many events as are expected. */
function collector(count: number, more: Partial<SyncSubscriber> = {}) {
  const heard: string[] = []
  let resolve = () => {}
  const done = new Promise<void>((resolved) => {
    resolve = resolved
  })
  const subscriber: SyncSubscriber = {
    onEvent({ entityId }) {
      if (heard.push(entityId) === count) resolve()
    },
    ...more,
  }
  return { heard, done, subscriber }
}

t.test('a reader gets what passes every field of its filter', async (t) => {
  const { subscriptions } = create()
  const events = [
    eventOf('1'),
    eventOf('2', { world: 'nether' }),
    eventOf('3', { type: 'STORAGE_DEPOSIT', entityType: 'storage' }),
    eventOf('4', { type: 'ANCHOR_CREATED', entityType: 'anchor', world: 'nether' }),
  ]
  const filters: [EventFilter, string[]][] = [
    [{}, ['1', '2', '4']],
    [{ types: ['STORAGE_DEPOSIT', 'ANCHOR_CREATED'] }, ['3', '4']],
    [{ world: 'nether' }, ['2', '4']],
    [{ world: 'nether', entityType: 'anchor' }, ['4']],
    [{ entityId: '1' }, ['1']],
  ]
  const streams = filters.map(([filter]) => subscriptions.stream(filter))
  for (const event of events) subscriptions.push(event)
  subscriptions.end()
  for (const [position, stream] of streams.entries()) {
    const ids: string[] = []
    for await (const { entityId } of stream) ids.push(entityId)
    t.same(ids, filters[position]![1], JSON.stringify(filters[position]![0]))
  }
})

t.test('a malformed filter is refused, and so is a second subscription', async (t) => {
  const { subscriptions } = create()
  const wrong: object[] = [
    { types: [] },
    { types: 'ANCHOR_CREATED' },
    { types: ['ANCHOR_BUILT' as SyncEventType] },
    { types: Array(101).fill('ANCHOR_CREATED') },
    { entityType: '' },
    { entityId: 7 },
    { world: 'a\nb' },
  ]
  for (const filter of wrong) t.throws(() => subscriptions.stream(filter), InvalidArgumentError)
  const { subscriber } = collector(1)
  subscriptions.add(subscriber)
  t.throws(() => subscriptions.add(subscriber), ConflictError)
  subscriptions.remove(subscriber)
  subscriptions.remove(subscriber)
  subscriptions.add(subscriber)
  subscriptions.end()
})

t.test('a subscriber gets one event at a time, and never while the event is being pushed', async (t) => {
  const { subscriptions } = create()
  let running = 0
  const { done, heard, subscriber } = collector(250)
  const slow: SyncSubscriber = {
    async onEvent(event) {
      t.equal(++running, 1)
      await Promise.resolve()
      running -= 1
      await subscriber.onEvent(event)
    },
  }
  subscriptions.add(slow)
  for (let number = 0; number < 250; number++) subscriptions.push(eventOf(String(number)))
  t.same(heard, [])
  await done
  t.same(heard, [...Array(250).keys()].map(String))
})

t.test('subscribers that throw or reject harm nobody, and learn of it', async (t) => {
  const { errors, subscriptions } = create()
  const failures: unknown[] = []
  const onError = (error: unknown) => {
    failures.push(error)
    throw new Error('again')
  }
  const throws = () => {
    throw new Error('thrown')
  }
  subscriptions.add({ onEvent: throws, onError })
  subscriptions.add({ onEvent: () => Promise.reject(new Error('rejected')), onError })
  const { done, heard, subscriber } = collector(2)
  subscriptions.add(subscriber)
  subscriptions.push(eventOf('1'))
  subscriptions.push(eventOf('2'))
  await done
  t.same(heard, ['1', '2'])
  t.same(failures.map((error) => (error as Error).message).sort(), [
    'rejected',
    'rejected',
    'thrown',
    'thrown',
  ])
  t.equal(errors.length, 8)
})

t.test('who lets too many events wait learns that they are missing, before the next one', async (t) => {
  const { subscriptions } = create()
  const failures: unknown[] = []
  const { done, heard, subscriber } = collector(3, { onError: (error) => failures.push(error) })
  subscriptions.add(subscriber)
  for (let number = 0; number < MAX_EVENTS_WAITING + 2; number++) subscriptions.push(eventOf(String(number)))
  await done
  t.same(heard, ['missed', `${MAX_EVENTS_WAITING}`, `${MAX_EVENTS_WAITING + 1}`])
  t.ok(failures.length === 1 && failures[0] instanceof OverloadedError)
})

t.test('who no longer listens gets nothing that still waited', async (t) => {
  const { subscriptions } = create()
  const first = collector(1)
  const second = collector(2)
  subscriptions.add(first.subscriber)
  subscriptions.add(second.subscriber)
  subscriptions.push(eventOf('1'))
  subscriptions.remove(first.subscriber)
  subscriptions.push(eventOf('2'))
  await second.done
  t.same(first.heard, [])
})

t.test('storage events are computed while somebody reads them', async (t) => {
  const { asked, subscriptions } = create()
  const filter: EventFilter = { types: ['STORAGE_DEPOSIT', 'ANCHOR_CREATED'] }
  const first = subscriptions.stream(filter)
  const { done, heard, subscriber } = collector(1, filter)
  subscriptions.add(subscriber)
  subscriptions.stream({})
  await first.return?.()
  subscriptions.missed(asksForStorageEvents)
  await done
  t.same(heard, ['missed'])
  t.same(asked, [true, true, true])
  subscriptions.remove(subscriber)
  t.equal(asked.at(-1), false)
})

t.test('who has a name gets what came while it did not listen', async (t) => {
  const { subscriptions } = create()
  const first = collector(1, { name: 'shop' })
  subscriptions.add(first.subscriber)
  t.throws(() => subscriptions.add(first.subscriber), ConflictError)
  t.throws(() => subscriptions.add({ ...first.subscriber }), ConflictError, 'another one under the same name')
  t.throws(() => subscriptions.add({ ...first.subscriber, name: 'a\nb' }), InvalidArgumentError)
  subscriptions.push(eventOf('1'))
  await first.done
  await new Promise(setImmediate)
  subscriptions.remove(first.subscriber)
  subscriptions.push(eventOf('2'))
  const second = collector(2, { name: 'shop' })
  subscriptions.add(second.subscriber)
  subscriptions.push(eventOf('3'))
  await second.done
  t.same(second.heard, ['2', '3'])
})

t.test('names are bounded: the one that has been away longest goes', async (t) => {
  const { log, subscriptions } = create()
  const subscribers = Array.from({ length: MAX_SUBSCRIBER_NAMES }, (_, number) => ({
    name: `name ${number}`,
    onEvent: () => undefined,
  }))
  for (const subscriber of subscribers) subscriptions.add(subscriber)
  const another = { name: 'another', onEvent: () => undefined }
  t.throws(() => subscriptions.add(another), OverloadedError)
  t.equal(log.all().length, 0, 'positions are written later')
  subscriptions.remove(subscribers[7]!)
  subscriptions.add(another)
  t.throws(() => subscriptions.add(subscribers[7]!), OverloadedError)
})
