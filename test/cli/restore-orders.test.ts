import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { RAFT } from '../node/mesh.js'
import { temporaryDirectory } from './harness.js'
import { eventually, type Served, serve, servedThree } from './served.js'

type Name = 'a' | 'b' | 'c'
const PATIENT = { timeoutMs: 60_000 }

/**
 * Backs the servers up in the given order, and then destroys all. Before each backup, every server deposits 10 diamonds
 * and one anchor is created, so each backup holds writes of all servers that the earlier ones lack.
 */
async function lostMesh(t: Test, oldestFirst: readonly Name[]) {
  const { mesh, ...servers } = await servedThree(t)
  const backups = await temporaryDirectory(t)
  const backupOf = (name: Name) => join(backups, name)
  const anchors: string[] = []
  for (const [x, name] of oldestFirst.entries()) {
    for (const { node } of Object.values(servers)) {
      node.storage('vault').deposit('diamond', 10)
      await node.flush('STRONG', PATIENT)
    }
    const place = { storage: 'vault', world: 'overworld', position: { x, y: 0, z: 0 } }
    anchors.push((await servers[name].node.anchors.create(place, PATIENT)).id)
    t.match(await servers[name].run(['backup', 'create', backupOf(name)]), { exitCode: 0 })
  }
  const ports = new Map(Object.entries(servers).map(([name, { node }]) => [name, node.identity.port]))
  await Promise.all(Object.values(servers).map(({ node }) => node.stop()))
  for (const { dataDir } of Object.values(servers)) rmSync(dataDir, { recursive: true })
  const restore = (name: Name, words: readonly string[]) => servers[name].run(['backup', 'restore', ...words])
  const start = async (name: Name, options = {}) =>
    serve(
      await mesh.start(name, {
        raft: RAFT,
        listen: { host: '127.0.0.1', port: ports.get(name)! },
        ...options,
      }),
    )
  return { anchors, backupOf, restore, start }
}

async function takeOver(servers: readonly Served[]): Promise<void> {
  for (const server of servers) {
    await eventually(() => !server.node.status().numberingHeld)
    await eventually(async () => (await server.run(['take-over'])).exitCode === 0)
  }
}

/** Every server is in the group and has the anchors, and exactly these diamonds can be withdrawn with their rights. */
async function expectWorking(
  t: Test,
  servers: readonly Served[],
  anchors: readonly string[],
  diamonds: bigint,
) {
  for (const { node } of servers) {
    await eventually(() => node.raft.view()?.peers.length === servers.length)
    for (const id of anchors) t.match(await node.anchors.get(id, { linearizable: true, ...PATIENT }), { id })
  }
  const vault = servers[0]!.node.storage('vault')
  await eventually(() => vault.withdraw('diamond', diamonds, { mode: 'backed' }).catch(() => undefined))
  await eventually(async () => (await servers[0]!.run(['audit'])).exitCode === 0)
  t.equal(vault.quantity('diamond'), 0n)
}

for (const oldestFirst of [
  ['a', 'b'],
  ['b', 'a'],
] as const) {
  t.test(`a recovers the mesh and keeps b, when the backup of ${oldestFirst[1]} is the newer`, async (t) => {
    const { anchors, backupOf, restore, start } = await lostMesh(t, oldestFirst)
    t.match(await restore('a', [backupOf('a'), '--whole-mesh', '--keep', 'b', '--yes']), { exitCode: 0 })
    const a = await start('a')
    t.match(await restore('b', [backupOf('b')]), { exitCode: 0, stderr: /exist twice/ })
    const b = await start('b')
    await takeOver([b])
    await expectWorking(t, [a, b], anchors.slice(0, oldestFirst.indexOf('a') + 1), 60n)
  })
}

for (const [oldestFirst, startOrder] of [
  [
    ['a', 'c', 'b'],
    ['a', 'c', 'b'],
  ],
  [
    ['b', 'a', 'c'],
    ['c', 'b', 'a'],
  ],
] as const) {
  t.test(`the backups of ${oldestFirst} are restored and started as ${startOrder}`, async (t) => {
    const { anchors, backupOf, restore, start } = await lostMesh(t, oldestFirst)
    const all = startOrder.map(backupOf)
    for (const [words, stderr] of [
      [all, /go with --whole-mesh/],
      [[...all, '--whole-mesh'], /name it with --server/],
      [[...all, '--whole-mesh', '--server', 'd'], /none of these backups/],
      [[...all, all[0]!, '--whole-mesh'], /both backups of/],
    ] as const)
      t.match(await restore('a', words), { stdout: '', stderr })
    const servers: Served[] = []
    for (const name of startOrder) {
      if (name === oldestFirst[2] && servers.length > 0) {
        t.match(await restore(name, [...all, '--whole-mesh', '--server', name, '--yes']), {
          exitCode: 77,
          stderr: /stop it until this restore is done/,
        })
        await Promise.all(servers.splice(0).map(({ node }) => node.stop()))
      }
      t.match(await restore(name, [...all, '--whole-mesh', '--server', name, '--yes']), {
        exitCode: 0,
        stderr: new RegExp(`backup of ${oldestFirst[2]} has the latest`),
      })
      servers.push(await start(name))
    }
    for (const name of startOrder.slice(0, startOrder.indexOf(oldestFirst[2])))
      servers.push(await start(name))
    await takeOver(servers)
    await expectWorking(t, servers, anchors, 90n)
  })
}

t.test(
  'a mesh that has lost its group to single restores is not healthy, and a recovery rescues it',
  async (t) => {
    const { anchors, backupOf, restore, start } = await lostMesh(t, ['a', 'b', 'c'])
    const servers: Served[] = []
    for (const name of ['a', 'b', 'c'] as const) {
      t.match(await restore(name, [backupOf(name)]), { exitCode: 0 })
      servers.push(await start(name))
    }
    await takeOver(servers)
    for (const server of servers)
      t.match(await server.run(['doctor']), { exitCode: 1, stdout: /in no strong group.*raft\s+recover/s })
    await servers.pop()!.node.stop()
    servers.push(await start('c', { recoverRaft: 'accept-data-loss' }))
    await expectWorking(t, servers, anchors, 90n)
  },
)
