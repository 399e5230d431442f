/** All times here are virtual. */
import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { FAULTS, GEM, network, SICK_MS } from './network.js'

const KEEPERS = [['lobby', 'mine', 'farm'], { kind: 'keeper' }] as const

for (const [fault, strike] of Object.entries(FAULTS))
  t.test(`a take does not wait for a holder whose disk is ${fault}`, async (t) => {
    const { healthOf, logs, mesh, servers } = await network(t)
    await mesh.passUntil(servers.lobby!.node.storage('vault').deposit(GEM, 50).reached('STRONG'))
    strike(mesh, 'lobby')
    servers.lobby!.node.storage('other').deposit(GEM, 1)
    await mesh.pass(SICK_MS)
    const take = () => mesh.passUntil(servers.mine!.node.storage('vault').take(GEM, 5), { timeoutMs: 200 })
    t.match((await take()).shortfall?.locked?.holders, [{ serverId: 'lobby', state: 'away' }])
    t.match(healthOf('lobby').findings[0], { check: 'journal', severity: 'failure', message: /disk/ })
    mesh.heal()
    await mesh.pass(10_000)
    t.equal((await take()).amount, 5n)
    t.equal(healthOf('lobby').findings.filter(({ check }) => check === 'journal').length, 0)
    t.match(
      logs.filter((line) => /logins and moves/.test(line)),
      [/steps aside/, /works again/],
    )
  })

t.test('a take asks a holder that has just timed out last, for any item', async (t) => {
  const { mesh, servers } = await network(t, [...KEEPERS[0]], { kind: 'keeper' })
  for (const item of [GEM, 'game:ore'])
    for (const [name, amount] of [
      ['lobby', 600],
      ['farm', 400],
    ] as const) {
      void servers[name]!.node.storage('vault').preload({ signal: new AbortController().signal })
      servers[name]!.node.storage('vault').deposit(item, amount)
    }
  await mesh.pass(1_000)
  mesh.stallDisk('lobby')
  const take = (item: string, timeoutMs: number) =>
    mesh.passUntil(servers.mine!.node.storage('vault').take(item, 10), { timeoutMs })
  t.equal((await take(GEM, 2_500)).amount, 10n)
  t.equal((await take('game:ore', 200)).amount, 10n)
})

for (const [fault, strike] of Object.entries({
  low: (mesh) => mesh.fillDisk('mine', { freeBytes: 50e6 }),
  slow: (mesh) => mesh.stallDisk('mine', { syncMs: 2_000 }),
} satisfies Record<string, (typeof FAULTS)['full']>))
  t.test(
    `a keeper whose disk is ${fault} gives its rights away, and gets them back when it is well`,
    async (t) => {
      const { healthOf, mesh, servers } = await network(t, [...KEEPERS[0]], KEEPERS[1])
      const vaults = (generation: string) =>
        Array.from({ length: 12 }, (_, number) => `${generation}:${number}`)
      const fill = async (generation: string) => {
        for (const vault of vaults(generation)) {
          servers.farm!.node.storage(vault).deposit(GEM, 10)
          await mesh.pass(2_500)
        }
      }
      const held = (generation: string) =>
        vaults(generation).filter((vault) => servers.mine!.node.storage(vault).takeable(GEM, {}) > 0n).length
      for (const vault of vaults('early')) servers.mine!.node.storage(vault).deposit(GEM, 10)
      t.equal(held('early'), 12)
      strike(mesh)
      await fill('meanwhile')
      for (const vault of vaults('own')) servers.mine!.node.storage(vault).deposit(GEM, 10)
      await fill('late')
      t.strictSame(['early', 'meanwhile', 'own', 'late'].map(held), [0, 0, 0, 0])
      t.match(healthOf('mine').findings[0], {
        message: fault === 'low' ? /MiB are free/ : /disk of this server/,
      })
      mesh.heal()
      await mesh.pass(65_000)
      t.ok(coreOf(servers.farm!.node).view.heardKeepers().includes('mine'))
      t.equal(healthOf('mine').verdict, 'healthy')
    },
  )

t.test('servers whose disks are all slow do not take their own for the slower one', async (t) => {
  const names = ['lobby', 'mine', 'farm', 'arena', 'nether']
  const { mesh, servers } = await network(t, names, KEEPERS[1])
  for (const [place, name] of names.entries()) mesh.stallDisk(name, { syncMs: 1_600 + 200 * place })
  const judged = new Set<string>()
  for (let second = 0; second < 40; second++) {
    for (const name of names) servers[name]!.node.storage('vault').deposit(GEM, 1)
    await mesh.pass(1_000)
    for (const name of names) if (coreOf(servers[name]!.node).disk.health.isSlowerThanPeers) judged.add(name)
  }
  t.same([...judged], [], 'such a server would give its rights away, and refuse slow logins')
  t.equal(coreOf(servers.lobby!.node).disk.health.condition, 'slow')
  mesh.heal()
})

t.test('a frozen process is not blamed on its disk', async (t) => {
  const { logIn, logs, mesh } = await network(t)
  const ann = await logIn('mine', 'ann')
  for (let freeze = 0; freeze < 4; freeze++) {
    ann.session.storage('vault').insert(GEM, 1)
    await mesh.pass(0.1)
    await mesh.freeze('mine', 12_000)
    await mesh.pass(100)
  }
  t.notOk(ann.session.signal.aborted)
  t.strictSame(
    logs.filter((line) => /disk/.test(line)),
    [],
  )
})

t.test('a stop stores the last saves, and ends although a write hangs', async (t) => {
  const { logIn, mesh, servers, start } = await network(t, ['mine'])
  const ann = await logIn('mine', 'ann')
  let stops = 0
  servers.mine!.node.on('stopped', () => stops++)
  mesh.stallDisk('mine')
  ann.state.seconds = 7
  await t.rejects(mesh.passUntil(servers.mine!.stop(), { timeoutMs: 20_000 }), {
    code: 'DISK_FAILED',
    message: /disk of this server has not answered for 18 s/,
  })
  mesh.heal()
  await mesh.pass(10_000)
  t.equal(stops, 1)
  await start('mine')
  t.equal((await logIn('mine', 'ann')).state.seconds, 7)
})

t.test('a stop ends although a write hangs, whatever the server has to tell its peers', async (t) => {
  for (const [name, depart] of [
    ['lobby', false],
    ['mine', false],
    ['mine', true],
  ] as const) {
    const { mesh, servers } = await network(t)
    mesh.stallDisk(name)
    await t.rejects(mesh.passUntil(servers[name]!.node.stop({ depart }), { timeoutMs: 30_000 }), {
      code: 'DISK_FAILED',
    })
  }
})

t.test('a server counts its logins, sessions and short takes', async (t) => {
  const { logIn, mesh, servers } = await network(t)
  const ann = await logIn('mine', 'ann')
  await mesh.passUntil(servers.mine!.loadChunk('0,0'))
  await mesh.passUntil(ann.session.storage('vault').take(GEM, 1))
  await mesh.passUntil(servers.mine!.node.storage('vault').take(GEM, 1, { machine: 'press' }))
  mesh.fillDisk('mine')
  await t.rejects(logIn('mine', 'bob'))
  const { playerCounts, saves } = coreOf(servers.mine!.node)
  const counted = (counts: typeof playerCounts.logins | typeof playerCounts.shortTakes) =>
    counts.list().filter(([, count]) => count > 0)
  t.strictSame(counted(playerCounts.logins), [
    [['player', 'opened'], 1],
    [['player', 'DISK_FULL'], 1],
    [['world', 'opened'], 1],
  ])
  t.strictSame(counted(playerCounts.shortTakes), [
    [['player', 'storage-lacks'], 1],
    [['machine', 'storage-lacks'], 1],
  ])
  t.strictSame(saves.status.openSessions(), { player: 1, world: 1 })
})
