import t from 'tap'
import type { Environment } from '../../../src/base/ports/environment.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { until } from '../../until.js'
import { LoopbackMesh } from '../loopback-mesh.js'

t.test('a memory-only server that stops hands its rights to one that stays', async (t) => {
  const mesh = new LoopbackMesh(t)
  const a = await mesh.start('a')
  const vault = a.storage('vault')
  for (let round = 1; round <= 3; round++) {
    const mini = await mesh.startInMemory('mini', { peers: [a.address] })
    await mini.ready
    mini.storage('vault').deposit('minecraft:dirt', 10)
    await mini.stop()
    t.equal(vault.quantity('minecraft:dirt'), BigInt(10 * round))
  }
  t.equal(vault.withdrawNow('minecraft:dirt', 30).kind, 'backed')
})

t.test('it also does so when the other one has yet to say that it is a member', async (t) => {
  const mesh = new LoopbackMesh(t)
  const a = await mesh.start('a', { environment: slowDisk(200) })
  const mini = await mesh.startInMemory('mini', { peers: [a.address] })
  await mini.ready
  mini.storage('vault').deposit('minecraft:dirt', 10)
  await mini.stop()
  t.equal(a.storage('vault').withdrawNow('minecraft:dirt', 10).kind, 'backed')
})

t.test(
  'it waits until it may number its writes, which takes a while when its clock is not set',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const { a, away } = await mesh.linked({ a: {}, away: {} })
    await away.stop()
    const real = createRealEnvironment()
    const environment = { ...real, clock: { ...real.clock, wallMs: () => performance.now() } }
    const mini = await mesh.startInMemory('mini', { peers: [a.address], environment, rejoinGraceMs: 1_000 })
    mini.storage('vault').deposit('minecraft:dirt', 10)
    await mini.ready
    await mini.stop()
    t.equal(a.storage('vault').withdrawNow('minecraft:dirt', 10).kind, 'backed')
  },
)

t.test('one that reaches nobody says that its writes are lost', async (t) => {
  const warnings: unknown[] = []
  const log = () => undefined
  const logger = { debug: log, info: log, warn: (...words: unknown[]) => warnings.push(words), error: log }
  const mini = await new LoopbackMesh(t).startInMemory('mini', { peers: ['ws://127.0.0.1:1'], logger })
  mini.storage('vault').deposit('minecraft:dirt', 10)
  await mini.stop()
  t.match(JSON.stringify(warnings), /"entries":1\b[^\]]*stops with writes that it could not send/)
})

/** What this server writes, its member cell first of all, reaches others only after so long. */
function slowDisk(appendMs: number): Environment {
  const real = createRealEnvironment()
  const disk: Environment['disk'] = Object.create(real.disk)
  disk.openAppend = async (path) => {
    const file = await real.disk.openAppend(path)
    return {
      get size() {
        return file.size
      },
      append: async (...written) => {
        await new Promise((resolve) => setTimeout(resolve, appendMs))
        await file.append(...written)
      },
      reserve: (bytes) => file.reserve(bytes),
      truncate: (size) => file.truncate(size),
      close: () => file.close(),
    }
  }
  return { ...real, disk }
}

t.test(
  'a server with a disk that departs hands its rights over, one that only stops keeps them',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const { a, b } = await mesh.linked({ a: {}, b: {} })
    const vault = a.storage('vault')
    b.storage('vault').deposit('minecraft:dirt', 10)
    await b.stop()
    t.equal(vault.tryWithdraw('minecraft:dirt', 10), undefined)
    const again = await mesh.start('b', { peers: [a.address] })
    await again.ready
    await until(() => !again.status().numberingHeld)
    await again.stop({ depart: true })
    t.equal(vault.withdrawNow('minecraft:dirt', 10).kind, 'backed')
  },
)
