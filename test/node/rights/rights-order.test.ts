import t from 'tap'
import type { Storage } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const COAL = 'minecraft:coal'
const TICK_MS = 50

/** Linked servers, the first of which has deposited the coal and so holds all rights. */
async function vaults(mesh: TestMesh, coal: number, names = ['a', 'b']) {
  const all = []
  for (const name of names) all.push((await mesh.start(name)).storage('vault'))
  all[0]!.deposit(COAL, coal)
  await mesh.pass(3_000)
  return all as [Storage, Storage, ...Storage[]]
}

async function everyTick(mesh: TestMesh, ticks: number, poll: () => unknown): Promise<void> {
  for (let tick = 0; tick < ticks; tick++) {
    poll()
    await mesh.pass(TICK_MS)
  }
}

/** A hopper whose container is full asks how much it could take, and takes nothing. */
const blockedHopper = (vault: Storage) => vault.transaction().extract(COAL, 64)

const recipeWith = (ingredient: string) => (vault: Storage) => {
  try {
    vault.batch([COAL, ingredient].map((item) => ({ item, withdraw: 10 })))
  } catch (error) {
    if ((error as { code: string }).code !== 'INSUFFICIENT_RIGHTS') throw error
  }
}

const BLOCKED: Record<string, (vault: Storage) => unknown> = {
  'a full hopper': blockedHopper,
  'a recipe with too little sand': recipeWith('sand'),
  'a recipe with an unknown ingredient': recipeWith('never_seen'),
}

for (const [name, poll] of Object.entries(BLOCKED)) {
  for (const names of [
    ['a', 'b'],
    ['b', 'a'],
  ]) {
    t.test(`${name} on ${names[1]} keeps nothing from waiting calls or from spending pollers`, async (t) => {
      await using mesh = new TestMesh()
      const [vault, blocked] = await vaults(mesh, 20, names)
      vault.deposit('sand', 1)
      await everyTick(mesh, 10, () => poll(blocked))
      const taking = vault.take(COAL, 5, { timeoutMs: 400 })
      await everyTick(mesh, 10, () => poll(blocked))
      t.equal((await taking).amount, 5n)
      await everyTick(mesh, 60, () => [poll(blocked), vault.tryWithdraw(COAL, 1)])
      t.equal(vault.quantity(COAL), 0n)
    })
  }
}

const SPENDING: Record<string, { turns: number; poll: (vault: Storage) => unknown }> = {
  'a poller': { turns: 2, poll: (vault) => vault.tryWithdraw(COAL, 2) },
  'a poller beside a full hopper': {
    turns: 2,
    poll: (vault) => [blockedHopper(vault), vault.tryWithdraw(COAL, 2)],
  },
  'a working hopper': {
    turns: 10,
    poll(vault) {
      using transaction = vault.transaction()
      transaction.extract(COAL, 64)
      transaction.commit()
    },
  },
}
/** A full hopper keeps the rights for a second, and the next server then has to ask again. */
const TICKS_PER_TURN = 28

for (const [name, { poll, turns }] of Object.entries(SPENDING)) {
  t.test(`${name} gets its turn although nine servers with full hoppers want theirs`, async (t) => {
    await using mesh = new TestMesh()
    const [vault, ...blocked] = await vaults(mesh, 8, [...'zabcdefghi'])
    await everyTick(mesh, 10, () => blocked.map(blockedHopper))
    await everyTick(mesh, turns * TICKS_PER_TURN, () => [blocked.map(blockedHopper), poll(vault)])
    t.ok(vault.quantity(COAL) < 8n)
  })
}

t.test('a hopper that left its rights unused gets them again once it can spend', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = await vaults(mesh, 20)
  await everyTick(mesh, 30, () => blockedHopper(b))
  await mesh.passUntil(a.take(COAL, 20))
  a.deposit(COAL, 20)
  await everyTick(mesh, 120, () => {
    using transaction = b.transaction()
    transaction.extract(COAL, 64)
    transaction.commit()
  })
  t.equal(a.quantity(COAL), 0n)
})

t.test('a full hopper keeps no reserve from a server that only withdraws', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = await vaults(mesh, 40)
  await everyTick(mesh, 600, () => blockedHopper(b))
  a.withdrawNow(COAL, 4, { mode: 'optimistic' })
  await everyTick(mesh, 10, () => blockedHopper(b))
  t.equal(a.withdrawNow(COAL, 2).kind, 'backed')
})

t.test('a duplicate deposit is taken back although a full hopper holds the rights', async (t) => {
  await using mesh = new TestMesh()
  const [a, b, c] = await vaults(mesh, 1, ['a', 'b', 'c'])
  for (const vault of [b, c!]) vault.deposit(COAL, 10, { operationId: 'order-1' })
  await everyTick(mesh, 1_200, () => blockedHopper(a))
  t.equal(a.quantity(COAL), 11n)
})

t.test('a take is not left short by the reserves of idle servers', async (t) => {
  await using mesh = new TestMesh()
  const all = await vaults(mesh, 1, [...'abcdefgh'])
  await mesh.pass(9_000)
  const short = []
  for (const [round, holder] of all.entries()) {
    const items = [...'wxyz'].map((letter) => `ore_${letter}${round}`)
    for (const item of items) holder.deposit(item, 100)
    await mesh.pass(200)
    await everyTick(mesh, 3, () => all.map((vault) => items.map((item) => vault.tryWithdraw(item, 2))))
    await mesh.pass(2_000)
    for (const item of items) {
      const visible = all[7]!.quantity(item)
      if ((await mesh.passUntil(all[7]!.take(item, visible))).amount < visible) short.push(item)
    }
  }
  t.same(short, [])
})

t.test('a backed withdrawal outwaits a split, unless its signal fires', async (t) => {
  await using mesh = new TestMesh()
  const [, b] = await vaults(mesh, 64)
  mesh.cut('a', 'b')
  await mesh.pass(60_000)
  const abort = new AbortController()
  const patient = { mode: 'backed', timeoutMs: 60_000 } as const
  const aborted = t.rejects(b.withdraw(COAL, 10, { ...patient, signal: abort.signal }), { code: 'ABORTED' })
  const waiting = b.withdraw(COAL, 4, patient)
  await mesh.pass(500)
  abort.abort()
  mesh.heal()
  await mesh.passUntil(Promise.all([aborted, waiting]))
  await mesh.pass(1_000)
  t.equal(b.quantity(COAL), 60n)
})

t.test('a backed withdrawal that ran out of time fetches the rights for its retry', async (t) => {
  await using mesh = new TestMesh()
  const [, b] = await vaults(mesh, 64)
  const attempt = () => b.withdraw(COAL, 10, { mode: 'backed', timeoutMs: 0.01 })
  await t.rejects(mesh.passUntil(attempt()), { code: 'INSUFFICIENT_RIGHTS' })
  await mesh.pass(500)
  t.equal((await mesh.passUntil(attempt())).amount, 10n)
})

t.test(
  'a backed withdrawal with a timeout of 0 still gets rights that are one round trip away',
  async (t) => {
    await using mesh = new TestMesh()
    const [, b] = await vaults(mesh, 64)
    t.equal((await mesh.passUntil(b.withdraw(COAL, 10, { mode: 'backed', timeoutMs: 0 }))).amount, 10n)
  },
)

t.test("with durability 'sync', what a drain has removed stays removed after a crash", async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a', { durability: 'sync' })).storage('vault')
  vault.deposit(COAL, 64)
  await mesh.pass(1_000)
  t.match((await mesh.passUntil(vault.drain())).removed, [{ amount: 64n }])
  mesh.crash('a')
  t.equal((await mesh.start('a')).storage('vault').quantity(COAL), 0n)
})

for (const [relayHosts, taken] of [
  [[], [0n, 64n]],
  [['nether'], [64n, 0n]],
] as const) {
  t.test(`a world's rights move only through its hosts: the relay hosts [${relayHosts}]`, async (t) => {
    await using mesh = new TestMesh()
    const chests = []
    for (const name of 'ab')
      chests.push(
        (await mesh.start(name, { keeper: false, worlds: ['nether'] })).storage('chest', { world: 'nether' }),
      )
    await mesh.start('c', { keeper: false, worlds: [...relayHosts] })
    const [a, b] = chests as [Storage, Storage]
    a.deposit(COAL, 64)
    await mesh.pass(5_000)
    mesh.cut('a', 'b')
    await mesh.pass(20_000)
    const amounts = []
    for (const chest of [b, a]) amounts.push((await mesh.passUntil(chest.take(COAL, 64))).amount)
    t.same(amounts, taken)
  })
}

t.test('a signal that has already fired stops a withdrawal in either mode', async (t) => {
  await using mesh = new TestMesh()
  const [vault] = await vaults(mesh, 10)
  for (const mode of ['optimistic', 'backed'] as const)
    await t.rejects(vault.withdraw(COAL, 1, { mode, signal: AbortSignal.abort() }), { code: 'ABORTED' })
  t.equal(vault.quantity(COAL), 10n)
})
