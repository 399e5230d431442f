import t, { type Test } from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import type { ItemCounts } from '../../../src/server.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const at = (y: number) => ({ world: 'overworld', position: { x: 0, y, z: 0 } })
const state = {
  create: () => ({ bag: { 'minecraft:coal': 64 } as ItemCounts }),
  inventory: ({ bag }: { bag: ItemCounts }) => bag,
}

/** `hub` is the only voter, and `zone` restarts. */
async function network(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const until = <Value>(promise: Promise<Value>) => mesh.passUntil(promise)
  const start = (name: string) =>
    mesh.startServer(name, { player: state, chunk: state, listen: { host: name, port: 7_000 } })
  const [{ node: hub }, zone] = [await start('hub'), await start('zone')]
  await mesh.pass(5_000)
  return { hub, mesh, start, until, zone }
}

t.test('the strong keys do not go back at a restart, and report nothing twice', async (t) => {
  const { mesh, start, until, zone } = await network(t)
  const { id } = await until(zone.node.anchors.create({ storage: 'vault', ...at(1) }))
  await until(zone.node.anchors.create({ storage: 'vault', ...at(2) }))
  await until(zone.node.anchors.delete(id))
  const { revision } = zone.node.anchors
  await until(zone.stop())
  const { node } = await start('zone')
  t.ok(node.anchors.revision >= revision)
  const changes = node.anchors.watch()
  await mesh.pass(10_000)
  const next = await until(node.anchors.create({ storage: 'vault', ...at(3) }))
  t.same((await changes.next()).value, { kind: 'created', entity: next })
})

t.test('a hopper that was deleted meanwhile moves only if no majority says so', async (t) => {
  for (const hasMajority of [true, false]) {
    const { hub, mesh, start, until, zone } = await network(t)
    const { id } = await until(zone.node.anchors.create({ storage: 'vault', ...at(1) }))
    await until(zone.node.containerTransfers.create({ anchor: id, ...at(2), direction: 'input' }))
    await until(zone.stop())
    await until(hub.anchors.delete(id, { cascade: true }))
    if (!hasMajority) mesh.cut('hub', 'zone')
    const { node } = await start('zone')
    let coal = 64
    const extract = (_: unknown, most: number) => {
      coal -= most
      return most
    }
    node.containers.attach(
      { contents: () => [{ item: 'coal', amount: coal }], extract, insert: () => 0 },
      { ...at(2), scope: null },
    )
    await mesh.pass(20_000)
    t.equal(coal, hasMajority ? 64 : 0)
  }
})

t.test('a login after a restart sees what has changed meanwhile', async (t) => {
  const { hub, start, until, zone } = await network(t)
  await until(zone.stop())
  await until(hub.storages.create({ id: 'vault', capacity: { items: 10 } }))
  const { session } = await until((await start('zone')).logIn('ann'))
  t.equal(session.storage('vault').insert('coal', 64).amount, 10n)
})

t.test(
  'the first login on a new server sees the capacities, and waits for none without a Raft group',
  async (t) => {
    const { hub, mesh, start, until } = await network(t)
    await until(hub.storages.create({ id: 'vault', capacity: { items: 10 } }))
    const added = await start('added')
    await until(added.node.ready)
    const { session } = await until(added.logIn('ann'))
    session.storage('vault').insert('coal', 64)
    await mesh.pass(5_000)
    t.equal(hub.storage('vault').quantity('coal'), 10n)

    await using leaderless = new TestMesh()
    await leaderless.start('one', { found: false })
    const second = await leaderless.start('two')
    await leaderless.passUntil(second.ready)
    await leaderless.pass(100)
    t.equal(coreOf(second).freshness.isAwaited, false)
  },
)

t.test('without a majority, a rename converts nothing, and items leave as they came', async (t) => {
  for (const hasEnded of [true, false]) {
    const { hub, mesh, start, until, zone } = await network(t)
    await until(zone.node.renames.create('coal', 'diamond'))
    await until(zone.stop())
    await mesh.pass(1_000)
    if (hasEnded) await until(hub.renames.delete('coal'))
    mesh.cut('hub', 'zone')
    const again = await start('zone')
    const { session, state } = await until(again.logIn('ann'))
    const vault = again.node.storage('vault')
    session.storage('vault').insert('coal', 64)
    vault.deposit('coal', 10)
    vault.batch([{ item: 'coal', deposit: 10 }])
    const transaction = vault.transaction()
    transaction.insert('coal', 10)
    transaction.commit()
    await mesh.pass(10_000)
    t.equal((await until(session.storage('vault').take('diamond', 1))).amount, 0n)
    t.equal((await until(session.storage('vault').take('coal', 3))).amount, 3n)
    t.equal(vault.tryWithdraw('coal', 1)?.amount, 1n)
    t.same(state.bag, { 'minecraft:coal': 3 })
    mesh.heal()
    await mesh.pass(60_000)
    t.match(
      [...hub.storage('vault').items()],
      [{ item: hasEnded ? 'minecraft:coal' : 'minecraft:diamond', quantity: 90n }],
    )
    t.equal(await until(hub.renames.isStored('coal')), hasEnded)
  }
})

t.test('a named subscriber gets the anchors that are placed while its server stops', async (t) => {
  const { hub, mesh, start, until, zone } = await network(t)
  const heard: string[] = []
  const subscriber = {
    name: 'blocks',
    types: ['ANCHOR_CREATED'] as const,
    onEvent: ({ entityId }: { entityId: string }) => void heard.push(entityId),
  }
  zone.node.events.listen(subscriber)
  // The stop then has a lease to give back, during which the log goes on.
  await until(zone.node.provider.executeAtomic('door', () => undefined))
  const placed: string[] = []
  const place = async () => {
    for (let y = 0; y < 50; y++) placed.push((await hub.anchors.create({ storage: 'vault', ...at(y) })).id)
  }
  await until(Promise.all([place(), zone.stop()]))
  const { node } = await start('zone')
  node.events.listen(subscriber)
  await mesh.pass(10_000)
  t.same(heard, placed)
})

t.test('a take under a former id waits for the majority, and without one takes no other item', async (t) => {
  for (const hasMajority of [true, false]) {
    const { mesh, start, until, zone } = await network(t)
    await until(zone.node.renames.create('coal', 'diamond'))
    await until(zone.stop())
    if (!hasMajority) mesh.cut('hub', 'zone')
    const vault = (await start('zone')).node.storage('vault')
    vault.deposit('diamond', 64)
    vault.deposit('coal', 10)
    t.equal(vault.quantity('coal'), 74n)
    t.equal((await until(vault.take('coal', 64, { timeoutMs: 10_000 }))).amount, hasMajority ? 64n : 10n)
  }
})
