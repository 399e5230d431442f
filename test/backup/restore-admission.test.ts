import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { MeshNode, MeshNodeOptions } from '../../src/index.js'
import { freePort } from '../../src/platform/free-port.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { silo } from '../cli/harness.js'
import { serve } from '../cli/served.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { warningsOf } from '../saves/carrier.js'
import { until } from '../until.js'

const YEAR_MS = 365 * 86_400_000
const PATIENT = { timeoutMs: 60_000 }
const REFUSED = { code: 'SERVER_RETIRED', message: /before the whole mesh was restored/ }

function withClock(offsetMs: number): Partial<MeshNodeOptions> {
  const real = createRealEnvironment()
  const clock = { monotonicMs: () => real.clock.monotonicMs(), wallMs: () => real.clock.wallMs() + offsetMs }
  return { environment: { ...real, clock } }
}

const goldOf = (node: MeshNode) => node.storage('bank').quantity('gold')

/** The mesh of `hub` has 100 gold and a backup. */
async function backedUp(t: Test) {
  const mesh = new LoopbackMesh(t)
  const pathOf = (name: string) => join(mesh.directory, name)
  const start = (name: string, peers: readonly MeshNode[], options: Partial<MeshNodeOptions> = {}) =>
    mesh.start(name, { raft: RAFT, role: 'member', peers: peers.map(({ address }) => address), ...options })
  /** Resolves once the server has the Raft log too. */
  const joined = async (name: string, peer: MeshNode, options: Partial<MeshNodeOptions> = {}) => {
    const node = await start(name, [peer], options)
    await node.ready
    await node.storages.get('bank', { linearizable: true, ...PATIENT })
    return node
  }
  const backUp = async (node: MeshNode, name: string) => {
    const served = await serve(node)
    t.match(await served.run(['backup', 'create', pathOf(name)]), { exitCode: 0 })
    await served.admin.close()
  }
  /** A server joins, deposits 7 gold, and is stopped with its directory. */
  const visit = async (name: string, peer: MeshNode, options: Partial<MeshNodeOptions> = {}) => {
    const node = await joined(name, peer, options)
    const before = goldOf(peer)
    node.storage('bank').deposit('gold', 7)
    await until(() => goldOf(peer), { is: before + 7n })
    await node.stop()
  }
  const restore = async (lost: MeshNode, name: string) => {
    await lost.stop()
    rmSync(pathOf('hub'), { recursive: true })
    const words = ['backup', 'restore', pathOf(name), '--whole-mesh', '--yes', '--data-dir', pathOf('hub')]
    t.match(await silo(words), { exitCode: 0 })
    const node = await mesh.start('hub', { raft: RAFT })
    await node.ready
    return node
  }
  const hub = await mesh.start('hub', { found: true, raft: RAFT })
  await hub.storages.create({ id: 'bank' }, PATIENT)
  await hub.storage('bank').deposit('gold', 100).durable
  await backUp(hub, 'first')
  return { hub, pathOf, start, joined, backUp, visit, restore }
}

t.test(
  'servers that joined after the backup are refused whatever their clocks say, and begin anew',
  async (t) => {
    const { hub, joined, pathOf, restore, start, visit } = await backedUp(t)
    await visit('match', hub)
    await visit('ahead', hub, withClock(YEAR_MS))
    await visit('copied', hub, withClock(YEAR_MS))
    cpSync(pathOf('copied'), pathOf('copy'), { recursive: true })
    const restored = await restore(hub, 'first')
    const member = await joined('member', restored)
    const returning = [
      await start('match', [restored]),
      await start('ahead', [member], withClock(YEAR_MS)),
      await start('copied', [member], { dataDir: pathOf('copy') }),
    ]
    for (const node of returning) {
      await t.rejects(node.ready, REFUSED)
      await node.stop()
    }
    const anew = await joined('match', restored)
    t.same([restored, member, anew].map(goldOf), [100n, 100n, 100n])
    t.equal((await anew.storage('bank').take('gold', 200, PATIENT)).amount, 100n)
  },
)

t.test(
  'an empty directory is admitted although it began before the restore, or its clock says so',
  async (t) => {
    const { hub, joined, restore, start } = await backedUp(t)
    const early = await start('early', [])
    await early.storage('bank').deposit('gold', 5).durable
    await early.stop()
    const restored = await restore(hub, 'first')
    const behind = await joined('behind', restored, withClock(-YEAR_MS))
    const nodes = [restored, behind, await joined('early', behind)]
    await until(() => nodes.map(goldOf), { is: [105n, 105n, 105n] })
    await behind.stop()
    t.equal(goldOf(await joined('behind', restored, withClock(-YEAR_MS))), 105n, 'and again after a restart')
  },
)

t.test('a second restore refuses the servers of both earlier meshes', async (t) => {
  const { backUp, hub, restore, start, visit } = await backedUp(t)
  await visit('first-match', hub, withClock(YEAR_MS))
  const once = await restore(hub, 'first')
  await backUp(once, 'second')
  await visit('second-match', once, withClock(YEAR_MS))
  const twice = await restore(once, 'second')
  for (const name of ['first-match', 'second-match'])
    await t.rejects((await start(name, [twice])).ready, REFUSED)
  t.equal(goldOf(twice), 100n)
})

t.test('a new server carries no write of a former one into the restored mesh', async (t) => {
  const { hub, restore, start, visit } = await backedUp(t)
  await visit('match', hub)
  const restored = await restore(hub, 'first')
  const match = await start('match', [])
  const misled = await start('misled', [match])
  await until(() => goldOf(misled), { is: 107n })
  // The restored server dials, so that the new one need not be started again.
  await restored.stop()
  const dialling = await start('hub', [misled], { role: 'voter' })
  await until(() => misled.status().standing, { is: 'left' })
  await misled.stop()

  const racing = await start('racing', [match, dialling])
  await racing.ready.catch(() => undefined)
  await until(() => racing.status().standing === 'left' || goldOf(racing) === 100n)
  t.equal(goldOf(dialling), 100n)
})

t.test('a restored server that still waits for a kept one refuses a former one', async (t) => {
  const { backUp, hub, joined, pathOf, start, visit } = await backedUp(t)
  const kept = await joined('kept', hub)
  await backUp(hub, 'second')
  await kept.stop()
  await visit('match', hub)
  await hub.stop()
  rmSync(pathOf('hub'), { recursive: true })
  const words = ['backup', 'restore', pathOf('second'), '--whole-mesh', '--keep', 'kept', '--yes']
  t.match(await silo([...words, '--data-dir', pathOf('hub')]), { exitCode: 0 })
  const restored = await start('hub', [], { role: 'voter' })
  await t.rejects((await start('match', [restored])).ready, REFUSED)
  await start('kept', [restored])
  await until(() => restored.raft.view()?.peers.length, { is: 2 })
  t.equal(goldOf(restored), 100n)
})

t.test('servers that join a restored mesh find no difference in the settings', async (t) => {
  const mesh = new LoopbackMesh(t)
  const settings = { raft: RAFT, itemNamespace: 'mygame' }
  const [backup, dataDir] = [join(mesh.directory, 'backup'), join(mesh.directory, 'restored')]
  const hub = await mesh.start('hub', { ...settings, found: true })
  await hub.storages.create({ id: 'bank' }, PATIENT)
  const served = await serve(hub)
  t.match(await served.run(['backup', 'create', backup]), { exitCode: 0 })
  await served.admin.close()
  await hub.stop()
  t.match(await silo(['backup', 'restore', backup, '--whole-mesh', '--yes', '-d', dataDir]), { exitCode: 0 })
  const { logger, warnings } = warningsOf()
  const port = await freePort()
  const zone = await mesh.start('zone', { ...settings, logger, peers: [`ws://127.0.0.1:${port}`] })
  await mesh.start('hub', {
    ...settings,
    dataDir,
    listen: { host: '127.0.0.1', port },
    peers: [zone.address],
  })
  await zone.ready
  t.notMatch(warnings.join(), /must be equal/)
})
