import t, { type Test } from 'tap'
import {
  decodeForwarding,
  encodeForwarding,
  isForwarding,
} from '../../../src/backends/driver/keys/forwarding.js'
import { Seal } from '../../../src/backends/driver/seal.js'
import { type Backend, MemoryBackend, type ServerMessage } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })

/** A server that writes all the time, and one that is 150 ms from the backend. `alter` changes what that one passes on. */
async function nearAndFar(t: Test, alter = (message: ServerMessage) => [message]) {
  const mesh = new TestMesh()
  const memory = new MemoryBackend()
  const delayed = <Calls extends object>(calls: Calls): Calls => {
    const slow = Object.entries(calls).map(([name, call]) => [
      name,
      async (...values: unknown[]) => {
        await mesh.sleep('far', 75)
        return call(...values).finally(() => mesh.sleep('far', 75))
      },
    ])
    return Object.fromEntries(slow)
  }
  const distant: Backend = {
    name: memory.name,
    async connect(options) {
      const { cells, keys, messages, ...session } = await memory.connect(options)
      const send = (all: readonly ServerMessage[]) =>
        messages.send(all.flatMap((each) => (isForwarding(each.bytes) ? alter(each) : each)))
      return {
        ...session,
        cells: delayed(cells),
        keys: delayed(keys),
        messages: delayed({ ...messages, send }),
      }
    },
  }
  const near = await mesh.start('near', { backend: memory })
  const far = await mesh.start('far', { backend: distant })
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
  return { far, load, mesh, near }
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

const seal = new Seal(new Uint8Array(32), 'test')
const ALTERATIONS: Record<string, (message: ServerMessage) => Uint8Array> = {
  'without the seal of the mesh': ({ bytes, to }) =>
    encodeForwarding(new Seal(new Uint8Array(32).fill(1), 'test'), to, decodeForwarding(seal, to, bytes)!),
  'from another history of the log': ({ bytes, to }) => {
    const message = decodeForwarding(seal, to, bytes)!
    return encodeForwarding(
      seal,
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
  const unsealed = [command, { type: 'receipt', from: 'far' } as const].map((message) =>
    Buffer.from(encodeForwarding(seal, 'near', message).subarray(0, -16)).toString('hex'),
  )
  t.same(unsealed, ['ff8600636661720709f54101', 'ff820163666172'])
})
