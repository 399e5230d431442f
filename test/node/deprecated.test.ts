import t from 'tap'
import { silentLogger } from '../../src/base/model/logger.js'
import { canonicalItemKey, ItemDouble, ItemNumber, parseItemKey } from '../../src/index.js'
import { nonEmpty } from '../non-empty.js'
import { until } from '../until.js'
import { LoopbackMesh, RAFT } from './loopback-mesh.js'

t.test('five groups are also the methods that they replaced', async (t) => {
  const node = await new LoopbackMesh(t).start('a', { found: true, raft: RAFT, ledger: {} })
  await node.storage('vault').deposit('minecraft:diamond', 3, { by: 'alex' }).durable
  await until(() => node.raft()?.leader, { is: 'a' })
  t.equal(node.raft()!.groupId, node.raft.view()!.groupId)
  t.match(node.members(), [{ serverId: 'a', self: true }])
  t.match(node.members.list(), [{ serverId: 'a', self: true }])
  t.match((await node.audit().next()).value, { item: 'minecraft:diamond' })
  t.match((await node.ledger({ by: 'alex', follow: true }).next()).value, { amount: 3n })
  const events = node.events()
  node.publish({ type: 'STORAGE_SYNC_FULL', entityType: 'storage', entityId: 'vault' })
  t.match((await events.next()).value, { entityId: 'vault' })
  t.throws(() => node.events({ colour: 'red' } as object), { code: 'INVALID_ARGUMENT' })
})

t.test('the methods that moved into groups do what they did', async (t) => {
  const [a, b] = await new LoopbackMesh(t).voters()
  await a.setState('motd', Uint8Array.of(7)).reached('STRONG', { timeoutMs: 30_000 })
  t.equal(b.getState('motd')?.[0], 7)
  t.equal(await a.executeAtomic('lot', (lock) => lock.fencingToken > 0n, { timeoutMs: 30_000 }), true)
  t.same([a.compensations(), a.conflicts(), a.transferProgress(), [...a.ownedTransfers]], [[], [], [], []])
  t.same([a.acknowledgeCompensation('none'), a.resolveConflict('none', 'keep')], [false, false])
  t.same(a.transferRun('none'), { owner: undefined, progress: undefined })
  t.throws(() => a.releaseName('b'), { code: 'CONFLICT' })
  t.throws(() => a.transferLeadership('nobody'), { code: 'CONFLICT', message: /leadership stays/ })
  t.equal((await a.auditMesh({ timeoutMs: 30_000 })).outcome, 'balanced')
  for (const { settled, complete } of nonEmpty(a.status().partitions)) t.equal(settled, complete)
  a.setCut(['b', 'c'])
  await until(() => a.status().links, { is: 0 })
  a.setCut([])
  await until(() => a.status().links, { is: 2 })
})

t.test('a founder without a disk starts with a warning, unless it says that it is ephemeral', async (t) => {
  const mesh = new LoopbackMesh(t)
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) }
  await mesh.startInMemory('a', { found: true, ephemeral: true, logger })
  t.same(warnings, [])
  const node = await mesh.startInMemory('b', { found: true, raft: RAFT, logger })
  t.match(warnings, [/ephemeral: true/])
  await until(() => node.raft.view()?.leader, { is: 'b' })
})

t.test('an ItemDouble is a double, also after parsing', async (t) => {
  const key = canonicalItemKey({ id: 'shop:gem', components: { weight: new ItemDouble(5) } })
  t.equal(key, 'shop:gem{weight:5.0}')
  t.ok(parseItemKey(key).components.weight instanceof ItemDouble)
  t.notOk(new ItemNumber('float', 5) instanceof ItemDouble)
  t.throws(() => new ItemDouble(Number.NaN), { code: 'INVALID_ARGUMENT' })
})
