import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { SeededRandom } from '../../src/base/util/seeded-random.js'
import { temporaryDirectory } from '../cli/harness.js'
import { type Served, serve, servedThree } from '../cli/served.js'
import { RAFT } from '../node/loopback-mesh.js'
import { RUN_SEED } from '../seeds.js'
import { until } from '../until.js'

type Name = 'a' | 'b' | 'c'
const NAMES = ['a', 'b', 'c'] as const
/** What the three servers add to the vault before each backup. */
const DIAMONDS_A_ROUND = 21n
const PATIENT = { timeoutMs: 60_000 }

/**
 * Backs the servers up in the given order, and then destroys all. Before each backup, every server deposits 10 diamonds
 * and withdraws 3 of them, and one anchor is created, so each backup holds writes of all servers that the earlier ones lack.
 */
async function lostMesh(t: Test, oldestFirst: readonly Name[]) {
  const { mesh, ...servers } = await servedThree(t)
  const backups = await temporaryDirectory(t)
  const backupOf = (name: Name) => join(backups, name)
  const anchors: string[] = []
  for (const [x, name] of oldestFirst.entries()) {
    for (const { node } of Object.values(servers)) {
      node.storage('vault').deposit('diamond', 10)
      await until(() =>
        node
          .storage('vault')
          .withdraw('diamond', 3, { mode: 'backed' })
          .catch(() => undefined),
      )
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

async function reclaim(servers: readonly Served[]): Promise<void> {
  for (const server of servers) {
    await until(() => !server.node.status().numberingHeld)
    await until(async () => (await server.run(['reclaim'])).exitCode, { is: 0 })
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
    await until(() => node.raft.view()?.peers.length === servers.length)
    for (const id of anchors) t.match(await node.anchors.get(id, { linearizable: true, ...PATIENT }), { id })
  }
  const vault = servers[0]!.node.storage('vault')
  await until(() => vault.withdraw('diamond', diamonds, { mode: 'backed' }).catch(() => undefined))
  await until(async () => (await servers[0]!.run(['audit'])).exitCode, { is: 0 })
  t.equal(vault.quantity('diamond'), 0n)
  // A loaded machine may cause a warning about the event loop or the disk, and nothing else.
  await until(async () =>
    (await servers[0]!.json(['doctor'])).findings.every(({ check }: { check: string }) =>
      /event_loop|disk/.test(check),
    ),
  )
}

t.test('several backups are refused unless the command can restore them', async (t) => {
  const { backupOf, restore, start } = await lostMesh(t, ['a', 'b'])
  const both = [backupOf('a'), backupOf('b')]
  for (const [words, stderr] of [
    [both, /go with --whole-mesh/],
    [[...both, '--whole-mesh'], /name it with --server/],
    [[...both, '--whole-mesh', '--server', 'd'], /none of these backups/],
    [[...both, both[0]!, '--whole-mesh'], /both backups of/],
    [[both[0]!, '--whole-mesh', '--keep', 'd'], /knows no other server of that name/],
    [[both[0]!, '--whole-mesh'], /exist twice.*not confirmed/s],
  ] as const)
    t.match(await restore('a', words), { stdout: /^$/, stderr })
  t.match(await restore('a', [...both, '--whole-mesh', '--server', 'a', '--yes']), { exitCode: 0 })
  await start('a')
  t.match(await restore('b', [...both, '--whole-mesh', '--server', 'b', '--yes']), {
    exitCode: 77,
    stderr: /stop it until this restore is done/,
  })
})

/** All backups are given together, or one is chosen with --keep, or the servers return as copies and one recovers the group. */
const WAYS = ['together', 'keep', 'recover'] as const

/** The seed draws which servers have a backup, their ages, the recovering server and the order of the starts. */
function draw(seed: number) {
  const random = new SeededRandom(seed)
  const oldestFirst = random.shuffle(NAMES).slice(0, random.pick([1, 2, 2, 3, 3, 3]))
  const startOrder = random.shuffle(oldestFirst)
  return { way: WAYS[seed % WAYS.length]!, oldestFirst, startOrder, chosen: random.pick(oldestFirst) }
}

// SILO_TEST_RESTORES=100-130 draws other orders.
const [FIRST_SEED = 1, LAST_SEED = FIRST_SEED] = (
  process.env.SILO_TEST_RESTORES ?? `${RUN_SEED}-${RUN_SEED + 5}`
)
  .split('-')
  .map(Number)
for (let seed = FIRST_SEED; seed <= LAST_SEED; seed++) {
  const { chosen, oldestFirst, startOrder, way } = draw(seed)
  t.test(
    `seed ${seed}: the backups of ${oldestFirst} are restored by ${way} (${chosen}), and started as ${startOrder}`,
    async (t) => {
      const { anchors, backupOf, restore, start } = await lostMesh(t, oldestFirst)
      const wordsFor = (name: Name) => {
        if (way === 'together')
          return [...startOrder.map(backupOf), '--whole-mesh', '--server', name, '--yes']
        if (way === 'recover' || name !== chosen) return [backupOf(name)]
        const kept = startOrder.flatMap((other) => (other === name ? [] : ['--keep', other]))
        return [backupOf(name), '--whole-mesh', ...kept, '--yes']
      }
      for (const name of startOrder) t.match(await restore(name, wordsFor(name)), { exitCode: 0 })
      const servers = new Map<Name, Served>()
      const lost = NAMES.filter((name) => !startOrder.includes(name))
      // Without --whole-mesh, a restored server inherits only after this period, which is an hour by default.
      const grace = way === 'recover' && lost.length > 0 ? { formerGraceMs: 5_000 } : {}
      for (const name of startOrder) servers.set(name, await start(name, grace))
      if (way === 'recover') {
        t.not(
          (await servers.get(chosen)!.run(['doctor'])).exitCode,
          0,
          'a mesh without a group is not healthy',
        )
        await servers.get(chosen)!.node.stop()
        const recover = () => start(chosen, { ...grace, recoverRaft: 'accept-data-loss' })
        await t.rejects(recover(), { code: 'CONFIG_INVALID', message: /--whole-mesh/ })
        // A copy of a directory has no such mark.
        rmSync(join(servers.get(chosen)!.dataDir, 'restored-alone'))
        const recovered = await recover()
        servers.set(chosen, recovered)
        if (lost.length > 0)
          await until(async () => (await recovered.run(['members', 'retire', ...lost, '--yes'])).exitCode, {
            is: 0,
          })
      }
      if (way !== 'together') await reclaim([...servers.values()])
      const logOf = way === 'together' ? oldestFirst.at(-1)! : chosen
      const diamonds = DIAMONDS_A_ROUND * BigInt(oldestFirst.length)
      await expectWorking(
        t,
        [...servers.values()],
        anchors.slice(0, oldestFirst.indexOf(logOf) + 1),
        diamonds,
      )
    },
  )
}
