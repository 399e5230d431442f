import t from 'tap'
import {
  ConfigError,
  InvalidArgumentError,
  type MeshNode,
  NotConnectedError,
  NotRunningError,
  type SyncEvent,
  type SyncProvider,
  WorldNotHostedError,
} from '../../../src/index.js'
import { until } from '../../until.js'
import { LoopbackMesh } from '../loopback-mesh.js'
import { draft } from './virtual-servers.js'

t.test('two servers share events, state, counters and locks', async (t) => {
  const mesh = new LoopbackMesh(t)
  const [a, b] = (await mesh.voters()).map(({ provider }) => provider) as [SyncProvider, SyncProvider]
  t.ok(a.connected)
  const got: SyncEvent[] = []
  b.subscribe({ entityType: 'test', onEvent: (event) => void got.push(event) })
  const published = await a.publishBatch([draft('1'), { ...draft('2'), entityType: 'other' }, draft('3')])
  await until(() => got.length, { is: 2 })
  t.same(
    got.map(({ eventId }) => eventId),
    [published[0]!.eventId, published[2]!.eventId],
  )
  await a.setState('motd', Uint8Array.of(7), { level: 'STRONG' })
  t.same(await b.getState('motd'), Uint8Array.of(7))
  t.same(await b.getState('motd', { level: 'QUORUM' }), Uint8Array.of(7))

  t.equal(await a.incrementCounter('joins', 5), 5n)
  await b.incrementCounter('joins', -7)
  let sum = 0n
  const look = async () => {
    sum = await a.incrementCounter('joins', 0)
  }
  await until(() => {
    void look()
    return sum === -2n
  })
  const tickets = await Promise.all(
    Array.from({ length: 20 }, (_, place) =>
      [a, b][place % 2]!.incrementCounter('ticket', 1n, { level: 'STRONG' }),
    ),
  )
  t.equal(new Set(tickets).size, 20, 'each value once')

  let inside = 0
  const tokens = await Promise.all(
    [a, b, a].map((provider) =>
      provider.executeAtomic('auction:17', async (lock) => {
        t.equal(++inside, 1)
        await provider.getState('motd')
        inside -= 1
        return lock.fencingToken
      }),
    ),
  )
  t.equal(new Set(tokens).size, 3)
})

t.test('counters are no storages', async (t) => {
  const mesh = new LoopbackMesh(t)
  const node = await mesh.startInMemory('a')
  const events = node.provider.events({ types: ['STORAGE_DEPOSIT'] })
  await node.provider.incrementCounter('k', 5, { level: 'EVENTUAL' })
  t.same(node.storageIds(), [])
  for await (const entry of node.audit.items()) t.fail(`${entry.storage} ${entry.item}`)
  node.storage('vault').deposit('stone', 1)
  t.match(await events.next(), { value: { entityId: 'vault' } })
})

/** What a server has, as far as these calls may change it. */
async function stateOf(node: MeshNode): Promise<unknown[]> {
  const counters = await Promise.all(['k', 'x'].map((key) => node.provider.incrementCounter(key, 0)))
  return [...counters, node.state.get('k'), node.storageIds()]
}

t.test('a call with a bad argument says so and changes nothing', async (t) => {
  const mesh = new LoopbackMesh(t)
  const node = await mesh.startInMemory('a', { found: true, ephemeral: true })
  const { provider } = node
  await provider.incrementCounter('k', 2n ** 511n)
  const before = await stateOf(node)
  const events: SyncEvent[] = []
  const subscriber = { onEvent: (event: SyncEvent) => void events.push(event) }
  provider.subscribe(subscriber)
  const big = new Uint8Array(40_000)
  const refused: [string, () => unknown][] = [
    ['an unknown type', () => provider.publish({ ...draft('1'), type: 'NOTHING' as 'SERVER_JOIN' })],
    ['a payload over its bound', () => provider.publish({ ...draft('1'), payload: big })],
    ['an unknown field', () => provider.publish({ ...draft('1'), playload: big } as never)],
    ['one of a batch', () => provider.publishBatch([draft('1'), { ...draft('2'), payload: big }])],
    ['an unknown level', () => provider.publish(draft('1'), { level: 'ALL' as 'STRONG' })],
    ['a negative time', () => provider.publish(draft('1'), { timeoutMs: -1 })],
    ['a lock key of control characters', () => provider.executeAtomic('\u0000\n', () => t.fail())],
    ['a negative time to live', () => provider.setState('k', big, { timeToLiveMs: -1 })],
    ['a value over its bound', () => provider.setState('k', new Uint8Array(70_000))],
    ['a text as value', () => provider.setState('k', 'text' as never)],
    ['a state key that is none', () => provider.getState(5 as never)],
    ['a counter beyond 2^511', () => provider.incrementCounter('k', 1)],
    ['a delta beyond 2^511', () => provider.incrementCounter('x', -(2n ** 511n) - 1n)],
    ['the same, strong', () => provider.incrementCounter('x', 2n ** 600n, { level: 'STRONG' })],
    ['half an increment', () => provider.incrementCounter('x', 0.5)],
    ['a text as delta', () => provider.incrementCounter('x', '5' as never)],
    ['a counter without a name', () => provider.incrementCounter('', 1)],
    ['a filter of no type', async () => provider.subscribe({ types: [], onEvent: () => undefined })],
    ['a subscriber without onEvent', async () => provider.subscribe({} as never)],
    ['an unknown filter', async () => provider.events({ wrold: 'a' } as never)],
  ]
  for (const [what, call] of refused) await t.rejects(call() as Promise<unknown>, InvalidArgumentError, what)
  await t.rejects(provider.publish({ ...draft('1'), world: 'nether' }), WorldNotHostedError)
  provider.subscribe(subscriber)
  t.same(await stateOf(node), before)
  await provider.publish(draft('last'))
  t.same(
    events.map(({ entityId }) => entityId),
    ['last'],
  )
})

t.test('disconnecting ends what was begun with the provider, and the node goes on', async (t) => {
  const mesh = new LoopbackMesh(t)
  const node = await mesh.startInMemory('a')
  const { provider } = node
  const got: string[] = []
  const subscriber = { onEvent: (event: SyncEvent) => void got.push(event.entityId) }
  provider.subscribe(subscriber)
  const stream = provider.events({ types: ['custom:test'] })
  const aborted = provider.events({ signal: AbortSignal.abort() })
  await provider.publish(draft('1'))
  t.match(await stream.next(), { value: { entityId: '1' } })
  t.match(await aborted.next(), { done: true })
  const next = stream.next()
  await provider.disconnect()
  await provider.disconnect()
  t.match(await next, { done: true })
  t.notOk(provider.connected)
  await t.rejects(provider.publish(draft('2')), NotConnectedError)
  await t.rejects(provider.getState('k'), NotConnectedError)
  t.throws(() => provider.events(), NotConnectedError)
  await node.events.publish(draft('3')).receipt.durable

  await t.rejects(provider.connect({ ...node.identity, serverId: 'b' }), ConfigError)
  await t.rejects(provider.connect(undefined as never), ConfigError)
  t.notOk(provider.connected)
  await provider.connect(node.identity)
  await provider.connect(node.identity)
  await provider.publish(draft('4'))
  provider.unsubscribe(subscriber)
  provider.unsubscribe(subscriber)
  await provider.publish(draft('5'))
  t.same(got, ['1', '4'])
  await node.stop()
  t.notOk(provider.connected)
  await t.rejects(provider.connect(node.identity), NotRunningError)
})
