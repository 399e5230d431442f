/** A named subscriber gets every event or learns of the gap, whatever restarts lie between. */
import t, { type Test } from 'tap'
import { ConsistencyLevel, type MeshNode, SyncBackendType, SyncEventType } from '../../../src/index.js'
import { virtualMesh } from '../virtual-mesh.js'

const DAY_MS = 86_400_000
const GAP = SyncEventType.STORAGE_SYNC_FULL
const sale = (entityId: string) => ({ type: 'custom:sale', entityType: 'shop', entityId }) as const

/** `mine` has the subscriber, and events are retained for a minute. */
async function twoServers(t: Test) {
  const mesh = virtualMesh(t)
  const start = (name: string, more = {}) =>
    mesh.start(name, { retentionMs: 60_000, listen: { host: name, port: 7_000 }, ...more })
  const nodes = { lobby: await start('lobby'), mine: await start('mine') }
  const heard: string[] = []
  const subscriber: Parameters<MeshNode['events']['listen']>[0] = {
    name: 'books',
    types: ['custom:sale'],
    onEvent: ({ entityId, type }) => void heard.push(type === GAP ? type : entityId),
  }
  const peers = [nodes.lobby.address]
  const restart = async (how: 'stop' | 'crash', meanwhile: () => unknown = () => undefined) => {
    if (how === 'crash') mesh.crash('mine')
    else await mesh.passUntil(nodes.mine.stop())
    await meanwhile()
    nodes.mine = await start('mine', { peers })
    nodes.mine.events.listen(subscriber)
    await mesh.pass(5_000)
  }
  const passDays = async (days: number) => {
    await Promise.all(Object.keys(nodes).map((name) => mesh.freeze(name, days * DAY_MS)))
    await mesh.pass(10_000)
  }
  nodes.mine.events.listen(subscriber)
  await mesh.pass(5_000)
  return { mesh, nodes, heard, subscriber, start, restart, passDays }
}

for (const how of ['stop', 'crash'] as const) {
  t.test(`a name survives weeks of listening and a ${how}`, async (t) => {
    const { heard, mesh, nodes, passDays, restart } = await twoServers(t)
    await passDays(15)
    nodes.mine.events.publish(sale('before'))
    await mesh.pass(30_000)
    heard.length = 0
    await restart(how, () => nodes.lobby.events.publish(sale('missed')))
    t.same(heard, ['missed'])
  })

  t.test(`each ${how} during a split adds to its length`, async (t) => {
    const { heard, mesh, restart } = await twoServers(t)
    mesh.cut('lobby', 'mine')
    for (let round = 0; round < 5; round++) {
      await mesh.pass(30_000)
      await restart(how)
    }
    await restart(how, () => mesh.heal())
    t.same(heard, [GAP])
    await restart(how)
    t.same(heard, [GAP], 'the gap is reported once')
  })

  t.test(`events that were handled without a peer do not come again after a ${how}`, async (t) => {
    const { heard, mesh, nodes, restart, start, subscriber } = await twoServers(t)
    await restart('stop', () => mesh.passUntil(nodes.lobby.stop()))
    nodes.mine.events.publishAll([...'123'].map(sale))
    await mesh.pass(1_000)
    nodes.mine.events.unlisten(subscriber)
    nodes.mine.events.publishAll([...'456'].map(sale))
    await mesh.pass(1_000)
    await restart(how)
    t.same(heard, [...'123456'])
    await start('lobby', { found: true })
    await mesh.pass(10_000)
    await restart(how)
    t.same(heard, [...'123456'], 'nor once they have their numbers')
  })

  t.test(`a waiting event that expires after a ${how} is a gap`, async (t) => {
    const { heard, mesh, nodes, restart, subscriber } = await twoServers(t)
    nodes.mine.events.unlisten(subscriber)
    nodes.lobby.events.publish(sale('waiting'))
    await mesh.pass(50_000)
    await restart(how, () => mesh.pass(50_000))
    t.equal(heard[0], GAP)
  })
}

t.test('a name under which nobody has listened for a week is forgotten', async (t) => {
  const { heard, mesh, nodes, passDays, restart, subscriber } = await twoServers(t)
  nodes.mine.events.unlisten(subscriber)
  await passDays(8)
  nodes.mine.events.publish(sale('retained'))
  await mesh.pass(30_000)
  await restart('stop')
  t.same(heard, ['retained'], 'it begins as a new name, without a gap')
})

t.test('a split of days is a gap, although the other server has been forgotten', async (t) => {
  const { heard, mesh, passDays } = await twoServers(t)
  mesh.cut('lobby', 'mine')
  await mesh.pass(30_000)
  await passDays(2)
  mesh.heal()
  await mesh.pass(60_000)
  t.same(heard, [GAP])
})

t.test('a stopped server leaves a gap only if it has run out of reach', async (t) => {
  const { heard, mesh, nodes, restart, start } = await twoServers(t)
  await mesh.passUntil(nodes.lobby.stop())
  await mesh.pass(90_000)
  await restart('stop')
  const lobby = await start('lobby', { found: true })
  await mesh.pass(30_000)
  t.same(heard, [])
  await mesh.passUntil(lobby.stop())
  await mesh.pass(1_000)
  mesh.cut('lobby', 'mine')
  await start('lobby', { found: true })
  await mesh.pass(90_000)
  mesh.heal()
  await mesh.pass(60_000)
  t.same(heard, [GAP])
})

t.test('a batch reaches its level in every world', async (t) => {
  const mesh = virtualMesh(t)
  await mesh.start('lobby')
  const { provider } = await mesh.start('mine', { worlds: ['nether'] })
  await mesh.pass(5_000)
  const batch = [sale('shared'), { ...sale('own'), world: 'nether' }]
  const publish = () => mesh.passUntil(provider.publishBatch(batch, { level: ConsistencyLevel.STRONG }))
  t.equal((await publish()).length, 2)
  mesh.cut('lobby', 'mine')
  await t.rejects(publish(), { code: 'LEVEL_NOT_REACHED' })
})

t.test('the members of the enums are their own names', async (t) => {
  t.same(
    [ConsistencyLevel.QUORUM, SyncEventType.SERVER_JOIN, SyncBackendType.REDIS],
    ['QUORUM', 'SERVER_JOIN', 'REDIS'],
  )
})
