import t, { type Test } from 'tap'
import { Authenticator } from '../../../src/backends/driver/authenticator.js'
import { decodeForwarding, encodeForwarding } from '../../../src/backends/driver/keys/forwarding.js'
import {
  type Backend,
  type BackendSession,
  MemoryBackend,
  type MeshNode,
  type ServerMessage,
} from '../../../src/index.js'
import { strongKeysAccess } from '../../../src/node/access/strong-keys.js'
import { TestMesh } from '../../../src/testing.js'
import { nonEmpty } from '../../non-empty.js'
import { until } from '../../until.js'
import { delayedBackend, type Way } from './delayed-backend.js'

const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })

/** A server that writes all the time, and one that is 150 ms from the backend. `alter` changes what that one passes on. */
async function nearAndFar(t: Test, alter = (message: ServerMessage) => [message]) {
  const mesh = new TestMesh()
  const memory = new MemoryBackend()
  const way: Way = { roundTripMs: 150, alter }
  const startFar = (id: string) => mesh.start(id, { backend: delayedBackend(mesh, memory, id, way) })
  const near = await mesh.start('near', { backend: memory })
  const far = await startFar('far')
  await mesh.pass(10_000)
  const load = { isOn: true }
  t.teardown(() => {
    load.isOn = false
    return mesh.stop()
  })
  const write = async () => {
    for (; load.isOn; await mesh.sleep('near', 60))
      await near.provider.incrementCounter('near', 1, { level: 'STRONG' })
  }
  void write().catch(() => undefined)
  return { far, load, memory, mesh, near, startFar, way }
}

t.test('a distant server gets its writes and locks beside a busy one, each of them once', async (t) => {
  const { far, mesh } = await nearAndFar(t, (message) => [message, message])
  for (let x = 1; x <= 5; x++) {
    await mesh.passUntil(far.anchors.create(at(x)))
    const ticket = () => far.provider.incrementCounter('far', 1, { level: 'STRONG' })
    t.equal(await mesh.passUntil(far.provider.executeAtomic('own', ticket)), BigInt(x))
  }
})

t.test('it appends by itself once its helper has died', async (t) => {
  const { far, mesh } = await nearAndFar(t)
  for (const x of [1, 2]) await mesh.passUntil(far.anchors.create(at(x)))
  mesh.crash('near')
  t.match(await mesh.passUntil(far.anchors.create(at(3))), at(3))
})

/** Lets a server write to keys of its own, without waiting for the results. Returns the codes of its failures. */
function keepWriting(mesh: TestMesh, node: MeshNode, everyMs: number): unknown[] {
  const failures: unknown[] = []
  const { serverId } = node.identity
  const write = async () => {
    for (let n = 0; ; n++) {
      await mesh.sleep(serverId, everyMs)
      node.provider
        .incrementCounter(`${serverId}-${n % 200}`, 1, { level: 'STRONG', timeoutMs: 2_500 })
        .catch(({ code }) => failures.push(code))
    }
  }
  void write().catch(() => undefined)
  return failures
}

t.test('many distant servers find the near one, also when they look for a helper again', async (t) => {
  const { mesh, startFar } = await nearAndFar(t)
  const nodes = []
  for (let n = 0; n < 6; n++) nodes.push(await startFar(`far-${n}`))
  await mesh.pass(10_000)
  const first = nodes.map(({ provider }) =>
    provider.incrementCounter('first', 1, { level: 'STRONG', timeoutMs: 60_000 }),
  )
  await mesh.passUntil(Promise.all(first))
  const failures = nodes.map((node, n) => keepWriting(mesh, node, 70 + n))
  await mesh.pass(40_000)
  t.same(failures.flat(), [])
})

t.test(
  'a distant server gets its turn at a counter and an anchor that a near one keeps changing',
  async (t) => {
    const { far, load, mesh, near } = await nearAndFar(t)
    const { id } = await mesh.passUntil(near.anchors.create(at(1)))
    const update = async () => {
      for (let n = 0; ; n++) {
        await near.anchors.update(id, { metadata: { n } })
        await mesh.sleep('near', 60)
      }
    }
    const updating = update().catch(({ code }) => code)
    const tickets = new Set<bigint>()
    for (const storage of ['first', 'second', 'third']) {
      tickets.add(await mesh.passUntil(far.provider.incrementCounter('near', 1_000, { level: 'STRONG' })))
      t.match(await mesh.passUntil(far.anchors.update(id, { storage })), { storage })
    }
    t.same(
      [...tickets].map((ticket) => ticket / 1_000n),
      [1n, 2n, 3n],
    )
    await mesh.passUntil(far.anchors.delete(id))
    t.equal(await mesh.passUntil(updating), 'NOT_FOUND', 'no earlier update of the near one has failed')
    load.isOn = false
    t.same(strongKeysAccess(far).store.list('turn/'), [])
  },
)

t.test('a distant call that runs out of time leaves no claim', async (t) => {
  const { far, mesh, near } = await nearAndFar(t)
  const call = far.provider.incrementCounter('near', 1, { level: 'STRONG', timeoutMs: 800 })
  await t.rejects(mesh.passUntil(call))
  await mesh.pass(500)
  t.same(strongKeysAccess(near).store.list('turn/'), [])
})

t.test('the claim of a server that has crashed costs one wait, and is removed', async (t) => {
  const { far, mesh, near } = await nearAndFar(t)
  const claims = () => strongKeysAccess(near).store.list('turn/').length
  const count = () => near.provider.incrementCounter('near', 0, { level: 'STRONG' })
  far.provider.incrementCounter('near', 1, { level: 'STRONG' }).catch(() => undefined)
  await until(claims, { mesh, stepMs: 10 })
  mesh.crash('far')
  const before = await mesh.passUntil(count())
  await mesh.pass(4_000)
  t.equal(claims(), 0)
  t.ok((await mesh.passUntil(count())) > before + 10n)
})

t.test('a write that has timed out does not land when the log falls quiet', async (t) => {
  const { far, load, mesh, near, way } = await nearAndFar(t)
  await mesh.passUntil(far.anchors.create(at(1)))
  way.alter = () => []
  await mesh.passUntil(t.rejects(far.anchors.create(at(2)), { code: 'OUTCOME_UNKNOWN' }))
  await mesh.pass(1_000)
  load.isOn = false
  await mesh.pass(5_000)
  t.match((await mesh.passUntil(near.anchors.list({ linearizable: true }))).entries, [at(1)])
})

for (const helper of ['runs', 'is frozen'])
  t.test(`a command that arrives a minute late is dropped, if its helper ${helper} meanwhile`, async (t) => {
    const { far, memory, mesh, near, way } = await nearAndFar(t)
    let mailbox!: BackendSession['messages']
    const connect: Backend['connect'] = async (options) => {
      const session = await memory.connect(options)
      mailbox = session.messages
      return session
    }
    await mesh.start('third', { backend: { name: memory.name, connect } })
    await mesh.passUntil(far.anchors.create(at(1)))
    const held: ServerMessage[] = []
    way.alter = (message) => {
      held.push(message)
      return []
    }
    far.anchors.create(at(2)).catch(() => undefined)
    await mesh.pass(900)
    mesh.crash('far')
    if (helper === 'is frozen') void mesh.freeze('near', 60_000)
    await mesh.pass(59_000)
    await mesh.passUntil(mailbox.send(nonEmpty(held)))
    await mesh.pass(10_000)
    t.match((await mesh.passUntil(near.anchors.list({ linearizable: true }))).entries, [at(1)])
  })

const authenticator = new Authenticator(new Uint8Array(32), 'test')
const ALTERATIONS: Record<string, (message: ServerMessage) => Uint8Array> = {
  'without the tag of the mesh': ({ bytes, to }) =>
    encodeForwarding(
      new Authenticator(new Uint8Array(32).fill(1), 'test'),
      to,
      decodeForwarding(authenticator, to, bytes)!,
    ),
  'from another history of the log': ({ bytes, to }) => {
    const message = decodeForwarding(authenticator, to, bytes)!
    return encodeForwarding(
      authenticator,
      to,
      message.type === 'command' ? { ...message, term: message.term + 1 } : message,
    )
  },
}

for (const [which, alter] of Object.entries(ALTERATIONS))
  t.test(`a command ${which} is not appended, and its server reads and races on`, async (t) => {
    const { far, load, mesh, near } = await nearAndFar(t, (message) => [
      { ...message, bytes: alter(message) },
    ])
    const created = far.anchors.create(at(1), { timeoutMs: 60_000 })
    await mesh.pass(5_000)
    for (const node of [near, far])
      t.same((await mesh.passUntil(node.anchors.list({ linearizable: true }))).entries, [])
    load.isOn = false
    t.match(await mesh.passUntil(created), at(1))
  })

t.test('the messages keep their bytes', async (t) => {
  const command = {
    type: 'command',
    from: 'far',
    index: 7,
    term: 9,
    wantsReceipt: true,
    data: Uint8Array.of(1),
  } as const
  const untagged = [command, { type: 'receipt', helper: 'far' } as const].map((message) =>
    Buffer.from(encodeForwarding(authenticator, 'near', message).subarray(0, -16)).toString('hex'),
  )
  t.same(untagged, ['ff8600636661720709f54101', 'ff820163666172'])
})
