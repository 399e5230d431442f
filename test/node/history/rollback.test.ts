import t, { type Test } from 'tap'
import { MAX_UNSETTLED } from '../../../src/audit/core/unsettled.js'
import type { Ledger } from '../../../src/durable/ledger/ledger.js'
import {
  AbortedError,
  ConflictError,
  InvalidArgumentError,
  type LedgerLine,
  MemoryBackend,
  type MeshNode,
  NoQuorumError,
  NotFoundError,
  OverloadedError,
  ReadLevelNotReachedError,
} from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { NodeCore } from '../../../src/node/node-core.js'
import { reconciled } from '../../../src/node/rollback/core/plan.js'
import { MAX_ROLLBACKS, PlanIndex, ROLLBACK_REACH_MS } from '../../../src/node/rollback/plan-index.js'
import { type Draft, type RollbackRequest, Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing.js'

const DIAMOND = 'minecraft:diamond'
const STEVE = { by: 'player:Steve' }
const ALEX = { by: 'player:alex' }
const BY_STEVE = { by: 'steve', loose: true }
const LIMIT = { timeoutMs: 5_000 }
const CHESTS = Array.from({ length: 200 }, (_, number) => `chest-${number}`)

async function threeServers(t: Test, optionsOf: (name: string) => TestNodeOptions = () => ({})) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const start = (name: string, options: TestNodeOptions = {}) =>
    mesh.start(name, { ledger: {}, ...optionsOf(name), ...options })
  const [a, b, c] = [await start('a'), await start('b'), await start('c')]
  while (a.raft.view()?.peers.filter(({ voter }) => voter).length !== 3) await mesh.pass(500)
  const draft = (node: MeshNode, request: RollbackRequest = BY_STEVE) =>
    mesh.passUntil(new Rollbacks(node).draft(request, LIMIT))
  const run = async (made: Draft) => {
    const reports = await mesh.passUntil(made.run(LIMIT))
    await mesh.pass(1_000)
    return reports
  }
  const rollBack = async (node: MeshNode, request?: RollbackRequest) => run(await draft(node, request))
  /** Every chest holds 10 honest diamonds, and 5 that Steve has minted on `b`. */
  const mintInChests = async () => {
    for (const chest of CHESTS) {
      c.storage(chest).deposit(DIAMOND, 10, ALEX)
      b.storage(chest).deposit(DIAMOND, 5, STEVE)
    }
    await mesh.pass(2_000)
  }
  /** Runs a draft until `batches` of it are done, and then calls `strike`. The run never continues. */
  const runUntil = (made: Draft, batches: number, strike: () => void) =>
    mesh.passUntil(
      new Promise<void>((resolve) => {
        const halt = (done: number) => done === batches && new Promise(() => resolve(strike()))
        made.run(LIMIT, halt).catch(() => undefined)
      }),
    )
  return { mesh, a, b, c, start, draft, run, rollBack, mintInChests, runUntil }
}

const diamonds = (node: MeshNode, ...storages: string[]) =>
  storages.map((storage) => Number(node.storage(storage).quantity(DIAMOND)))
const inChests = (node: MeshNode) => [...new Set(diamonds(node, ...CHESTS))].sort()
const changesOf = ({ plans }: Draft) =>
  plans.flatMap(({ rows }) => rows.map(({ change, storage }) => `${storage} ${change}`))
const move = (node: MeshNode, from: string, to: string, amount: number, who: { by: string }) =>
  node.storage(from).borrowingBatch(
    [
      { item: DIAMOND, withdraw: amount },
      { item: DIAMOND, deposit: amount, storage: to },
    ],
    who,
  )

t.test('the net sums of all servers are reversed once, and the rollback can be undone', async (t) => {
  const { mesh, a, b, c, draft, run, rollBack } = await threeServers(t, () => ({
    operationRetentionMs: 60_000,
  }))
  a.storage('vault').deposit(DIAMOND, 7, STEVE)
  a.storage('bank').deposit(DIAMOND, 50, ALEX)
  await mesh.pass(1_000)
  const sinceMs = (await mesh.passUntil(a.ledger.search())).entries[0]!.timeMs + 1
  const request = { ...BY_STEVE, sinceMs }
  a.storage('vault').deposit(DIAMOND, 100, STEVE)
  b.storage('vault').deposit(DIAMOND, 60, STEVE)
  await mesh.pass(1_000)
  await mesh.passUntil(move(c, 'vault', 'hoard', 30, STEVE))
  await mesh.passUntil(move(c, 'bank', 'hoard', 20, STEVE))
  await mesh.passUntil(b.storage('bank').take(DIAMOND, 4, STEVE))
  t.throws(() => a.storage('bank').withdrawNow(DIAMOND, 999, { ...STEVE, mode: 'optimistic' }))

  const planned = await draft(c, request)
  t.same(changesOf(planned), ['hoard -50', 'vault -130', 'bank 24'])
  t.same(planned.plans[0]!.created, [], 'more is taken than given')
  t.same(planned.doubts, [])
  const { id } = (await run(planned))[0]!
  t.same(diamonds(a, 'vault', 'hoard', 'bank'), [7, 0, 50])
  await mesh.pass(120_000)
  for (const again of [request, { storage: 'hoard' }, { item: 'diamond', sinceMs }])
    t.same(
      (await draft(b, again)).plans,
      [],
      'no selection finds it again, even after ordinary ids have expired',
    )
  t.same(changesOf(await draft(a)), ['vault -7'], 'a longer range adds only the rest')

  t.match(await rollBack(a, { undo: id }), [{ action: 'undo', created: [{ amount: 156n }] }])
  t.same(diamonds(b, 'vault', 'hoard', 'bank'), [137, 50, 26])
  await rollBack(b, { undo: id })
  t.same(diamonds(b, 'vault', 'hoard', 'bank'), [137, 50, 26], 'an undo happens once')
  await rollBack(b, request)
  t.same(diamonds(c, 'vault', 'hoard', 'bank'), [7, 0, 50], 'and the operations can be rolled back anew')
  t.match(await mesh.passUntil(new Rollbacks(c).list(LIMIT)), [
    { id, isUndone: true, progress: 'done' },
    { isUndone: false, progress: 'done' },
  ])
  await t.rejects(draft(a, { undo: 'nothing' }), NotFoundError)
  await t.rejects(draft(a, { sinceMs }), InvalidArgumentError)
  await t.rejects(draft(a, { by: `rollback:${id}` }), /pass --undo/)
})

t.test('what is gone is listed with whoever took it, and nothing falls below zero', async (t) => {
  const { mesh, a, b, c, draft, rollBack } = await threeServers(t)
  a.storage('vault').deposit(DIAMOND, 140, STEVE)
  a.storage('vault').tryWithdraw(DIAMOND, 40, STEVE)
  await mesh.pass(1_000)
  await mesh.passUntil(move(b, 'vault', 'hoard', 30, ALEX))
  await mesh.pass(1_000)
  const short = { change: -100n, short: 30n, obstacle: 'gone', takers: [{ ...ALEX, amount: 30n }] }
  t.match((await draft(c)).plans[0]!.rows, [short])
  const [report] = await rollBack(c)
  t.match(report!.rows, [short])
  t.same(diamonds(a, 'vault', 'hoard'), [0, 30])
  await rollBack(a, ALEX)
  const movedOn = { ...BY_STEVE, sinceMs: coreOf(b).environment.clock.wallMs() }
  t.match(await rollBack(b, movedOn), [
    { id: report!.id, action: 'resume', rows: [{ change: -30n, short: 0n }] },
  ])
  t.same(diamonds(a, 'vault', 'hoard'), [0, 0], 'after the accomplice, a repeat takes the rest')
})

t.test('giving back says that it creates items, and that a storage will be overfull', async (t) => {
  const { mesh, a, b, draft, run } = await threeServers(t)
  await mesh.passUntil(a.storages.create({ id: 'vault', capacity: { items: 64n } }))
  a.storage('vault').deposit(DIAMOND, 64, ALEX)
  a.storage('vault').tryWithdraw(DIAMOND, 40, STEVE)
  a.storage('hoard').deposit(DIAMOND, 15, STEVE)
  a.storage('vault').insert('dirt', 40, ALEX)
  await mesh.pass(1_000)
  const planned = await draft(b)
  t.same(planned.plans[0]!.created, [{ item: DIAMOND, amount: 25n }])
  t.same(planned.overfull, [{ storage: 'vault', world: undefined }])
  await run(planned)
  t.same(diamonds(a, 'vault', 'hoard'), [64, 0])
})

t.test('a server that dies at any moment of a run is resumed exactly, there or elsewhere', async (t) => {
  const { mesh, b, c, start, draft, rollBack, mintInChests, ...first } = await threeServers(t)
  let { a } = first
  await mintInChests()
  const interrupted = new Set<number>()
  // The run has four batches. It is struck while it records the plan, between batches, and within them.
  for (const [round, [batch, afterMs]] of (
    [
      [-1, 0],
      [-1, 25],
      [0, 0],
      [1, 0],
      [1, 8],
      [2, 14],
      [3, 0],
      [3, 30],
    ] as const
  ).entries()) {
    const made = await draft(a)
    await mesh.passUntil(
      new Promise<void>((resolve) => {
        made.run(LIMIT, (done) => done === batch && resolve()).catch(() => undefined)
        if (batch < 0) resolve()
      }),
    )
    await mesh.pass(afterMs)
    mesh.crash('a', { losePower: round % 2 === 0 })
    a = await start('a')
    await mesh.pass(5_000)
    interrupted.add(diamonds(b, ...CHESTS).filter((count) => count === 10).length)
    await rollBack(round % 3 === 0 ? a : c)
    t.same(inChests(b), [10], `killed ${afterMs} ms into batch ${batch}`)
    const last = (await mesh.passUntil(new Rollbacks(b).list(LIMIT))).at(-1)!
    await rollBack(b, { undo: last.id })
    t.same(inChests(c), [15])
  }
  t.ok(interrupted.has(0) && interrupted.size > 3, `chests done at the kills: ${[...interrupted]}`)
  t.same(b.duplicates.list(), [])
})

t.test('a run that was cut off is resumed only once its server is back, or retired', async (t) => {
  const { mesh, a, b, c, draft, rollBack, mintInChests, runUntil } = await threeServers(t)
  await mintInChests()
  await runUntil(await draft(a), 2, () => mesh.crash('a'))
  await mesh.pass(30_000)
  await t.rejects(draft(b), ReadLevelNotReachedError)
  await t.rejects(draft(b), /a was interrupted in rollback/)
  await mesh.passUntil(b.members.retire(['a']))
  await mesh.pass(120_000)
  const later = { ...BY_STEVE, sinceMs: Number.MAX_SAFE_INTEGER - 1 }
  t.match((await draft(c)).doubts, [{ serverId: 'a', cause: 'departed' }])
  t.same((await draft(c, later)).doubts, [], 'it can have no lines after its retirement')
  t.match(await rollBack(c, later), [{ action: 'resume' }], 'also when --since has moved past the operations')
  t.same(inChests(b), [10])
})

for (const missed of ['rollback', 'undo'])
  t.test(`a Raft recovery that has missed the ${missed} repeats nothing`, async (t) => {
    const { mesh, a, b, start, draft, rollBack } = await threeServers(t)
    a.storage('vault').deposit(DIAMOND, 100, ALEX)
    a.storage('vault').tryWithdraw(DIAMOND, 40, STEVE)
    await mesh.pass(1_000)
    const loseC = () => {
      mesh.crash('c')
      return mesh.pass(20_000)
    }
    if (missed === 'rollback') await loseC()
    const { id } = (await rollBack(a))[0]!
    if (missed === 'undo') {
      await loseC()
      await rollBack(a, { undo: id })
      await rollBack(a)
    }
    await mesh.passUntil(Promise.all([a.stop(), b.stop()]))
    const c = await start('c', { recoverRaft: 'accept-data-loss' })
    for (const name of ['a', 'b']) await start(name)
    await mesh.pass(60_000)
    t.same(changesOf(await draft(c, { storage: 'vault', ...STEVE })), [])
    await rollBack(c)
    await rollBack(c, { resume: id })
    t.same(diamonds(c, 'vault'), [100])
    mesh.crash('b')
    await mesh.pass(20_000)
    await t.rejects(draft(c, { undo: id }), ReadLevelNotReachedError, 'any server may have acted on it')
  })

t.test('an undo that the items have missed is not taken for complete', async (t) => {
  const listed = { madeAtMs: 1, isUndone: true, ended: [['', 'done']], actors: [] } as const
  t.same([reconciled(listed, 1, false).ended, reconciled(listed, 1, true)], [[], listed])
})

t.test('operations are not rolled back anew until the undo of their rollback is complete', async (t) => {
  const { mesh, a, draft, rollBack } = await threeServers(t)
  const vault = a.storage('vault')
  vault.deposit(DIAMOND, 40, ALEX)
  vault.tryWithdraw(DIAMOND, 40, STEVE)
  const { id } = (await rollBack(a))[0]!
  vault.tryWithdraw(DIAMOND, 30, ALEX)
  t.match(await rollBack(a, { undo: id }), [{ rows: [{ short: 30n }] }])
  await t.rejects(draft(a), { code: 'CONFLICT', message: new RegExp(`--resume ${id}`) })
  t.same(changesOf(await draft(a, ALEX)), ['vault -10'], 'other operations are not held up')
  vault.deposit(DIAMOND, 30, ALEX)
  await mesh.pass(1_000)
  await rollBack(a, { resume: id })
  t.same(changesOf(await draft(a)), ['vault 40'])
})

t.test('an undo frees its operations, although a later rollback has selected them too', async (t) => {
  const { a, draft, rollBack } = await threeServers(t)
  for (const storage of ['vault', 'hoard']) a.storage(storage).deposit(DIAMOND, 10, STEVE)
  const { id } = (await rollBack(a, { storage: 'hoard' }))[0]!
  await rollBack(a)
  a.storage('chest').deposit(DIAMOND, 10, STEVE)
  await rollBack(a)
  await rollBack(a, { undo: id })
  t.same(changesOf(await draft(a)), ['hoard -10'])
  await rollBack(a)
  t.same(changesOf(await draft(a, { item: DIAMOND })), [])
})

t.test('of two operators at once, one acts and the other is told', async (t) => {
  const { mesh, a, b, c, draft, mintInChests } = await threeServers(t)
  await mintInChests()
  const drafts = [await draft(a), await draft(c, { storage: 'chest-1', ...STEVE })]
  const ends = await mesh.passUntil(Promise.allSettled(drafts.map((made) => made.run(LIMIT))))
  t.match(
    ends.filter(({ status }) => status === 'rejected'),
    { length: 1, 0: { reason: ConflictError } },
  )
  await mesh.pass(1_000)
  t.same(diamonds(b, 'chest-1'), [10])
})

t.test('an absent server is named and left to a repeat, and a minority does nothing', async (t) => {
  const { mesh, a, b, c, start, draft, run, rollBack } = await threeServers(t, (name) =>
    name === 'c' ? { ledger: false } : {},
  )
  a.storage('vault').deposit(DIAMOND, 10, STEVE)
  b.storage('hoard').deposit(DIAMOND, 20, STEVE)
  a.storage('chest').deposit(DIAMOND, 8, STEVE)
  await mesh.pass(1_000)
  // The rights to the chest's diamonds go to the server that will be away.
  await mesh.passUntil(b.storage('chest').take(DIAMOND, 8, ALEX))
  b.storage('chest').deposit(DIAMOND, 8, ALEX)
  await mesh.pass(2_000)
  mesh.cut('b', 'a')
  mesh.cut('b', 'c')
  await mesh.pass(30_000)
  await t.rejects(draft(b), NoQuorumError)
  mesh.crash('b')
  const partial = await draft(a)
  t.match(partial.doubts, [
    { serverId: 'b', cause: /unreachable|silent/ },
    { serverId: 'c', cause: 'no-ledger' },
  ])
  t.match((await run(partial))[0]!.rows, [{ storage: 'chest', obstacle: 'rights' }, { short: 0n }])
  mesh.heal()
  await start('b')
  await mesh.pass(30_000)
  const rest = await draft(c)
  t.match(rest.doubts[0], { serverId: 'b', cause: 'crash' })
  t.same(changesOf(rest), ['hoard -20', 'chest -8'])
  await rollBack(c)
  t.same(diamonds(a, 'vault', 'hoard', 'chest'), [0, 0, 0])
})

t.test('what a save can undo is skipped, and then counts only if the save keeps it', async (t) => {
  const { mesh, a, b, draft, run, rollBack } = await threeServers(t)
  const [kept, lost] = [{ player: 'steve' }, { world: 'nether' }]
  const marks = [b.checkpoints.begin(kept), b.checkpoints.begin(lost)]
  await mesh.passUntil(Promise.all(marks.map(({ durable }) => durable)))
  for (const storage of ['vault', 'hoard']) b.storage(storage).deposit(DIAMOND, 100, ALEX)
  b.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(10)
  b.storage('vault').deposit(DIAMOND, 20, { ...STEVE, scope: kept })
  b.storage('hoard').deposit(DIAMOND, 30, { ...STEVE, scope: lost })
  const first = await draft(a)
  t.same(changesOf(first), ['vault -1'])
  t.match(first.skipped, [
    { serverId: 'b', reason: 'save', storage: 'hoard', change: -30n },
    { serverId: 'b', reason: 'save', storage: 'vault', change: -20n },
  ])
  await run(first)
  await mesh.passUntil(b.checkpoints.reconcile({ scope: lost, mark: marks[1]!.mark }, 'undo'))
  const save = b.checkpoints.begin(kept)
  await mesh.passUntil(save.durable)
  b.checkpoints.commit(save.mark)
  await mesh.pass(1_000)
  t.same(changesOf(await draft(a)), ['vault -20'])
  await rollBack(a)
  t.same(diamonds(a, 'vault', 'hoard'), [100, 100])

  for (let chest = 0; chest <= MAX_UNSETTLED; chest++)
    b.storage(`chest-${chest}`).deposit(DIAMOND, 1, { ...STEVE, scope: kept })
  t.match(await draft(a), { plans: { length: 0 }, doubts: [{ serverId: 'b', cause: 'unsettled' }] })
})

t.test(
  'a provisional withdrawal waits for its outcome, and a compensated one is not given back',
  async (t) => {
    const { mesh, a, b, c, draft } = await threeServers(t)
    c.storage('vault').deposit(DIAMOND, 10, ALEX)
    await mesh.pass(2_000)
    mesh.cut('c', 'a')
    mesh.cut('c', 'b')
    const withdrawal = b.storage('vault').withdrawNow(DIAMOND, 10, { ...STEVE, mode: 'optimistic' })
    c.storage('vault').tryWithdraw(DIAMOND, 10, ALEX)
    await mesh.pass(10_000)
    t.match(await draft(a), { plans: { length: 0 }, skipped: [{ reason: 'withdrawal', change: 10n }] })
    mesh.heal()
    t.equal(await mesh.passUntil(withdrawal.settled), 'compensated')
    t.match(await draft(a), { plans: { length: 0 }, skipped: { length: 0 } })
    t.match((await mesh.passUntil(a.ledger.sums(STEVE))).sums, [{ withdrawn: 0n }])
  },
)

t.test('a deposit that the mesh took back as a duplicate is reversed only once', async (t) => {
  const { mesh, a, b, c, rollBack } = await threeServers(t)
  c.storage('vault').deposit(DIAMOND, 100, ALEX)
  for (const node of [a, b]) node.storage('vault').deposit(DIAMOND, 10, { ...STEVE, operationId: 'once' })
  await mesh.pass(60_000)
  t.same(diamonds(c, 'vault'), [110])
  await rollBack(c)
  t.same(diamonds(c, 'vault'), [100])
})

t.test('a duplicate that the mesh takes back after its rollback is given back once', async (t) => {
  const { mesh, a, b, c, rollBack } = await threeServers(t)
  c.storage('vault').deposit(DIAMOND, 100, ALEX)
  await mesh.pass(2_000)
  for (const other of ['a', 'c']) mesh.cut('b', other)
  for (const node of [b, a]) {
    node.storage('vault').deposit(DIAMOND, 10, { ...STEVE, operationId: 'once' })
    await mesh.pass(15_000)
  }
  await rollBack(a)
  mesh.heal()
  await mesh.pass(60_000)
  t.equal((await mesh.passUntil(a.ledger.search({ by: 'duplicate' }))).entries.length, 1)
  a.storage('vault').deposit(DIAMOND, 1, STEVE)
  for (const round of [1, 2]) {
    await rollBack(a)
    t.same(diamonds(c, 'vault'), [100], `repeat ${round}`)
  }
})

t.test('a rollback of one item keeps its operations when a rename begins or ends', async (t) => {
  const { mesh, a, draft, rollBack } = await threeServers(t)
  a.storage('vault').deposit('old:ruby', 50, ALEX)
  a.storage('vault').tryWithdraw('old:ruby', 40, STEVE)
  a.storage('shelf').deposit('old:ruby[cut=1]', 3, STEVE)
  a.storage('chest').deposit('old:gem', 10, STEVE)
  a.storage('hoard').deposit('new:gem', 20, STEVE)
  await mesh.passUntil(a.renames.create('old:ruby', 'new:ruby'))
  await mesh.pass(30_000)
  for (const item of ['new:ruby', 'old:gem']) await rollBack(a, { ...STEVE, item })
  await mesh.passUntil(a.renames.delete('old:ruby'))
  await mesh.passUntil(a.renames.create('old:gem', 'new:gem', { merge: true }))
  t.same(changesOf(await draft(a)), ['hoard -20', 'shelf -3'])
  await rollBack(a, { ...BY_STEVE, item: 'new:ruby' })
  t.same(changesOf(await draft(a)), ['hoard -20'], 'a loose name has matched the item with any data')
})

t.test('items are followed through a rename, before the plan and in the middle of it', async (t) => {
  const { mesh, a, b, c, draft, run, rollBack } = await threeServers(t)
  for (const item of ['old:ruby', 'old:gem']) {
    a.storage('vault').deposit(item, 3, ALEX)
    b.storage('vault').deposit(item, 10, STEVE)
  }
  await mesh.passUntil(a.renames.create('old:ruby', 'new:ruby'))
  await mesh.pass(5_000)
  await rollBack(c, { ...BY_STEVE, item: 'new:ruby' })
  t.same([c.storage('vault').quantity('new:ruby'), c.storage('vault').quantity('old:gem')], [3n, 13n])
  const made = await draft(c)
  await mesh.passUntil(a.renames.create('old:gem', 'new:gem'))
  await mesh.pass(200)
  await run(made)
  t.same([c.storage('vault').quantity('new:ruby'), c.storage('vault').quantity('new:gem')], [3n, 3n])
})

t.test(
  'items are followed through a rename that has ended, and the new use of their id is spared',
  async (t) => {
    const { mesh, a, b, draft, rollBack } = await threeServers(t)
    const vault = a.storage('vault')
    const counts = () => ['gem', 'ruby', 'opal', 'OPAL'].map((item) => Number(vault.quantity(item)))
    vault.deposit('ruby', 9, { by: 'eve' })
    const { id } = (await rollBack(a, { by: 'eve' }))[0]!
    vault.deposit('ruby', 100, STEVE)
    vault.deposit('OPAL', 5, STEVE)
    await mesh.passUntil(Promise.all([a.renames.create('ruby', 'gem'), a.renames.mergeUpperCase()]))
    await mesh.pass(30_000)
    await mesh.passUntil(a.renames.delete('ruby'))
    await mesh.passUntil(a.renames.separateUpperCase())
    await mesh.pass(1_000)
    vault.deposit('ruby', 170, ALEX)
    vault.deposit('OPAL', 7, ALEX)
    await rollBack(b, { item: 'gem' })
    await rollBack(b)
    t.same(counts(), [0, 170, 0, 7])
    t.same(changesOf(await draft(b, { item: 'ruby' })), ['vault -170'], 'the plan for gems has not had these')
    await rollBack(b, { undo: id })
    t.same(counts(), [9, 170, 0, 7], 'a plan from before the rename follows it too')
  },
)

t.test('an undo whose operation a crash has kept out of the ledger does not count', async (t) => {
  const { mesh, a, b, start, draft } = await threeServers(t)
  a.storage('vault').deposit(DIAMOND, 500, ALEX)
  const scope = { player: 'steve' }
  const { durable, mark } = b.checkpoints.begin(scope)
  await mesh.passUntil(durable)
  await mesh.passUntil(b.storage('vault').deposit(DIAMOND, 70, { ...STEVE, scope }).durable)
  mesh.crash('b')
  const again = await start('b')
  await mesh.pass(10_000)
  await mesh.passUntil(again.checkpoints.reconcile({ scope, mark }, 'undo'))
  await mesh.pass(1_000)
  const { entries } = await mesh.passUntil(a.ledger.search(BY_STEVE))
  t.match(entries, { length: 2, 0: { reason: 'crash' }, 1: { amount: 70n, undoes: STEVE } })
  t.same(changesOf(await draft(a)), [])
  t.same((await mesh.passUntil(a.ledger.sums(STEVE))).sums, [])
})

t.test('a time range selects an operation and its undo together', async (t) => {
  const { mesh, a, draft } = await threeServers(t)
  const { ledger, environment } = coreOf(a).recorder as unknown as Pick<NodeCore, 'environment'> & {
    ledger: Ledger
  }
  const timeMs = environment.clock.wallMs()
  const line = { storage: 'vault', item: DIAMOND, amount: 70n, outcome: 'durable', group: 0 } as LedgerLine
  ledger.record({ ...line, ...STEVE, type: 'deposit', timeMs })
  const undoes = { ...STEVE, timeMs: timeMs - 1 }
  ledger.record({ ...line, type: 'withdraw', by: 'undo:1', timeMs: timeMs + 5_000, undoes })
  await mesh.pass(6_000)
  for (const range of [
    { sinceMs: timeMs },
    { sinceMs: timeMs + 1 },
    { untilMs: timeMs },
    { untilMs: timeMs + 1 },
  ]) {
    const { sums } = await mesh.passUntil(a.ledger.sums({ ...STEVE, ...range }))
    t.same(
      [changesOf(await draft(a, { ...STEVE, ...range })), sums.filter(({ net }) => net !== 0n)],
      [[], []],
    )
  }
})

t.test('what restore-storage has set back is not reversed again, until the restore is', async (t) => {
  const { mesh, a, b, c, draft, run, rollBack } = await threeServers(t)
  a.storage('vault').deposit(DIAMOND, 1_000, ALEX)
  a.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(1_000)
  const sinceMs = Math.floor(coreOf(a).environment.clock.wallMs())
  const restore = { by: `restore:${new Date(sinceMs).toISOString()}` }
  b.storage('vault').deposit(DIAMOND, 600, STEVE)
  b.storage('hoard').deposit(DIAMOND, 50, STEVE)
  await mesh.pass(1_000)
  await mesh.passUntil(c.storage('hoard').take(DIAMOND, 20, ALEX))
  await mesh.passUntil(c.storage('vault').take(DIAMOND, 600, restore))
  await mesh.pass(1_000)
  t.same(changesOf(await draft(a, { storage: 'vault', sinceMs })), [], 'it cancels out with its operations')
  const planned = await draft(a)
  t.same(changesOf(planned), ['hoard -50', 'vault -1'])
  t.match(planned.restores, [{ storage: 'vault', backupMs: sinceMs }])
  const { id } = (await run(planned))[0]!
  await rollBack(a, restore)
  await rollBack(a)
  t.same(diamonds(b, 'vault'), [1_000])

  c.storage('hoard').deposit(DIAMOND, 90, restore)
  await mesh.pass(1_000)
  t.match(await draft(a, { resume: id }), { restores: [{ storage: 'hoard' }] })
  await rollBack(a, { resume: id })
  t.same(diamonds(b, 'hoard'), [90], 'nor is a shortfall taken from a storage that was restored since')
})

for (const how of ['a repeat', '--resume'])
  t.test(`${how} finishes the original range of a plan that left operations out`, async (t) => {
    const { mesh, a, b, start, rollBack } = await threeServers(t)
    const progress = async () => (await mesh.passUntil(new Rollbacks(a).list(LIMIT)))[0]!.progress
    const scope = { player: 'steve' }
    await mesh.passUntil(a.checkpoints.begin(scope).durable)
    a.storage('vault').deposit(DIAMOND, 100, STEVE)
    a.storage('chest').deposit(DIAMOND, 3, { ...STEVE, scope })
    b.storage('hoard').deposit(DIAMOND, 50, STEVE)
    await mesh.pass(1_000)
    await mesh.passUntil(b.stop())
    await mesh.pass(10_000)
    const { id } = (await rollBack(a))[0]!
    a.storage('vault').deposit(DIAMOND, 7, STEVE)
    await start('b')
    await mesh.pass(10_000)
    const rest =
      how === 'a repeat' ? { ...BY_STEVE, sinceMs: coreOf(a).environment.clock.wallMs() } : { resume: id }
    await rollBack(a, rest)
    t.same([diamonds(a, 'vault', 'hoard', 'chest'), await progress()], [[7, 0, 3], 'unfinished'])
    const save = a.checkpoints.begin(scope)
    await mesh.passUntil(save.durable)
    a.checkpoints.commit(save.mark)
    await mesh.pass(1_000)
    await rollBack(a, rest)
    t.same([diamonds(a, 'vault', 'hoard', 'chest'), await progress()], [[7, 0, 0], 'done'])
  })

t.test("a world's part is done, and undone, by a server that hosts it", async (t) => {
  const { mesh, a, b, rollBack } = await threeServers(t, (name) =>
    name === 'b' ? { worlds: ['nether'] } : {},
  )
  const chest = b.storage('vault', { world: 'nether' })
  chest.deposit(DIAMOND, 5, STEVE)
  b.storage('vault').deposit(DIAMOND, 7, STEVE)
  await mesh.pass(1_000)
  const counts = () => [...diamonds(b, 'vault'), Number(chest.quantity(DIAMOND))]
  const [report] = await rollBack(a)
  t.same([report!.otherWorlds, counts()], [['nether'], [0, 5]])
  t.match(await rollBack(b), [{ id: report!.id, otherWorlds: { length: 0 } }])
  t.same(counts(), [0, 0])
  t.same(await rollBack(a), [])
  t.match(await rollBack(a, { undo: report!.id }), [{ otherWorlds: ['nether'] }])
  await rollBack(b, { resume: report!.id })
  t.same(counts(), [7, 5])
})

t.test('a plan reads every page of a ledger, and keeps names and amounts of any kind', async (t) => {
  const { mesh, a, b, rollBack } = await threeServers(t)
  const item = `book[pages="${'𝄞'.repeat(2_000)}"]`
  for (let line = 0; line < 4_500; line++)
    b.storage(`${'𝄞'.repeat(60)}${line % 9}`).deposit(DIAMOND, 2n ** 400n, STEVE)
  b.storage('shelf').deposit(item, 3, ALEX)
  b.storage('shelf').tryWithdraw(item, 2, STEVE)
  await mesh.pass(1_000)
  const [report] = await rollBack(a)
  t.same(diamonds(b, `${'𝄞'.repeat(60)}8`), [0])
  t.equal(b.storage('shelf').quantity(item), 3n)
  await rollBack(b, { undo: report!.id })
  t.equal(a.storage(`${'𝄞'.repeat(60)}8`).quantity(DIAMOND), 500n * 2n ** 400n)
})

t.test('a run whose command is interrupted can be undone elsewhere without its server', async (t) => {
  const { mesh, a, b, draft, rollBack, mintInChests } = await threeServers(t)
  await mintInChests()
  const command = new AbortController()
  const running = (await draft(a)).run(
    { ...LIMIT, signal: command.signal },
    (done) => done === 2 && command.abort(),
  )
  await t.rejects(mesh.passUntil(running), AbortedError)
  await mesh.pass(2_000)
  t.same(inChests(b), [10, 15])
  // An operator's second thoughts reverse only the part that was done.
  const { id } = (await mesh.passUntil(new Rollbacks(b).list(LIMIT)))[0]!
  mesh.crash('a')
  await mesh.pass(30_000)
  await rollBack(b, { undo: id })
  t.same(inChests(b), [15])
})

t.test('a large item whose data is in no line and no storage is listed, and the rest is done', async (t) => {
  const { mesh, a, b, rollBack } = await threeServers(t)
  const book = `book[pages="${'x'.repeat(2_000)}"]`
  // Version 0.5 wrote such lines.
  const recorder = coreOf(a).recorder as unknown as { withDefinition(line: LedgerLine): LedgerLine }
  t.capture(recorder, 'withDefinition', (line: LedgerLine) => line)
  for (const item of [book, DIAMOND]) {
    a.storage('shelf').deposit(item, 1, ALEX)
    a.storage('shelf').tryWithdraw(item, 1, STEVE)
  }
  await mesh.pass(1_000)
  const { key } = a.item(book)
  const { definitions } = coreOf(b).partition('')!
  t.capture(definitions, 'has', () => false)
  t.match((await rollBack(b))[0]!.rows, [
    { item: key, obstacle: 'data' },
    { item: DIAMOND, short: 0n },
  ])
})

t.test('servers that share only a backend roll back too', async (t) => {
  const backend = new MemoryBackend()
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const [a, b] = [
    await mesh.start('a', { backend, ledger: {} }),
    await mesh.start('b', { backend, ledger: {} }),
  ]
  b.storage('vault').deposit(DIAMOND, 9, STEVE)
  await mesh.pass(10_000)
  const draft = await mesh.passUntil(new Rollbacks(a).draft(BY_STEVE, LIMIT))
  await mesh.passUntil(draft.run(LIMIT))
  await mesh.pass(2_000)
  t.same([draft.doubts, diamonds(b, 'vault')], [[], [0]])
})

t.test('the list of rollbacks is bounded, and forgets those that are a year old', async (t) => {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const { store } = coreOf(await mesh.start('a')).registry.parts
  await mesh.passUntil(store.barrier())
  const state = { madeAtMs: 0, isUndone: false, ended: [], actors: [] }
  const [first, stale] = [new PlanIndex(store, 0), new PlanIndex(store, 0)]
  await mesh.passUntil(first.put('old', state, {}))
  await t.rejects(mesh.passUntil(stale.put('other', state, {})), ConflictError)
  const later = new PlanIndex(store, ROLLBACK_REACH_MS + 1)
  await mesh.passUntil(later.put('new', state, {}))
  const stored = () => store.list('rollback/').map(({ key }) => key)
  t.same([...later.states.keys()], ['new'])
  t.same(stored(), ['rollback/new', 'rollback/old'], 'a clock that is a year ahead deletes nothing')
  for (let id = 1; id < MAX_ROLLBACKS; id++) later.states.set(`${id}`, state)
  await mesh.passUntil(later.put('new', state, {}))
  t.same(stored(), ['rollback/new'], 'an old one goes to make room')
  await t.rejects(later.put('one more', state, {}), OverloadedError)
})

t.test('a large selection is rolled back in pieces, each of which can be undone', async (t) => {
  const { mesh, a, b, run, rollBack, mintInChests } = await threeServers(t)
  // These fill the first piece, and cancel out.
  for (const chest of CHESTS.slice(0, 100)) {
    a.storage(`a-${chest}`).deposit(DIAMOND, 1, STEVE)
    a.storage(`a-${chest}`).withdrawNow(DIAMOND, 1, { ...STEVE, mode: 'optimistic' })
  }
  await mintInChests()
  const sizes: number[] = []
  for (let hasMore = true; hasMore && sizes.length < 20; ) {
    const piece = await mesh.passUntil(new Rollbacks(sizes.length % 2 ? a : b, 80).draft(BY_STEVE, LIMIT))
    sizes.push(changesOf(piece).length)
    await run(piece)
    hasMore = piece.hasMore
  }
  t.equal(sizes[0], 0)
  t.ok(Math.max(...sizes) <= 80)
  t.same(inChests(a), [10])
  const listed = await mesh.passUntil(new Rollbacks(a).list(LIMIT))
  t.same(
    listed.map(({ progress }) => progress),
    sizes.map(() => 'done'),
  )
  await rollBack(a, { undo: listed[2]!.id })
  t.equal(diamonds(a, ...CHESTS).filter((held) => held === 15).length, sizes[2])
  await rollBack(b)
  t.same(inChests(a), [10])
})

t.test('a plan says when it reverses half of a trade', async (t) => {
  const { mesh, a, b, draft, rollBack } = await threeServers(t)
  b.storage('shop').deposit('minecraft:elytra', 3, ALEX)
  b.storage('shop').batch(
    [
      { item: DIAMOND, deposit: 64 },
      { item: 'minecraft:elytra', withdraw: 1 },
    ],
    STEVE,
  )
  await mesh.pass(1_000)
  const payment = { ...BY_STEVE, item: DIAMOND }
  t.match((await draft(a, payment)).halves, [{ storage: 'shop', item: 'minecraft:elytra', change: -1n }])
  t.same((await draft(a, { ...BY_STEVE, storage: 'shop' })).halves, [])
  await rollBack(a, payment)
  t.same((await draft(a, { ...BY_STEVE, item: 'minecraft:elytra' })).halves, [], 'the other half is reversed')
})
