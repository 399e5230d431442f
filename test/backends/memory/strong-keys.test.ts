import t from 'tap'
import { whenAborted } from '../../../src/base/util/abort.js'
import {
  type BackendConnectOptions,
  ConfigError,
  LockLostError,
  MemoryBackend,
  type MeshNode,
  NoQuorumError,
} from '../../../src/index.js'
import { FaultyBackend } from '../../../src/testing/faulty-backend.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })

t.test('anchors need neither a founder nor a majority', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend, found: false })
  const { id } = await mesh.passUntil(one.anchors.create(at(1)))
  const two = await mesh.start('two', { backend })
  await until(() => two.anchors.peek(id) !== undefined, { mesh })
  mesh.crash('one')
  const { id: next } = await mesh.passUntil(two.anchors.create(at(2)))
  t.equal(two.raft.view(), undefined, 'nobody votes')
  const again = await mesh.start('one', { backend })
  t.ok(again.anchors.peek(id), 'the journal has what was applied')
  await until(() => again.anchors.peek(next) !== undefined, { mesh })
})

t.test('a lock has one holder, and its fencing tokens grow', async (t) => {
  await using mesh = new TestMesh()
  const backend = new FaultyBackend(new MemoryBackend())
  const nodes = [await mesh.start('one', { backend }), await mesh.start('two', { backend })]
  await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
  backend.faults = { broken: 0.02, lost: 0.05, doubled: 0.05, late: 0.05 }
  let holders = 0
  const tokens: bigint[] = []
  const enter = (node: MeshNode) =>
    node.locks.executeAtomic(
      'auction',
      async ({ fencingToken }) => {
        t.equal(++holders, 1)
        tokens.push(fencingToken)
        await mesh.pass(10)
        holders -= 1
      },
      { timeoutMs: 60_000 },
    )
  await mesh.passUntil(Promise.all([...nodes, ...nodes, ...nodes, ...nodes].map(enter)))
  t.equal(tokens.length, 8)
  t.ok(tokens.every((token, index) => index === 0 || token > tokens[index - 1]!))
})

t.test('the lock of a server that died goes to another one', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  const two = await mesh.start('two', { backend })
  let isHeld = false
  void one.locks.executeAtomic('auction', () => {
    isHeld = true
    return new Promise(() => undefined)
  })
  await until(() => isHeld, { mesh })
  mesh.crash('one')
  const taken = two.locks.executeAtomic('auction', () => 'taken', { timeoutMs: 60_000 })
  t.equal(await mesh.passUntil(taken), 'taken')
})

t.test('while the backend is away strong writes fail, and reads go on', async (t) => {
  await using mesh = new TestMesh()
  const backend = new FaultyBackend(new MemoryBackend())
  const one = await mesh.start('one', { backend })
  const { id } = await mesh.passUntil(one.anchors.create(at(1)))
  backend.isAway = true
  await mesh.pass(3_000)
  t.ok(one.anchors.peek(id))
  await t.rejects(mesh.passUntil(one.anchors.create(at(2))), {
    code: 'NO_QUORUM',
    message: /the backend .* was not reached/,
  })
  backend.heal()
  await mesh.passUntil(one.anchors.create(at(2)))
})

t.test('servers give back strong keys that the backend has lost', async (t) => {
  await using mesh = new TestMesh()
  let store = new MemoryBackend()
  const backend = new FaultyBackend({ name: 'replaced', connect: (options) => store.connect(options) })
  const one = await mesh.start('one', { backend })
  const two = await mesh.start('two', { backend })
  const { id } = await mesh.passUntil(one.anchors.create(at(1)))
  await until(() => two.anchors.peek(id) !== undefined, { mesh })
  backend.isAway = true
  await mesh.pass(1_000)
  store = new MemoryBackend()
  backend.heal()
  const three = await mesh.start('three', { backend })
  const { id: next } = await mesh.passUntil(three.anchors.create(at(2), { timeoutMs: 30_000 }))
  await until(() => [one, two, three].every((node) => node.anchors.peek(next) !== undefined), { mesh })
  for (const node of [one, two, three]) t.ok(node.anchors.peek(id))
})

t.test('a long log is cut, and a new server begins with a snapshot', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  const ids: string[] = []
  for (let round = 0; round < 50; round++) {
    const created = Array.from({ length: 100 }, (_, x) => one.anchors.create(at(round * 100 + x)))
    ids.push(...(await mesh.passUntil(Promise.all(created))).map(({ id }) => id))
  }
  const session = await backend.connect({ clusterId: 'test', serverId: 'reader', onNews: () => undefined })
  await mesh.pass(1_000)
  t.ok((await session.keys.read({ from: 1, maxBytes: 1 })).first > 1)
  const two = await mesh.start('two', { backend })
  await until(() => ids.every((id) => two.anchors.peek(id) !== undefined), { mesh })
})

t.test('a server that has strong keys elsewhere, or may have, is refused', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const listen = { host: 'one', port: 0 }
  await t.rejects(mesh.start('one', { strongKeys: 'backend' }), ConfigError)
  await t.rejects(mesh.start('one', { backend, listen }), ConfigError)
  const one = await mesh.start('one', { found: true })
  await mesh.passUntil(one.anchors.create(at(1)))
  await mesh.passUntil(one.stop())
  await t.rejects(mesh.start('one', { backend }), ConfigError)
})

t.test('a log that went on without a server replaces what only that server has', async (t) => {
  await using mesh = new TestMesh()
  let store = new MemoryBackend()
  const shared = { name: 'replaced', connect: (options: BackendConnectOptions) => store.connect(options) }
  const [near, far] = [new FaultyBackend(shared), new FaultyBackend(shared)]
  const one = await mesh.start('one', { backend: near })
  const { id: lost } = await mesh.passUntil(one.anchors.create(at(1)))
  let holds = false
  const held = one.locks.executeAtomic('auction', ({ signal }) => {
    holds = true
    return new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))
  })
  held.catch(() => undefined)
  await until(() => holds, { mesh })
  near.isAway = true
  await mesh.pass(1_500)
  store = new MemoryBackend()
  const two = await mesh.start('two', { backend: far })
  const { id } = await mesh.passUntil(two.anchors.create(at(2), { timeoutMs: 30_000 }))
  near.heal()
  await until(() => one.anchors.peek(id) !== undefined, { mesh })
  t.equal(one.anchors.peek(lost), undefined)
  await t.rejects(mesh.passUntil(held), LockLostError)
  const token = await mesh.passUntil(two.locks.executeAtomic('auction', (lock) => lock.fencingToken))
  t.ok(token > 0n)
})

t.test('servers of two histories share neither a session nor a lease afterwards', async (t) => {
  await using mesh = new TestMesh()
  const [kept, lost] = [new MemoryBackend(), new MemoryBackend()]
  let store = lost
  const moving = new FaultyBackend({ name: 'moving', connect: (options) => store.connect(options) })
  const hold = async (node: MeshNode) => {
    const lock = new Promise<AbortSignal>((resolve) => {
      const operation = ({ signal }: { signal: AbortSignal }) => {
        resolve(signal)
        return whenAborted(signal)
      }
      node.locks.executeAtomic('auction', operation, { timeoutMs: 600_000 }).catch(() => undefined)
    })
    return mesh.passUntil(lock)
  }
  // Both logs give out the same ids. The history that began later goes on.
  const earlier = await mesh.start('earlier', { backend: kept })
  const lockOfEarlier = await hold(earlier)
  const later = await mesh.start('later', { backend: moving })
  await hold(later)
  for (let x = 0; x < 50; x++) await mesh.passUntil(later.anchors.create(at(x)))
  const { id } = await mesh.passUntil(later.anchors.create(at(50)))
  moving.isAway = true
  await mesh.pass(1_100)
  store = kept
  moving.heal()
  await until(() => earlier.anchors.peek(id) !== undefined, { mesh })
  t.ok(lockOfEarlier.aborted, 'the lock of the lost history has ended')
  await t.resolves(mesh.passUntil(earlier.anchors.create(at(51), { timeoutMs: 30_000 })))
})

t.test('a world comes to a server, and goes, with its hosts in the backend', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend, worlds: ['nether'] })
  const two = await mesh.start('two', { backend })
  const chest = one.storage('chest', { world: 'nether' })
  chest.deposit('minecraft:diamond', 5)
  await mesh.passUntil(two.ready)
  await mesh.passUntil(two.worlds.add('nether'))
  t.equal(two.storage('chest', { world: 'nether' }).quantity('minecraft:diamond'), 5n)
  two.storage('chest', { world: 'nether' }).deposit('minecraft:diamond', 2)
  await mesh.passUntil(two.worlds.drop('nether'))
  t.equal(chest.quantity('minecraft:diamond'), 7n)
})

t.test('a lock waits for as long as its caller allows, also for its lease', async (t) => {
  await using mesh = new TestMesh()
  const backend = new FaultyBackend(new MemoryBackend())
  const one = await mesh.start('one', { backend })
  await mesh.passUntil(one.anchors.create(at(1)))
  backend.isAway = true
  await mesh.pass(2_000)
  const lock = (timeoutMs: number) =>
    one.locks.executeAtomic('auction', () => 'held', { timeoutMs }).catch((error) => error)
  const [short, long] = [lock(8_000), lock(60_000)]
  await mesh.pass(20_000)
  t.type(await short, NoQuorumError)
  backend.heal()
  t.equal(await mesh.passUntil(long), 'held')
})
