import t from 'tap'
import { FrameError, WorldNotHostedError } from '../../../src/base/model/errors.js'
import { compareClocks, type SyncEvent, type SyncEventType } from '../../../src/base/model/event.js'
import type { SyncSubscriber } from '../../../src/base/model/subscriber.js'
import { MAX_EVENTS_WAITING } from '../../../src/items/events/delivery.js'
import { readStorageEvent } from '../../../src/items/events/storage-event.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { TestMesh } from '../../../src/testing.js'

t.test('events of a world reach the servers that host it', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one', { worlds: ['overworld', 'nether'] })
  const two = await mesh.start('two', { worlds: ['nether'] })
  const three = await mesh.start('three', { worlds: ['overworld'] })
  const heard = new Map<string, string[]>()
  for (const node of [one, two, three]) {
    const ids: string[] = []
    heard.set(node.identity.serverId, ids)
    const onEvent = ({ entityId, world }: SyncEvent) => void ids.push(`${entityId} ${world}`)
    node.events.listen({ types: ['custom:storm'], onEvent })
  }
  await mesh.pass(2_000)
  const storm = { type: 'custom:storm', entityType: 'weather' } as const
  one.events.publish({ ...storm, entityId: 'everywhere' })
  one.events.publish({ ...storm, entityId: 'there', world: 'nether' })
  t.throws(() => two.events.publish({ ...storm, entityId: 'no', world: 'overworld' }), WorldNotHostedError)
  await mesh.pass(2_000)
  t.same(heard.get('one'), ['everywhere undefined', 'there nether'])
  t.same(heard.get('two')!.sort(), ['everywhere undefined', 'there nether'])
  t.same(heard.get('three'), ['everywhere undefined'])
})

t.test('clocks order an event and its answer, but not events of servers that were cut off', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one')
  const two = await mesh.start('two')
  const heard = new Map<string, SyncEvent>()
  const talk = { type: 'custom:talk', entityType: 'player' } as const
  one.events.listen({ types: ['custom:talk'], onEvent: (event) => void heard.set(event.entityId, event) })
  two.events.listen({
    types: ['custom:talk'],
    onEvent({ entityId }) {
      if (entityId === 'question') two.events.publish({ ...talk, entityId: 'answer' })
    },
  })
  await mesh.pass(2_000)
  one.events.publish({ ...talk, entityId: 'before' })
  one.events.publish({ ...talk, entityId: 'question' })
  await mesh.pass(2_000)
  const order = (first: string, second: string) =>
    compareClocks(heard.get(first)!.vectorClock, heard.get(second)!.vectorClock)
  t.equal(order('before', 'question'), 'before')
  t.equal(order('question', 'answer'), 'before')
  mesh.cut('one', 'two')
  await mesh.pass(1_000)
  one.events.publish({ ...talk, entityId: 'left' })
  two.events.publish({ ...talk, entityId: 'right' })
  mesh.heal()
  await mesh.pass(60_000)
  t.equal(order('left', 'right'), 'concurrent')
  t.equal(order('answer', 'left'), 'before')
})

t.test('every server reports deposits and withdrawals on all servers, to those who ask', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one')
  const two = await mesh.start('two', { worlds: ['nether'] })
  const heard = new Map<string, string[]>()
  const types: SyncEventType[] = ['STORAGE_DEPOSIT', 'STORAGE_WITHDRAW']
  for (const node of [one, two]) {
    const lines: string[] = []
    heard.set(node.identity.serverId, lines)
    node.events.listen({
      types,
      onEvent(event) {
        const { amount, item } = readStorageEvent(event)
        lines.push(
          `${event.origin} ${event.type.slice(8)} ${event.entityId} ${amount} ${item} ${event.world}`,
        )
      },
    })
  }
  await mesh.pass(2_000)
  one.storage('vault').deposit('diamond', 5)
  one.storage('vault').deposit('diamond', 2)
  one.storage('vault').tryWithdraw('diamond', 1)
  two.storage('cave', { world: 'nether' }).deposit('dirt', 3)
  await mesh.pass(2_000)
  const shared = [
    'one DEPOSIT vault 7 minecraft:diamond undefined',
    'one WITHDRAW vault 1 minecraft:diamond undefined',
  ]
  t.same(heard.get('one'), shared)
  t.same(heard.get('two')!.sort(), [...shared, 'two DEPOSIT cave 3 minecraft:dirt nether'])
  const [, event] = [one, two].map((node) => node.events.subscribe({ types }))
  one.storage('vault').deposit('diamond', 1)
  const { value } = await mesh.passUntil(event!.next())
  t.match(value, { type: 'STORAGE_DEPOSIT', entityType: 'storage', origin: 'one' })
  t.throws(() => readStorageEvent({ payload: Uint8Array.of(1) }), FrameError)
})

t.test('what is in a world that comes to this server is no deposit; what follows is', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one', { worlds: ['nether'] })
  const two = await mesh.start('two')
  const cave = one.storage('cave', { world: 'nether' })
  cave.deposit('dirt', 3)
  const amounts: bigint[] = []
  two.events.listen({
    types: ['STORAGE_DEPOSIT'],
    onEvent: (event) => void amounts.push(readStorageEvent(event).amount),
  })
  await mesh.pass(2_000)
  await mesh.passUntil(two.worlds.add('nether'))
  cave.deposit('dirt', 4)
  await mesh.pass(2_000)
  t.same(amounts, [4n])
})

/** Listens under a name, and notes what it has handled. */
function shop(node: MeshNode, more: Partial<SyncSubscriber> = {}) {
  const heard: string[] = []
  const onEvent = ({ entityId, type }: SyncEvent) => void heard.push(type === 'custom:sale' ? entityId : type)
  node.events.listen({ name: 'shop', types: ['custom:sale'], onEvent, ...more })
  return heard
}

t.test('a subscriber with a name gets what it missed while its server was down, once', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one')
  let two = await mesh.start('two')
  const sell = (entityId: string) => one.events.publish({ type: 'custom:sale', entityType: 'item', entityId })
  sell('before it was there')
  await mesh.pass(2_000)
  let heard = shop(two)
  sell('1')
  two.events.publish({ type: 'custom:sale', entityType: 'item', entityId: '2' })
  await mesh.pass(2_000)
  t.same(heard.sort(), ['1', '2', 'before it was there'])
  await mesh.passUntil(two.stop())
  sell('3')
  sell('4')
  two = await mesh.start('two')
  await mesh.pass(3_000)
  heard = shop(two)
  sell('5')
  await mesh.pass(2_000)
  t.same(heard, ['3', '4', '5'])
  mesh.crash('two', { losePower: true })
  sell('6')
  two = await mesh.start('two')
  heard = shop(two)
  await mesh.pass(3_000)
  t.same(heard, ['6'], 'after a crash, too')
})

t.test('an event that its subscriber rejects comes again, and the next one waits', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one')
  const heard: string[] = []
  shop(one, {
    onEvent({ entityId }) {
      heard.push(entityId)
      if (heard.length < 3) throw new Error('not now')
    },
  })
  for (const entityId of ['1', '2']) one.events.publish({ type: 'custom:sale', entityType: 'item', entityId })
  await mesh.pass(10_000)
  t.same(heard, ['1', '1', '1', '2'])
})

t.test(
  'sums go on after a restart; after a crash, or a long time, the state is to be read again',
  async (t) => {
    await using mesh = new TestMesh()
    const one = await mesh.start('one')
    let two = await mesh.start('two', { retentionMs: 60_000 })
    const lines: string[] = []
    const types: SyncEventType[] = ['STORAGE_DEPOSIT', 'STORAGE_WITHDRAW']
    const listen = () =>
      shop(two, {
        types,
        onEvent: (event) =>
          void lines.push(
            isSum(event) ? `${event.type.slice(8)} ${readStorageEvent(event).amount}` : event.type,
          ),
      })
    const isSum = ({ type }: SyncEvent) => types.includes(type)
    await mesh.pass(2_000)
    listen()
    one.storage('vault').deposit('dirt', 5)
    await mesh.pass(2_000)
    await mesh.passUntil(two.stop())
    one.storage('vault').deposit('dirt', 2)
    one.storage('vault').tryWithdraw('dirt', 4)
    two = await mesh.start('two', { retentionMs: 60_000 })
    listen()
    await mesh.pass(3_000)
    t.same(lines, ['DEPOSIT 5', 'DEPOSIT 2', 'WITHDRAW 4'])
    mesh.crash('two')
    one.storage('vault').deposit('dirt', 1)
    two = await mesh.start('two', { retentionMs: 60_000 })
    listen()
    await mesh.pass(3_000)
    t.same(lines.slice(3), ['STORAGE_SYNC_FULL', 'DEPOSIT 1'])
    await mesh.passUntil(two.stop())
    await mesh.pass(61_000)
    two = await mesh.start('two', { retentionMs: 60_000 })
    listen()
    await mesh.pass(3_000)
    t.same(lines.slice(5), ['STORAGE_SYNC_FULL'])
  },
)

t.test('who was cut off for longer than events are kept learns that some are missing', async (t) => {
  await using mesh = new TestMesh()
  const options = { retentionMs: 60_000 }
  const one = await mesh.start('one', options)
  const two = await mesh.start('two', options)
  await mesh.pass(2_000)
  const heard = shop(two)
  for (const waitMs of [20_000, 90_000]) {
    mesh.cut('one', 'two')
    await mesh.pass(1_000)
    one.events.publish({ type: 'custom:sale', entityType: 'item', entityId: `sold ${waitMs}` })
    await mesh.pass(waitMs)
    mesh.heal()
    await mesh.pass(30_000)
  }
  one.events.publish({ type: 'custom:sale', entityType: 'item', entityId: 'last' })
  await mesh.pass(2_000)
  // One that has expired may still be there.
  t.same([heard.slice(0, 2), heard.at(-1)], [['sold 20000', 'STORAGE_SYNC_FULL'], 'last'])
})

t.test('more events than may wait are kept for a subscriber with a name', async (t) => {
  await using mesh = new TestMesh()
  const one = await mesh.start('one')
  const first: SyncSubscriber = { name: 'shop', types: ['custom:sale'], onEvent: () => undefined }
  one.events.listen(first)
  one.events.unlisten(first)
  const count = MAX_EVENTS_WAITING + 500
  for (let number = 0; number < count; number++) {
    one.events.publish({ type: 'custom:sale', entityType: 'item', entityId: String(number) })
    if (number % 1_000 === 0) await mesh.pass(100)
  }
  await mesh.pass(1_000)
  const heard = shop(one)
  await mesh.pass(10_000)
  t.same(heard, [...Array(count).keys()].map(String))
})

t.test('that events are missing is not forgotten before the subscriber has learned it', async (t) => {
  await using mesh = new TestMesh()
  const options = { retentionMs: 60_000 }
  let one = await mesh.start('one', options)
  shop(one)
  for (const waitMs of [61_000, 1_000, 0]) {
    await mesh.passUntil(one.stop())
    await mesh.pass(waitMs)
    one = await mesh.start('one', options)
    await mesh.pass(1_000)
  }
  const heard = shop(one)
  await mesh.pass(1_000)
  t.same(heard, ['STORAGE_SYNC_FULL'])
  await mesh.passUntil(one.stop())
  one = await mesh.start('one', options)
  const later = shop(one)
  await mesh.pass(1_000)
  t.same(later, [])
})
