import t, { type Test } from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import type { DuplicateOperation, MeshNode } from '../../../src/index.js'
import { MAX_TAKE_BACKS } from '../../../src/items/retries/duplicate-watch.js'
import { coreOf } from '../../../src/node/internals.js'
import { CellKind } from '../../../src/state/model/cell.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { meshAfter } from '../virtual-mesh.js'

const DIAMOND = 'minecraft:diamond'
const ORDER = { operationId: 'order-1' }
/** Deposits under an id are withheld until a server that is cut off has been silent for this long. */
const UNTIL_OUT_OF_REACH_MS = 11_000
const vaultOf = (node: MeshNode) => node.storage('vault')

const meshOf = (t: Test, names: string, options: TestNodeOptions = {}) => meshAfter(t, 3_000, names, options)

t.test('the receipt of a recognised retry reports the levels of the first attempt', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abcde')
  const [a, b] = nodes
  for (const name of 'cde') mesh.crash(name)
  vaultOf(a).deposit(DIAMOND, 64, ORDER)
  await mesh.pass(1_000)
  const retry = vaultOf(b).deposit(DIAMOND, 64, ORDER)
  t.equal(vaultOf(b).quantity(DIAMOND), 64n)
  const notReached = (reached: number, needed: number) => ({ code: 'LEVEL_NOT_REACHED', reached, needed })
  await t.rejects(mesh.passUntil(retry.reached('QUORUM')), notReached(2, 3))

  await mesh.start('c')
  await mesh.passUntil(retry.reached('QUORUM', { timeoutMs: 30_000 }))
  await t.rejects(mesh.passUntil(retry.reached('STRONG')), notReached(3, 5))

  mesh.crash('a')
  for (const name of 'de') await mesh.start(name)
  await t.resolves(mesh.passUntil(retry.reached('STRONG', { timeoutMs: 30_000 })), 'without the first server')
})

t.test('a retry can first check with the server that was tried before', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'abc')
  const [a, b] = nodes
  const check = (operationId: string, timeoutMs = 30_000) =>
    mesh.passUntil(vaultOf(b).checkOperation(operationId, { triedAt: 'a', timeoutMs }))
  mesh.crash('c')
  mesh.cut('a', 'b')
  await mesh.passUntil(vaultOf(a).deposit(DIAMOND, 64, ORDER).durable)
  await t.rejects(check('order-1', 1_000), { code: 'READ_LEVEL_NOT_REACHED', message: /asked was a/ })

  mesh.heal()
  t.equal(await check('order-1'), true, 'although a third server is down')
  vaultOf(b).deposit(DIAMOND, 64, ORDER)
  t.equal(vaultOf(b).quantity(DIAMOND), 64n)
  t.equal(await check('order-2'), false)
  t.equal(await vaultOf(b).checkOperation('order-2', { triedAt: 'b' }), false)
  await t.rejects(vaultOf(b).checkOperation('order-2', { triedAt: '' }), { code: 'INVALID_ARGUMENT' })
  await t.rejects(vaultOf(b).checkOperation('', { triedAt: 'a' }), { code: 'INVALID_ARGUMENT' })
})

/** Two servers that hold 100 diamonds each, and have been cut off from each other. */
async function split(t: Test, options: TestNodeOptions = {}) {
  const { mesh, nodes } = await meshOf(t, 'ab', options)
  const [a, b] = nodes
  const events: string[] = []
  for (const node of nodes) {
    vaultOf(node).deposit(DIAMOND, 100)
    node.on('duplicateOperation', ({ state }) => events.push(`${node.identity.serverId} ${state}`))
  }
  await mesh.pass(1_000)
  mesh.cut('a', 'b')
  const heal = async () => {
    await mesh.pass(1_000)
    mesh.heal()
    await mesh.pass(20_000)
  }
  const audit = (node: MeshNode) => mesh.passUntil(node.audit.mesh())
  return { mesh, a, b, events, heal, audit }
}

const takenBack = ({ attempts }: DuplicateOperation) =>
  attempts.map((each) => [each.serverId, each.takenBack])

for (const call of ['deposit', 'insert'] as const) {
  t.test(`the later of two equal calls of ${call} is taken back, once`, async (t) => {
    const { mesh, a, b, events, heal, audit } = await split(t)
    vaultOf(b)[call](DIAMOND, 64, ORDER)
    await mesh.pass(10)
    vaultOf(a)[call](DIAMOND, 64, ORDER)
    await heal()
    t.same(
      [a, b].map((node) => vaultOf(node).quantity(DIAMOND)),
      [264n, 264n],
    )
    t.same(events, ['a reversed'])
    t.has(await audit(b), { outcome: 'balanced', duplicates: { length: 0 } })

    mesh.crash('a', { losePower: true })
    const again = await mesh.start('a')
    await mesh.pass(40_000)
    const retry = vaultOf(again)[call](DIAMOND, 64, ORDER)
    await mesh.passUntil(retry.reached('STRONG'))
    t.equal(retry.amount, 64n)
    t.equal(vaultOf(b).quantity(DIAMOND), 264n, 'neither a restart nor a third attempt changes anything')
  })
}

t.test('a time without a majority does not count as waiting for the rights to a duplicate', async (t) => {
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) }
  const { mesh, nodes } = await meshOf(t, 'abcde', { logger })
  const [a, b, c] = nodes
  for (const name of 'bcde') mesh.cut('a', name)
  await mesh.pass(UNTIL_OUT_OF_REACH_MS)
  // Some duplicates must wait for their turn.
  const count = MAX_TAKE_BACKS + 8
  for (const node of [a, b]) {
    for (let order = 0; order < count; order++) vaultOf(node).deposit(DIAMOND, 1, { operationId: `${order}` })
    await mesh.pass(1_000)
  }
  await mesh.passUntil(vaultOf(c).take(DIAMOND, count))
  vaultOf(c).deposit(DIAMOND, count)
  t.ok(vaultOf(a).tryWithdraw(DIAMOND, count), 'all the rights that are left are on c')
  await mesh.pass(1_000)
  for (const name of 'cde') mesh.crash(name)
  mesh.heal()
  await mesh.pass(40_000)
  t.equal(
    warnings.filter((text) => text.includes('do not correct it by hand')).length,
    1,
    'b says once why it waits',
  )

  await mesh.start('d')
  await mesh.pass(12_000)
  await mesh.start('c')
  await mesh.pass(20_000)
  t.equal(vaultOf(a).quantity(DIAMOND), 0n)
  t.same(a.duplicates.list(), [])
})

t.test('a deposit is taken back with borrowed rights, and a shortfall stays', async (t) => {
  const { mesh, a, b, events, heal, audit } = await split(t)
  vaultOf(a).deposit(DIAMOND, 64, ORDER)
  await mesh.pass(10)
  vaultOf(b).deposit(DIAMOND, 64, ORDER)
  await mesh.pass(UNTIL_OUT_OF_REACH_MS)
  t.ok(vaultOf(a).tryWithdraw(DIAMOND, 140))
  t.ok(vaultOf(b).tryWithdraw(DIAMOND, 164))
  await heal()
  t.equal(vaultOf(a).quantity(DIAMOND), 0n)
  t.same(events.sort(), ['a unresolved', 'b unresolved'])
  const { duplicates, outcome } = await audit(a)
  t.equal(outcome, 'mismatch')
  t.same(duplicates.map(takenBack), [
    [
      ['a', 0n],
      ['b', 24n],
    ],
  ])
  t.match(JSON.stringify(duplicates), /"takenBack":"24"/)

  vaultOf(b).deposit(DIAMOND, 500)
  await mesh.pass(60_000)
  t.equal(vaultOf(a).quantity(DIAMOND), 500n, 'later deposits do not pay for the shortfall')
  t.equal(a.duplicates.resolve(duplicates[0]!), true)
  t.equal(a.duplicates.resolve(duplicates[0]!), false)
  await mesh.pass(2_000)
  t.has(await audit(b), { outcome: 'balanced', duplicates: { length: 0 } })
})

type Attempt = (node: MeshNode, isRetry: boolean) => unknown
const NEVER_REVERSED: Record<string, [Attempt, bigint]> = {
  withdrawals: [(node) => vaultOf(node).tryWithdraw(DIAMOND, 10, ORDER), 180n],
  batches: [(node) => vaultOf(node).batch([{ item: DIAMOND, deposit: 10 }], ORDER), 220n],
  'different deposits': [(node, isRetry) => vaultOf(node).deposit(DIAMOND, isRetry ? 2 : 1, ORDER), 203n],
  'deposits of which a checkpoint may undo one': [
    (node, isRetry) =>
      vaultOf(node).deposit(DIAMOND, 5, { ...ORDER, ...(isRetry && { scope: { player: 'alex' } }) }),
    210n,
  ],
}
for (const [name, [attempt, quantity]] of Object.entries(NEVER_REVERSED)) {
  t.test(`two ${name} are reported and not reversed`, async (t) => {
    const { a, b, events, heal } = await split(t)
    attempt(a, false)
    attempt(b, true)
    await heal()
    t.equal(vaultOf(a).quantity(DIAMOND), quantity)
    t.same(events.sort(), ['a unresolved', 'b unresolved'])
    t.has(b.duplicates.list(), [{ storage: 'vault', ...ORDER, state: 'unresolved', attempts: { length: 2 } }])
  })
}

t.test('a report outlasts the operation id and a restart, until it is resolved', async (t) => {
  const options = { operationRetentionMs: 30_000 }
  const { mesh, a, b, heal } = await split(t, options)
  for (const node of [a, b]) vaultOf(node).tryWithdraw(DIAMOND, 10, ORDER)
  await heal()
  await mesh.pass(40 * options.operationRetentionMs)
  mesh.crash('b')
  const again = await mesh.start('b', options)
  const heard: string[] = []
  again.on('duplicateOperation', ({ operationId }) => heard.push(operationId))
  await mesh.pass(5_000)
  t.same(heard, ['order-1'])

  t.throws(() => again.duplicates.resolve(undefined as never), { code: 'INVALID_ARGUMENT' })
  t.throws(() => again.duplicates.resolve({ storage: 'vault', world: 'moon', ...ORDER }), {
    code: 'WORLD_NOT_HOSTED',
  })
  t.ok(again.duplicates.resolve({ storage: 'vault', ...ORDER }))
  await mesh.pass(2_000)
  vaultOf(a).deposit(DIAMOND, 1, ORDER)
  await mesh.pass(2_000)
  t.equal(vaultOf(again).quantity(DIAMOND), 181n)
  t.same(
    [a, again].flatMap((node) => node.duplicates.list()),
    [],
    'the expired id can be used again',
  )
})

t.test('the copy that a fold makes is no second application', async (t) => {
  const options = { formerGraceMs: 1_000 }
  const { mesh, nodes } = await meshOf(t, 'abc', options)
  const [a, b, c] = nodes
  const heard: DuplicateOperation[] = []
  for (const node of [a, b]) node.on('duplicateOperation', (duplicate) => heard.push(duplicate))
  vaultOf(c).deposit(DIAMOND, 64, ORDER)
  const { replica } = c.status()
  await mesh.passUntil(c.stop({ depart: true }))
  await mesh.pass(120_000)
  t.equal(coreOf(a).partition('')!.replica(replica), undefined, 'the departed server has been folded')
  vaultOf(b).deposit(DIAMOND, 64, ORDER)
  t.equal(vaultOf(b).quantity(DIAMOND), 64n)
  t.same(heard, [])
})

t.test('a withdrawal that learns of the first attempt while it borrows takes nothing', async (t) => {
  const { mesh, nodes } = await meshOf(t, 'ab')
  const [a, b] = nodes
  vaultOf(a).deposit(DIAMOND, 100)
  await mesh.pass(1_000)
  t.ok(vaultOf(a).tryWithdraw(DIAMOND, 10, ORDER))
  const retry = await mesh.passUntil(vaultOf(b).withdraw(DIAMOND, 10, { ...ORDER, mode: 'backed' }))
  await mesh.pass(2_000)
  t.equal(retry.amount, 10n)
  t.equal(vaultOf(a).quantity(DIAMOND), 90n)
  t.same(a.duplicates.list(), [])
})

t.test(
  'an operation cell as version 0.1.0 wrote it is recognised, and its duplicate is only reported',
  async (t) => {
    const { a, b, heal } = await split(t)
    const { own, table } = coreOf(a).partition('')!
    const entry = table.entry(table.namespace(CellKind.operation, 'vault'), ORDER.operationId)
    vaultOf(a).deposit(DIAMOND, 64)
    own.setObject(entry, [86_400_000, `deposit 64 ${DIAMOND}`, ''])
    for (const node of [a, b]) t.equal(vaultOf(node).deposit(DIAMOND, 64, ORDER).amount, 64n)
    await heal()
    t.equal(vaultOf(b).quantity(DIAMOND), 328n)
    t.same(b.duplicates.list().map(takenBack), [
      [
        ['a', 0n],
        ['b', 0n],
      ],
    ])
  },
)
