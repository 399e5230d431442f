import t from 'tap'
import type { Storage } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const COAL = 'minecraft:coal'
const SAND = 'minecraft:sand'
const TICK_MS = 50

/** Linked servers, the first of which has deposited the stock and so holds all rights. */
async function vaults(mesh: TestMesh, stock: Record<string, number>, names = ['a', 'b']) {
  const nodes = []
  for (const name of names) nodes.push(await mesh.start(name, { keeper: false }))
  const all = nodes.map((node) => node.storage('vault'))
  for (const [item, amount] of Object.entries(stock)) all[0]!.deposit(item, amount)
  await mesh.pass(3_000)
  return all as [Storage, Storage, ...Storage[]]
}

function attempt(write: () => unknown): boolean {
  try {
    write()
    return true
  } catch (error) {
    if ((error as { code: string }).code !== 'INSUFFICIENT_RIGHTS') throw error
    return false
  }
}

const POLLS: Record<string, (vault: Storage, amount: number) => boolean> = {
  tryWithdraw: (vault, amount) => vault.tryWithdraw(COAL, amount) !== undefined,
  'tryWithdraw with options': (vault, amount) =>
    vault.tryWithdraw(COAL, amount, { by: 'hopper' }) !== undefined,
  extract(vault, amount) {
    using transaction = vault.transaction()
    const taken = transaction.extract(COAL, amount)
    transaction.commit()
    return taken === BigInt(amount)
  },
  batch: (vault, amount) =>
    attempt(() =>
      vault.batch([
        { item: COAL, withdraw: amount },
        { item: COAL, deposit: amount, storage: 'kiln' },
      ]),
    ),
}

for (const [name, poll] of Object.entries(POLLS)) {
  for (const amount of [1, 64]) {
    t.test(`${name} of ${amount} succeeds within five ticks, and from then on`, async (t) => {
      await using mesh = new TestMesh()
      const [, vault] = await vaults(mesh, { [COAL]: 1_000_000 })
      const failed = []
      for (let tick = 0; tick < 400; tick++) {
        if (!poll(vault, amount)) failed.push(tick)
        await mesh.pass(TICK_MS)
      }
      t.equal(failed[0], 0, 'the rights were elsewhere at first')
      t.same(
        failed.filter((tick) => tick >= 5),
        [],
      )
    })
  }
}

t.test('two servers that poll for a small stock both get some, and all of it is taken', async (t) => {
  for (const names of [
    ['a', 'b'],
    ['b', 'a'],
  ]) {
    await using mesh = new TestMesh()
    const all = await vaults(mesh, { [COAL]: 60 }, names)
    const got = [0, 0]
    for (let tick = 0; tick < 100; tick++) {
      for (const [index, vault] of all.entries()) if (vault.tryWithdraw(COAL, 1)) got[index]! += 1
      await mesh.pass(TICK_MS)
    }
    t.equal(got[0]! + got[1]!, 60)
    t.ok(Math.min(...got) >= 10, got.join(' and '))
  }
})

t.test('pollers that each hold a part do not exchange the same rights for ever', async (t) => {
  for (const offsetMs of [0, 25]) {
    await using mesh = new TestMesh()
    const [a, b] = await vaults(mesh, { [COAL]: 50, [SAND]: 1 })
    b.deposit(COAL, 50)
    b.deposit('clay', 1)
    await mesh.pass(1_000)
    const recipe = [SAND, 'clay'].map((item) => ({ item, withdraw: 1 }))
    const done = { stacks: 0, recipes: 0 }
    for (let tick = 0; tick < 20; tick++) {
      for (const vault of [a, b]) {
        if (vault.tryWithdraw(COAL, 64)) done.stacks += 1
        if (attempt(() => vault.batch(recipe))) done.recipes += 1
        await mesh.pass(offsetMs)
      }
      await mesh.pass(TICK_MS - 2 * offsetMs)
    }
    t.same(done, { stacks: 1, recipes: 1 })
  }
})

t.test('a poll that cannot succeed leaves the rights where they are', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = await vaults(mesh, { [COAL]: 10 })
  t.equal(b.tryWithdraw(COAL, 11), undefined)
  t.throws(() => b.batch([{ item: COAL, withdraw: 5 }], { simulate: true }), { code: 'INSUFFICIENT_RIGHTS' })
  await mesh.pass(2_000)
  t.ok(a.tryWithdraw(COAL, 10))
})

t.test('take gives what there is, borrowed from several servers', async (t) => {
  await using mesh = new TestMesh()
  const [a, b, c] = await vaults(mesh, { [COAL]: 30 }, ['a', 'b', 'c'])
  b.deposit(COAL, 20)
  await mesh.pass(1_000)
  const take = (item: string, most: number) => mesh.passUntil(c!.take(item, most), { timeoutMs: 500 })
  t.match(await take(COAL, 8), { amount: 8n, kind: 'backed' })
  t.match(await take(COAL, 64), { amount: 42n, kind: 'backed' })
  const nothing = await take(COAL, 64)
  t.equal(nothing.amount, 0n)
  await mesh.passUntil(nothing.reached('QUORUM'))
  t.equal((await take('never_seen', 1)).amount, 0n)
  await mesh.pass(1_000)
  t.equal(a.quantity(COAL), 0n)
  await t.rejects(take(COAL, 0), { code: 'INVALID_ARGUMENT' })
  await t.rejects(c!.take(COAL, 1, { mode: 'backed' } as never), /unknown option mode/)
})

t.test('takes that compete share the stock exactly, without waiting for a timeout', async (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    await using mesh = new TestMesh({ seed })
    const all = await vaults(mesh, { [COAL]: 200 }, ['a', 'b', 'c'])
    const takes = [all[1], all[2]!, all[1], all[2]!].map((vault) => vault.take(COAL, 64))
    const taken = await mesh.passUntil(Promise.all(takes), { timeoutMs: 2_000 })
    t.equal(
      taken.reduce((sum, { amount }) => sum + amount, 0n),
      200n,
    )
  }
})

t.test('across a cut, take gives what this server holds', async (t) => {
  await using mesh = new TestMesh()
  const [, b] = await vaults(mesh, { [COAL]: 100 })
  b.deposit(COAL, 6)
  mesh.cut('a', 'b')
  t.equal((await mesh.passUntil(b.take(COAL, 64, { timeoutMs: 300 }))).amount, 6n, 'after the timeout')
  await mesh.pass(60_000)
  b.deposit(COAL, 2)
  t.equal(
    (await mesh.passUntil(b.take(COAL, 64), { timeoutMs: 20 })).amount,
    2n,
    'at once when the link is known to be down',
  )
})

t.test('a take that is aborted or stopped has taken nothing', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  a.storage('vault').deposit(COAL, 100)
  await mesh.pass(3_000)
  const abort = new AbortController()
  const aborted = b.storage('vault').take(COAL, 64, { signal: abort.signal })
  abort.abort()
  await t.rejects(aborted, { code: 'ABORTED' })
  mesh.cut('a', 'b')
  const stopped = t.rejects(b.storage('vault').take(COAL, 64), { code: 'NOT_RUNNING' })
  await mesh.passUntil(b.stop())
  await stopped
  t.equal(a.storage('vault').quantity(COAL), 100n)
})

t.test(
  'a repeated take reports the first amount: meanwhile, after a crash, and at another server',
  async (t) => {
    await using mesh = new TestMesh()
    const [a, b] = await vaults(mesh, { [COAL]: 40 })
    const options = { operationId: 'click-1' }
    const both = await mesh.passUntil(Promise.all([b.take(COAL, 64, options), b.take(COAL, 64, options)]))
    t.match(both, [{ amount: 40n }, { amount: 40n }])
    a.deposit(COAL, 100)
    await mesh.pass(1_000)
    mesh.crash('b')
    const again = (await mesh.start('b')).storage('vault')
    for (const vault of [again, a]) t.equal((await mesh.passUntil(vault.take(COAL, 64, options))).amount, 40n)
    t.equal(a.quantity(COAL), 100n)
    await t.rejects(a.take(COAL, 63, options), { code: 'CONFLICT' })
  },
)

t.test('a take finds an item that is renamed while it waits', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  a.storage('vault').deposit('grass', 10)
  await mesh.pass(3_000)
  mesh.cut('a', 'b')
  const taking = b.storage('vault').take('grass', 10, { timeoutMs: 30_000 })
  await mesh.passUntil(a.renames.create('grass', 'short_grass'))
  mesh.heal()
  t.equal((await mesh.passUntil(taking)).amount, 10n)
})

t.test('rights that were requested ahead are here for the click', async (t) => {
  await using mesh = new TestMesh()
  const [, b] = await vaults(mesh, { [COAL]: 64 })
  b.requestRights(COAL, 128)
  b.requestRights('never_seen', 1)
  await mesh.pass(5_000)
  t.match((await mesh.passUntil(b.list())).entries, [{ available: 64n }])
  t.ok(b.tryWithdraw(COAL, 64))
})

t.test('a borrowing batch waits for all its rights, or changes nothing', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = await vaults(mesh, { [COAL]: 10, [SAND]: 10 })
  const smelt = (sand: number, operationId: string) =>
    mesh.passUntil(
      b.borrowingBatch(
        [
          { item: COAL, withdraw: 1 },
          { item: SAND, withdraw: sand },
          { item: 'glass', deposit: sand },
        ],
        { operationId },
      ),
      { timeoutMs: 500 },
    )
  await smelt(8, 'first')
  await smelt(8, 'first')
  await t.rejects(smelt(8, 'second'), { code: 'INSUFFICIENT_RIGHTS' })
  await mesh.pass(1_000)
  t.same(
    [COAL, SAND, 'glass'].map((item) => a.quantity(item)),
    [9n, 2n, 8n],
  )
})

t.test('drain removes what is within reach, and lists the rest', async (t) => {
  await using mesh = new TestMesh()
  const [a, b, c] = await vaults(mesh, {}, ['a', 'b', 'c'])
  const book = `minecraft:written_book{pages:["${'x'.repeat(5_000)}"]}`
  for (let kind = 0; kind < 600; kind++) a.deposit(`ore_${kind}`, 2)
  a.deposit(book, 1)
  c!.deposit(COAL, 7)
  await mesh.pass(3_000)
  mesh.crash('c')
  const { removed, remaining, receipt, interruptedBy } = await mesh.passUntil(b.drain({ by: 'admin' }))
  await mesh.passUntil(receipt.durable)
  t.equal(
    removed.reduce((sum, { amount }) => sum + amount, 0n),
    1_201n,
  )
  t.ok(
    removed.some(({ text }) => text === book),
    'the text of a large item comes with it',
  )
  t.match(remaining, { length: 1, 0: { item: COAL, quantity: 7n } })
  t.equal(interruptedBy, undefined)
  await t.rejects(b.drain({ operationId: 'x' } as never), /unknown option operationId/)
})

t.test('a drain that is aborted halfway still says what it removed', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  await mesh.pass(3_000)
  for (let kind = 0; kind < 600; kind++) vault.deposit(`ore_${kind}`, 1)
  const abort = new AbortController()
  const draining = vault.drain({ signal: abort.signal })
  abort.abort()
  const { removed, remaining, interruptedBy } = await mesh.passUntil(draining)
  t.match(interruptedBy, { code: 'ABORTED' })
  t.ok(removed.length > 0 && remaining.length > 0)
  t.equal(removed.length + remaining.length, 600)
})

t.test('once some servers have run short of a plentiful item, the others fetch it ahead', async (t) => {
  await using mesh = new TestMesh()
  const nodes = []
  for (const name of 'abcdef') nodes.push(await mesh.start(name))
  const vaults = nodes.map((node) => node.storage('vault'))
  await mesh.pass(3_000)
  vaults[0]!.deposit('stone', 100_000)
  vaults[0]!.deposit('diamond', 100)
  await mesh.pass(1_000)
  for (const vault of vaults.slice(1, 4))
    for (const item of ['stone', 'diamond']) vault.withdrawNow(item, 10, { mode: 'optimistic' })
  await mesh.pass(1_000)
  t.equal(vaults[5]!.withdrawNow('stone', 40).kind, 'backed', 'also for more than anybody has taken so far')
  t.equal(
    vaults[5]!.withdrawNow('diamond', 10, { mode: 'optimistic' }).kind,
    'provisional',
    'a scarce item stays where it is',
  )
})
