import t from 'tap'
import { RevisionFloor } from '../../../src/backends/driver/core/revision-floor.js'
import { clockRevision } from '../../../src/consensus/kv/clock-revision.js'
import { MAX_RAISED_REVISION } from '../../../src/consensus/kv/limits.js'
import { type Backend, MemoryBackend, type MeshNode } from '../../../src/index.js'
import { FaultyBackend } from '../../../src/testing/faulty-backend.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

const HOUR_MS = 3_600_000
const NOW_MS = Date.UTC(2027, 0)
const OPERATOR = { clusterId: 'test', serverId: 'operator', onNews: () => undefined }

const named = (identity: string, store: () => Backend): Backend => ({
  name: 'named',
  connect: async (options) => ({ ...(await store().connect(options)), identity }),
})
const tokenOf = (mesh: TestMesh, node: MeshNode) =>
  mesh.passUntil(node.locks.executeAtomic('auction', (lock) => lock.fencingToken, { timeoutMs: 60_000 }))
const keysOf = (node: MeshNode) => node.status().backend!.store!.strongKeys!

async function backupOf(store: Backend): Promise<MemoryBackend> {
  const { commands } = await (await store.connect(OPERATOR)).keys.read({ from: 1, maxBytes: 1e9 })
  const backup = new MemoryBackend()
  await (await backup.connect(OPERATOR)).keys.append({ after: 0, commands })
  return backup
}

for (const loss of ['its latest writes', 'everything']) {
  t.test(`tokens grow when a store loses ${loss} under one identity, and nobody remembers`, async (t) => {
    await using mesh = new TestMesh()
    let store = new MemoryBackend()
    const backend = named('always', () => store)
    const one = await mesh.start('one', { backend })
    await tokenOf(mesh, one)
    const backup = loss === 'everything' ? new MemoryBackend() : await backupOf(store)
    await tokenOf(mesh, one)
    await mesh.pass(60_000)
    const last = await tokenOf(mesh, one)
    mesh.crash('one')
    store = backup
    await mesh.pass(500)
    t.ok((await tokenOf(mesh, await mesh.start('two', { backend }))) > last)
  })
}

t.test('a server that knows less waits for one that knows more, although the identity stays', async (t) => {
  await using mesh = new TestMesh()
  let store = new MemoryBackend()
  const [behind, ahead] = [0, 1].map(() => new FaultyBackend(named('always', () => store)))
  const one = await mesh.start('one', { backend: behind! })
  const two = await mesh.start('two', { backend: ahead! })
  await tokenOf(mesh, one)
  behind!.isAway = true
  const backup = await backupOf(store)
  const anchor = { storage: 'vault', world: 'overworld', position: { x: 1, y: 2, z: 3 } }
  const { id } = await mesh.passUntil(two.anchors.create(anchor))
  ahead!.isAway = true
  await mesh.pass(3_000)
  store = backup
  behind!.heal()
  const token = tokenOf(mesh, one)
  await until(() => one.status().backend!.connected, { mesh, stepMs: 10 })
  await mesh.pass(500)
  ahead!.heal()
  await token
  t.ok(one.anchors.peek(id))
})

t.test('servers that see different identities agree after one epoch', async (t) => {
  await using mesh = new TestMesh()
  const store = new MemoryBackend()
  const hub = await mesh.start('hub', { backend: named('hub', () => store) })
  await tokenOf(mesh, hub)
  const leaf = await mesh.start('leaf', { backend: named('leaf', () => store) })
  await mesh.pass(60_000)
  for (const node of [hub, leaf]) t.match(keysOf(node), { epoch: 2, open: true })
})

const keysAt = (revision: number, beganMs: number, version = 1, now = revision) => {
  const value = Buffer.from(`${beganMs} store`)
  const record = { key: '', value, createRevision: 1, modRevision: revision, version, lease: 0 }
  return { revision: now, get: () => record }
}

t.test('the floor of revisions', async (t) => {
  const floor = new RevisionFloor()
  const now = clockRevision(NOW_MS)
  t.equal(floor.beforeWrite(keysAt(now, NOW_MS), NOW_MS + 10), undefined, 'a burst needs one raise')
  t.equal(floor.beforeWrite(keysAt(now, NOW_MS), 0), undefined, 'a clock in the past has no effect')
  t.ok(floor.beforeWrite(keysAt(now, NOW_MS), Number.MAX_SAFE_INTEGER)! < MAX_RAISED_REVISION)
  const moved = keysAt(clockRevision(NOW_MS + 64 * HOUR_MS), NOW_MS)
  const [first, second] = [1_000, 1_500].map((ms) => floor.beforeWrite(moved, NOW_MS + ms)!)
  t.ok(moved.revision < first! && first! < second!, 'keys ahead of the clock still follow it')
  t.ok(floor.beforeWrite(moved, NOW_MS + 200 * HOUR_MS)! < clockRevision(NOW_MS + 200 * HOUR_MS + 100))
  const masters = [1, 2].map((epoch) => floor.beforeWrite(keysAt(now, NOW_MS, epoch), NOW_MS + 1_000)!)
  t.ok(Math.abs(masters[0]! - masters[1]!) >= 2 ** 14, 'two masters stay apart')
  floor.remember(now + 1e9)
  t.ok(floor.beforeWrite(keysAt(now, NOW_MS), 0)! > now + 1e9, 'what a server remembers needs no clock')
})
