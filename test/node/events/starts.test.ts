import t from 'tap'
import { InMemorySyncProvider, type MeshNode, type SyncEvent } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

const sale = (entityId: string) => ({ type: 'custom:sale', entityType: 'lot', entityId }) as const

function listen(node: MeshNode, name?: string): string[] {
  const heard: string[] = []
  const onEvent = ({ entityId }: SyncEvent) => void heard.push(entityId)
  node.events.listen({ types: ['custom:sale'], onEvent, ...(name && { name }) })
  return heard
}

t.test('a subscriber hears the same whether it begins before or after the first load', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby')
  await mesh.passUntil(lobby.events.publish(sale('old')).receipt.durable)
  const books = await mesh.start('books')
  const before = [listen(books, 'early'), listen(books)]
  await mesh.passUntil(books.ready)
  const after = [listen(books, 'late'), listen(books)]
  lobby.events.publish(sale('new'))
  await mesh.pass(5_000)
  for (const heard of [before, after]) t.same(heard, [['old', 'new'], ['new']])
})

t.test('a server that starts in a split replays nothing from before, and misses nothing since', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby')
  await mesh.start('mine')
  await mesh.pass(5_000)
  mesh.crash('mine')
  mesh.cut('lobby', 'mine')
  lobby.events.publish(sale('before the start'))
  await mesh.pass(1_000)
  const heard = listen(await mesh.start('mine'))
  lobby.events.publish(sale('in the split'))
  await mesh.pass(60_000)
  mesh.heal()
  await mesh.pass(60_000)
  t.same(heard, ['in the split'])
})

t.test('a restart without any pause raises SERVER_LEAVE and SERVER_JOIN', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby')
  await mesh.start('mine')
  await mesh.pass(5_000)
  const heard: string[] = []
  lobby.events.listen(({ entityId, type }) => void heard.push(`${type} ${entityId}`))
  mesh.crash('mine')
  await mesh.start('mine')
  await mesh.pass(30_000)
  t.same(heard, ['SERVER_LEAVE mine', 'SERVER_JOIN mine'])
})

t.test('a function stays subscribed across connections, until it is unsubscribed', async (t) => {
  const localServer = { clusterId: 'reconnection', serverId: 'lobby', hostname: '', port: 0 }
  const provider = new InMemorySyncProvider({ clusterId: 'reconnection', localServer })
  t.teardown(() => provider.disconnect())
  const heard: string[] = []
  const listener = ({ entityId }: SyncEvent) => void heard.push(entityId)
  provider.subscribe(listener)
  for (const id of ['first', 'second']) {
    await provider.disconnect()
    await provider.connect(localServer)
    await provider.publish(sale(id))
    await until(() => heard.includes(id))
  }
  provider.unsubscribe(listener)
  const witness = listen(provider.node)
  await provider.publish(sale('third'))
  await until(() => witness.length > 0)
  t.same(heard, ['first', 'second'])
})

t.test('a built-in type is published only with the payload that its readers expect', async (t) => {
  await using mesh = new TestMesh()
  const { events } = await mesh.start('lobby')
  const about = { entityType: 'storage', entityId: 'vault' }
  for (const type of ['STORAGE_DEPOSIT', 'STORAGE_WITHDRAW', 'ANCHOR_CREATED', 'TRANSFER_UPDATED'] as const)
    for (const payload of [new Uint8Array(), Buffer.from('{"diamond":5}')])
      t.throws(() => events.publish({ type, ...about, payload }), { code: 'INVALID_ARGUMENT' }, type)
  const payload = Buffer.from('{"item":"diamond","amount":"5","quantity":"5"}')
  t.equal(events.publish({ type: 'STORAGE_DEPOSIT', ...about, payload }).event.type, 'STORAGE_DEPOSIT')
})
