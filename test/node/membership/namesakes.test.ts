import t, { type Test } from 'tap'
import { MemoryBackend, MeshNode } from '../../../src/index.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing.js'
import { Machine } from '../../../src/virtual/machine.js'
import { until } from '../../until.js'

type Way = 'links' | 'a backend'

/** The server `zone` has 64 diamonds. A test's machine `second` starts under that name too. */
async function network(t: Test, way: Way, { isAlone = false, hasDisk = true, standingReport = false } = {}) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const [startNode, startMachine] = [MeshNode.start, Machine.prototype.start]
  let starting = ''
  let isClone = false
  const machines = new Map<string, Machine>()
  t.capture(Machine.prototype, 'start', function (this: Machine) {
    if (isClone) this.disk.restore(machines.get('zone')!.disk.image())
    machines.set(starting, this)
    const { environment, process } = startMachine.call(this)
    return { process, environment: { ...environment, processName: `pid 1 on ${starting}-host` } }
  })
  t.capture(MeshNode, 'start', (options: Parameters<typeof startNode>[0]) =>
    startNode({ ...options, serverId: options.serverId.replace('second', 'zone') }),
  )
  const shared = {
    ...(way === 'a backend' && { backend: new MemoryBackend(), found: false }),
  }
  const start = (machine: string, asClone = false) => {
    ;[starting, isClone] = [machine, asClone]
    const own =
      machine === 'hub' || isAlone
        ? {}
        : { role: 'member', standingReport, ...(!hasDisk && { dataDir: undefined, durability: 'memory' }) }
    return mesh.start(machine, {
      ...shared,
      ...own,
      confirmMoves: false,
      ...(isAlone && machine === 'zone' && { peers: [] }),
    } as TestNodeOptions)
  }
  const hub = isAlone ? undefined : await start('hub')
  const zone = await start('zone')
  await mesh.pass(8_000)
  zone.storage('vault').deposit('diamond', 64)
  await mesh.pass(2_000)
  const takeAll = async (node: MeshNode) =>
    (await mesh.passUntil(node.storage('vault').take('diamond', 64))).amount
  const standing = (node: MeshNode, is: string) =>
    until(() => node.status().standing, { is, mesh, stepMs: 500 })
  return { mesh, hub: hub!, zone, start, standing, takeAll }
}

async function findingsOf(mesh: TestMesh, node: MeshNode): Promise<string> {
  const access = adminAccess(node)
  const monitor = access.startMonitor()
  const { health } = await mesh.passUntil(access.judgeMesh(monitor)).finally(() => monitor.stop())
  return health.findings.map(({ message }) => message).join('\n')
}

const BOTH = /pid 1 on zone-host.*The second is pid 1 on second-host/

for (const way of ['links', 'a backend'] as const) {
  for (const [what, isClone] of [
    ['a clone', true],
    ['an empty directory', false],
  ] as const) {
    for (const isAlone of [false, true])
      t.test(
        `over ${way}, ${what} beside ${isAlone ? 'a lone server' : 'a member'} is named, and changes nothing`,
        async (t) => {
          const { mesh, standing, start, takeAll, zone } = await network(t, way, { isAlone })
          const { replica } = zone.status()
          let second = await start('second', isClone)
          // The clone of a lone server takes its peer's address for its own, and so waits for nobody.
          if (isAlone && isClone && way === 'links') {
            await mesh.pass(10_000)
            t.match(await findingsOf(mesh, zone), BOTH)
            return void t.equal(await takeAll(zone), 64n)
          }
          await standing(second, 'refused')
          await mesh.passUntil(second.stop())
          second = await start('second')
          await mesh.pass(90_000)
          t.match(second.status(), { standing: 'refused', nameRefused: BOTH })
          t.match(await findingsOf(mesh, zone), BOTH)

          await mesh.passUntil(zone.stop())
          await mesh.pass(45_000)
          const again = await start('zone')
          await standing(again, 'ready')
          t.equal(second.status().standing, 'refused')
          await mesh.passUntil(second.stop())
          await mesh.pass(70_000)
          t.equal(again.status().replica, replica)
          t.equal(await takeAll(again), 64n)
          t.notMatch(await findingsOf(mesh, again), /name|copy/)
        },
      )
  }

  t.test(`over ${way}, a clone that has stayed out replaces its original after a restart`, async (t) => {
    const { mesh, standing, start, zone } = await network(t, way)
    const second = await start('second', true)
    await standing(second, 'refused')
    await mesh.passUntil(Promise.all([zone.stop(), second.stop()]))
    t.equal(await standing(await start('second'), 'ready'), 'ready')
  })

  for (const standingReport of [false, true])
    t.test(
      `over ${way}, an empty directory harms no ${standingReport ? 'occasional' : 'ordinary'} server that is off`,
      async (t) => {
        const { mesh, standing, start, takeAll, zone } = await network(t, way, { standingReport })
        await mesh.passUntil(zone.stop())
        await standing(await start('second'), 'refused')
        await mesh.pass(70_000)
        const again = await start('zone')
        await mesh.pass(10_000)
        t.equal(await takeAll(again), 64n)
      },
    )

  t.test(`over ${way}, an original that a clone has displaced gets back in`, async (t) => {
    const { mesh, standing, start, zone } = await network(t, way)
    await mesh.passUntil(zone.stop())
    const second = await start('second', true)
    await standing(second, 'ready')
    const again = await start('zone')
    await mesh.pass(20_000)
    await mesh.passUntil(second.stop())
    t.equal(await standing(again, 'ready'), 'ready')
  })

  t.test(`over ${way}, an early replacement gets in after a retirement, and by no release`, async (t) => {
    const { hub, mesh, standing, start, takeAll } = await network(t, way)
    mesh.crash('zone')
    const second = await start('second')
    await standing(second, 'refused')
    await mesh.pass(30_000)
    t.throws(() => hub.members.releaseName('zone'), { code: 'CONFLICT', message: /members retire zone/ })
    await mesh.passUntil(hub.members.retire(['zone']))
    await standing(second, 'ready')
    t.equal(await until(() => takeAll(second), { mesh, stepMs: 5_000 }), 64n)
  })
}

t.test('over a backend, a memory-only server that restarts and stops at once keeps its writes', async (t) => {
  const { hub, mesh, start } = await network(t, 'a backend', { hasDisk: false })
  mesh.crash('zone')
  const again = await start('zone')
  again.storage('vault').deposit('diamond', 1)
  await mesh.passUntil(again.stop())
  await mesh.pass(2_000)
  t.equal(hub.storage('vault').quantity('diamond'), 65n)
})

t.test('over a backend, a memory-only namesake that stops at once changes nothing', async (t) => {
  const { mesh, start, takeAll, zone } = await network(t, 'a backend', { hasDisk: false })
  await mesh.passUntil((await start('second')).stop())
  await mesh.pass(70_000)
  t.equal(await takeAll(zone), 64n)
})
