import t, { type Test } from 'tap'
import type { BorrowOptions, OutcomeUnknownError, SiloMeshError, Storage } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'
import { gameOf, move } from '../../game-api/virtual-game.js'

const GEM = 'minecraft:diamond'

const CALLS = {
  withdraw: (shop: Storage, options?: BorrowOptions) => shop.withdraw(GEM, 10, options),
  optimistic: (shop: Storage, options?: BorrowOptions) =>
    shop.withdraw(GEM, 10, { ...options, mode: 'optimistic' }),
  take: (shop: Storage, options?: BorrowOptions) => shop.take(GEM, 10, options),
  borrowingBatch: (shop: Storage, options?: BorrowOptions) =>
    shop.borrowingBatch([{ item: GEM, withdraw: 10 }], options),
}

/** The server `north` has the rights to 30 gems. */
async function stocked(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const [north, south] = [await mesh.start('north'), await mesh.start('south')]
  await mesh.passUntil(south.ready)
  await mesh.passUntil(north.storage('vault').deposit(GEM, 30).reached('STRONG'))
  await mesh.pass(3_000)
  /** The limit is one of the mesh's virtual time. */
  const failure = (call: Promise<unknown>, timeoutMs = 10_000) =>
    mesh.passUntil(
      call.then(
        () => Promise.reject(new Error('the call has resolved')),
        (error: SiloMeshError) => error,
      ),
      { timeoutMs },
    )
  return { failure, here: north.storage('vault'), mesh, south, there: south.storage('vault') }
}

t.test(
  'in a split, only the optimistic mode goes beyond the rights, and a refusal takes nothing later',
  async (t) => {
    const { failure, here, mesh, south, there } = await stocked(t)
    const { send } = gameOf(mesh, south)
    const withdraw = (sequence: number, more = {}) =>
      send({ client: 'game', sequence, operations: [move('withdraw', GEM, 10, more)] })
    mesh.cut('north', 'south')
    const refusal = await failure(there.withdraw(GEM, 30, { timeoutMs: 300 }), 350)
    t.same([refusal.code, refusal.withdrawal], ['INSUFFICIENT_RIGHTS', undefined])
    t.throws(() => there.withdrawNow(GEM, 30), { code: 'INSUFFICIENT_RIGHTS' })
    t.throws(() => there.withdrawNow(GEM, 31), { code: 'INSUFFICIENT_QUANTITY' })
    t.throws(() => there.withdrawNow(GEM, 1, { mode: 'bold' as never }), { code: 'INVALID_ARGUMENT' })
    t.match(await withdraw(1), [{ error: { code: 'INSUFFICIENT_RIGHTS' } }])
    t.match(await withdraw(2, { mode: 'optimistic' }), [{ amount: '10', kind: 'provisional' }])
    mesh.heal()
    await mesh.pass(10_000)
    t.equal(here.quantity(GEM), 20n)
    t.match(await withdraw(3), [{ amount: '10', kind: 'backed' }], 'the game API borrows')
  },
)

t.test('a refused withdrawNow fetches the rights for its retry', async (t) => {
  const { mesh, there } = await stocked(t)
  t.throws(() => there.withdrawNow(GEM, 10), { code: 'INSUFFICIENT_RIGHTS' })
  await mesh.pass(200)
  t.equal(there.withdrawNow(GEM, 10).kind, 'backed')
})

for (const [name, call] of Object.entries({ ...CALLS, drain: (shop: Storage) => shop.drain() }))
  t.test(`a crash just after ${name} has resolved does not bring the items back`, async (t) => {
    const { here, mesh } = await stocked(t)
    await mesh.passUntil(call(here).then(() => mesh.crash('north')))
    const again = await mesh.start('north')
    t.equal(again.storage('vault').quantity(GEM), name === 'drain' ? 0n : 20n)
  })

for (const [name, call] of Object.entries(CALLS))
  t.test(`${name} times out on a hung disk, puts nothing back, and its retry returns it`, async (t) => {
    const { failure, here, mesh } = await stocked(t)
    const order = { operationId: 'order-1', timeoutMs: 300 }
    const amount = name === 'borrowingBatch' ? 0n : 10n
    mesh.stallDisk('north')
    const error = await failure(call(here, order), 350)
    t.match(JSON.parse(JSON.stringify(error)), {
      code: 'OUTCOME_UNKNOWN',
      withdrawal: { amount: String(amount), state: 'pending' },
    })
    for (const pauseMs of [0, 20_000]) {
      await mesh.pass(pauseMs)
      t.equal((await failure(call(here, order), 350)).withdrawal?.amount, amount, 'a retry waits as well')
    }
    mesh.heal()
    await mesh.passUntil(error.withdrawal!.durable)
    const retried = await mesh.passUntil(call(here, order))
    t.same([retried.amount, retried.state, here.quantity(GEM)], [amount, 'durable', 20n])
  })

for (const [name, call] of Object.entries(CALLS))
  t.test(`every retry of ${name} on a full disk says that the items are taken`, async (t) => {
    const { failure, here, mesh } = await stocked(t)
    const order = { operationId: 'order-1', timeoutMs: 100 }
    mesh.fillDisk('north')
    for (const pauseMs of [0, 0, 1_000, 20_000]) {
      await mesh.pass(pauseMs)
      const { code, withdrawal } = await failure(call(here, order))
      t.same([code, withdrawal?.state], ['OUTCOME_UNKNOWN', 'pending'])
    }
    const other = await failure(call(here, { operationId: 'order-2' }))
    t.same([other.code, other.withdrawal], ['DISK_FULL', undefined])
    mesh.heal()
    await mesh.pass(10_000)
    t.same([(await mesh.passUntil(call(here, order))).state, here.quantity(GEM)], ['durable', 20n])
  })

t.test('a drain on a hung disk fails, and lists what it has removed', async (t) => {
  const { failure, here, mesh } = await stocked(t)
  here.deposit('minecraft:coal', 5)
  mesh.stallDisk('north')
  const { removed, withdrawal } = (await failure(here.drain({ timeoutMs: 300 }), 350)) as OutcomeUnknownError
  t.same(removed?.map(({ amount }) => amount).sort(), [30n, 5n])
  t.equal(withdrawal?.amount, 35n)
})

t.test('a level that is not reached leaves the withdrawal with the error', async (t) => {
  const { failure, here, mesh } = await stocked(t)
  mesh.cut('north', 'south')
  const late = await failure(here.withdraw(GEM, 10, { level: 'QUORUM', timeoutMs: 300 }), 350)
  t.same([late.code, late.withdrawal?.amount], ['LEVEL_NOT_REACHED', 10n])
  const abort = new AbortController()
  const waiting = here.withdraw(GEM, 10, { level: 'QUORUM', signal: abort.signal })
  abort.abort()
  const aborted = await failure(waiting)
  t.same([aborted.code, aborted.withdrawal?.state, here.quantity(GEM)], ['ABORTED', 'durable', 10n])
})

t.test('a healthy disk is awaited although the time is up or the signal has fired', async (t) => {
  const { here, mesh, there } = await stocked(t)
  t.equal((await mesh.passUntil(here.take(GEM, 1, { timeoutMs: 0 }))).state, 'durable')
  const abort = new AbortController()
  const taking = here.take(GEM, 1, { signal: abort.signal })
  abort.abort()
  t.equal((await mesh.passUntil(taking)).amount, 1n)
  there.deposit(GEM, 2)
  mesh.stallDisk('north')
  const short = await mesh.passUntil(there.take(GEM, 10, { timeoutMs: 300 }))
  t.same([short.amount, short.state], [2n, 'durable'])
})

t.test('only a scope that has a mark is spared the wait', async (t) => {
  const { mesh, south, there } = await stocked(t)
  const scope = { player: 'steve' }
  t.equal((await mesh.passUntil(there.take(GEM, 1, { scope }))).state, 'durable')
  await mesh.passUntil(south.checkpoints.begin(scope).durable)
  const taken = there.take(GEM, 1, { scope }).then(({ state }) => state)
  t.equal(await mesh.passUntil(taken), 'pending')
})
