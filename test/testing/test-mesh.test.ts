import { spawnSync } from 'node:child_process'
import t from 'tap'
import { AbortedError, InvalidArgumentError, NotRunningError } from '../../src/base/model/errors.js'
import { TestMesh, type TestMeshOptions } from '../../src/testing.js'

const ITEM = 'minecraft:diamond'

/** The ids are random, so they show whether two runs are the same. */
async function idsOfRun(seed: number): Promise<unknown> {
  await using mesh = new TestMesh({ seed })
  const one = await mesh.start('one')
  const two = await mesh.start('two')
  await mesh.pass(2_000)
  const { event } = two.events.publish({ type: 'SERVER_JOIN', entityType: 'server', entityId: 'two' })
  return [event.eventId, one.status().replica, two.status().replica]
}

t.test('the same seed gives the same run', async (t) => {
  const run = await idsOfRun(3)
  t.same(await idsOfRun(3), run)
  t.notSame(await idsOfRun(4), run)
})

t.test('a server keeps what was durable: after a stop, a crash and a loss of power', async (t) => {
  await using mesh = new TestMesh()
  let node = await mesh.start('one')
  const restarts = [
    async () => mesh.passUntil(node.stop()),
    async () => mesh.crash('one'),
    async () => mesh.crash('one', { losePower: true }),
  ]
  for (const [index, end] of restarts.entries()) {
    await mesh.passUntil(node.storage('vault').deposit(ITEM, 1).durable)
    await t.rejects(mesh.start('one'), InvalidArgumentError, 'it runs')
    await end()
    node = await mesh.start('one')
    t.equal(node.storage('vault').quantity(ITEM), BigInt(index + 1))
  }
})

t.test('without options servers find each other and have one strong group', async (t) => {
  await using mesh = new TestMesh()
  const nodes = [await mesh.start('one'), await mesh.start('two'), await mesh.start('three', { peers: [] })]
  await mesh.pass(5_000)
  t.same(
    nodes.map((node) => node.members.list().length),
    [2, 2, 1],
  )
  const anchor = { storage: 'vault', world: 'overworld', position: { x: 1, y: 2, z: 3 } }
  const { id } = await mesh.passUntil(nodes[1]!.anchors.create(anchor))
  await mesh.pass(1_000)
  t.equal(nodes[0]!.anchors.peek(id)?.storage, 'vault')
})

t.test('a wait ends with its promise, or with an error', async (t) => {
  await using mesh = new TestMesh()
  await t.rejects(mesh.passUntil(new Promise(() => undefined), { timeoutMs: 1_000 }), AbortedError)
  const inner = async () => {
    await mesh.pass(10)
    await mesh.passUntil(mesh.pass(10))
    return 'nested'
  }
  t.same(await Promise.all([mesh.passUntil(inner()), mesh.passUntil(inner())]), ['nested', 'nested'])
  const node = await mesh.start('one')
  await mesh.passUntil(node.stop())
  await t.rejects(mesh.passUntil(node.storage('vault').withdraw(ITEM, 1)), NotRunningError)
  t.throws(() => mesh.cut('one', 'two'), InvalidArgumentError)
  t.throws(() => new TestMesh({ sead: 1 } as object), InvalidArgumentError)
})

/** The virtual time that a withdrawal needs to borrow its rights from the other server. */
async function borrowingMs(options: TestMeshOptions): Promise<number> {
  await using mesh = new TestMesh(options)
  const holder = await mesh.start('holder')
  const taker = await mesh.start('taker')
  holder.storage('vault').deposit(ITEM, 10)
  await mesh.pass(10_000)
  const startMs = mesh.nowMs
  await mesh.passUntil(taker.storage('vault').withdraw(ITEM, 10, { mode: 'backed' }))
  return mesh.nowMs - startMs
}

t.test('roundTripMs sets the latency between servers', async (t) => {
  const hundreds = async (options: TestMeshOptions) => Math.floor((await borrowingMs(options)) / 100)
  t.equal(await hundreds({}), 0)
  t.equal(await hundreds({ roundTripMs: 0 }), 0)
  t.equal(await hundreds({ roundTripMs: 100 }), 1)
  t.equal(await hundreds({ roundTripMs: 300.5 }), 3)
  for (const roundTripMs of [-1, Number.NaN, Number.POSITIVE_INFINITY, '100', null])
    t.throws(() => new TestMesh({ roundTripMs } as TestMeshOptions), {
      name: 'InvalidArgumentError',
      message: 'roundTripMs: a number from 0 on expected, in milliseconds',
    })
})

t.test('in real time any code may await', async (t) => {
  await using mesh = new TestMesh({ time: 'real' })
  const one = await mesh.start('one')
  const two = await mesh.start('two')
  await two.ready
  await one.storage('vault').deposit(ITEM, 5).durable
  for await (const { quantity } of two.storage('vault').changes()) if (quantity === 5n) break
  t.equal(two.storage('vault').quantity(ITEM), 5n)
})

t.test('a call that waits while no time passes gets a hint', async (t) => {
  const run = (end: string) => {
    const program = `
      const { TestMesh } = await import(${JSON.stringify(new URL('../../src/testing.js', import.meta.url).href)})
      const mesh = new TestMesh()
      const receipt = (await mesh.start('lobby')).storage('vault').deposit('coal', 1)
      ${end}`
    return spawnSync(process.execPath, ['--input-type=module', '--eval', program], { encoding: 'utf8' })
      .stderr
  }
  t.match(run('await receipt.durable'), /await mesh\.passUntil/)
  t.equal(run('await mesh.passUntil(receipt.durable); await mesh.stop()'), '')
})

t.test(
  'the earlier saves of a virtual mesh set no real timer, which could warn after its stop',
  async (t) => {
    const timers = t.capture(globalThis, 'setTimeout', setTimeout)
    const mesh = new TestMesh({ databaseMs: 20 })
    const player = {
      create: () => ({ bag: {} }),
      inventory: (hero: { bag: Record<string, number> }) => hero.bag,
    }
    const server = await mesh.startServer('lobby', { player })
    await mesh.passUntil(server.logIn('ann').then(({ session }) => session.close()))
    t.equal((await mesh.passUntil(server.players.earlier('ann'))).length, 1)
    await mesh.stop()
    // The mesh's own time sets real timers only to let the process turn.
    const others = timers().filter(({ stack }) => !stack?.includes('test-time'))
    t.same(
      others.map(({ args }) => args[1]),
      [],
    )
  },
)
