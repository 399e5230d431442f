import t, { type Test } from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { virtualMesh } from '../virtual-mesh.js'

const DIAMOND = 'minecraft:diamond'
const ORDER = { operationId: 'order-1' }
const STEVE = { player: 'steve' }
const vaultOf = (node: MeshNode) => node.storage('vault')
const inVault = (node: MeshNode) => vaultOf(node).quantity(DIAMOND)
const reported = (node: MeshNode) => node.duplicates.list().map(({ state }) => state)

/** Three servers. The first is the successor of any that is retired or leaves. */
async function threeServers(t: Test, options: TestNodeOptions = {}) {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', options)
  const b = await mesh.start('b', options)
  const r = await mesh.start('r', options)
  await mesh.pass(15_000)
  const isolateA = () => {
    mesh.cut('a', 'b')
    mesh.cut('a', 'r')
  }
  /** Saves steve on a server, and returns the step that goes back to that save. */
  const save = async (node: MeshNode) => {
    const { durable, mark } = node.checkpoints.begin(STEVE)
    await mesh.passUntil(durable)
    node.checkpoints.commit(mark)
    return async (at = node, choice: 'undo' | 'keep' = 'undo') => {
      const { operations } = await mesh.passUntil(at.checkpoints.reconcile({ scope: STEVE, mark }, choice))
      return operations.map(({ outcome }) => outcome)
    }
  }
  const retireR = async () => {
    const { replica } = r.status()
    mesh.crash('r')
    await mesh.pass(30_000)
    mesh.heal()
    await mesh.pass(15_000)
    await mesh.passUntil(b.members.retire(['r']))
    await mesh.pass(90_000)
    t.equal(coreOf(a).partition('')!.replica(replica), undefined, 'the retired server has been folded')
  }
  return { mesh, a, b, r, isolateA, save, retireR }
}

t.test('the fold of a retired server reports a duplicate before it drops the cell', async (t) => {
  const { mesh, a, b, r, isolateA, retireR } = await threeServers(t)
  isolateA()
  vaultOf(a).deposit(DIAMOND, 64, ORDER)
  await mesh.pass(1_000)
  await mesh.passUntil(vaultOf(r).deposit(DIAMOND, 64, ORDER).reached('QUORUM'))
  await retireR()
  t.equal(inVault(b), 128n)
  t.same([a, b].map(reported), [['unresolved'], ['unresolved']])
})

for (const first of ['a', 'r'] as const) {
  t.test(`a server that leaves takes no duplicate with it, if ${first} deposited first`, async (t) => {
    const { mesh, isolateA, ...nodes } = await threeServers(t)
    const { a, b, r } = nodes
    isolateA()
    vaultOf(nodes[first]).deposit(DIAMOND, 64, ORDER)
    await mesh.pass(100)
    vaultOf(first === 'a' ? r : a).deposit(DIAMOND, 64, ORDER)
    await mesh.pass(100)
    await mesh.passUntil(r.stop({ depart: true }))
    mesh.heal()
    await mesh.pass(90_000)
    t.same([inVault(b), reported(b)], first === 'a' ? [128n, ['unresolved']] : [64n, []])
  })
}

t.test('an attempt that was undone hides no later one, not even after a fold', async (t) => {
  const { mesh, a, b, r, save, retireR } = await threeServers(t)
  const load = await save(a)
  vaultOf(a).deposit(DIAMOND, 10, { ...ORDER, scope: STEVE })
  t.same(await load(), ['undone'])
  await mesh.pass(1_000)
  await mesh.passUntil(vaultOf(r).deposit(DIAMOND, 10, ORDER).reached('STRONG'))
  for (const node of [a, b]) vaultOf(node).deposit(DIAMOND, 10, ORDER)
  await retireR()
  for (const node of [a, b]) vaultOf(node).deposit(DIAMOND, 10, ORDER)
  await mesh.pass(1_000)
  t.same([inVault(b), reported(b)], [10n, []])
})

t.test('an id stays used when the undo of a duplicate leaves only a folded attempt', async (t) => {
  const { mesh, a, b, r, isolateA, save, retireR } = await threeServers(t)
  const load = await save(a)
  isolateA()
  vaultOf(a).deposit(DIAMOND, 10, { ...ORDER, scope: STEVE })
  await mesh.passUntil(vaultOf(r).deposit(DIAMOND, 10, ORDER).reached('QUORUM'))
  await retireR()
  t.same(reported(b), ['unresolved'])
  for (let loads = 0; loads < 2; loads++) t.same(await load(), ['undone'])
  await mesh.pass(2_000)
  for (const node of [a, b]) vaultOf(node).deposit(DIAMOND, 10, ORDER)
  await mesh.pass(2_000)
  t.same([inVault(b), reported(b)], [10n, []])
})

t.test('a duplicate is reported although its ids expire while it waits to be reversed', async (t) => {
  const { mesh, a, b, r, isolateA } = await threeServers(t, { operationRetentionMs: 10_000 })
  isolateA()
  vaultOf(a).deposit(DIAMOND, 64, ORDER)
  await mesh.pass(100)
  await mesh.passUntil(vaultOf(r).deposit(DIAMOND, 64, ORDER).reached('QUORUM'))
  mesh.crash('r')
  mesh.heal()
  await mesh.pass(400_000)
  t.same([inVault(b), reported(b)], [128n, ['unresolved']])
})

t.test('an id that is used again after its expiry is no duplicate, and an undo leaves it used', async (t) => {
  const { mesh, a, b, save } = await threeServers(t, { operationRetentionMs: 10_000 })
  const load = await save(a)
  vaultOf(a).deposit(DIAMOND, 1, { ...ORDER, scope: STEVE })
  await mesh.pass(15_000)
  vaultOf(a).deposit(DIAMOND, 10, ORDER)
  t.same(await load(), ['undone'])
  await mesh.pass(1_000)
  vaultOf(b).deposit(DIAMOND, 10, ORDER)
  await mesh.pass(60_000)
  t.same([inVault(b), reported(b)], [10n, []])
})

t.test('the undo of a backed withdrawal frees its id', async (t) => {
  const { mesh, a, b, save } = await threeServers(t)
  vaultOf(b).deposit(DIAMOND, 30)
  await mesh.pass(1_000)
  const load = await save(a)
  const withdraw = () => vaultOf(a).withdraw(DIAMOND, 10, { ...ORDER, scope: STEVE, mode: 'backed' })
  await mesh.passUntil(withdraw())
  t.same(await load(), ['undone'])
  await mesh.passUntil(withdraw())
  t.equal(inVault(a), 20n)
})

t.test('a compensated withdrawal that a save forgets frees its id, and only once', async (t) => {
  const { mesh, a, b, isolateA, save } = await threeServers(t)
  vaultOf(b).deposit(DIAMOND, 10)
  await mesh.pass(1_000)
  const load = await save(a)
  isolateA()
  t.ok(vaultOf(b).tryWithdraw(DIAMOND, 10))
  const withdraw = () => vaultOf(a).withdrawNow(DIAMOND, 10, { ...ORDER, scope: STEVE, mode: 'optimistic' })
  const first = withdraw()
  mesh.heal()
  t.equal(await mesh.passUntil(first.settled), 'compensated')
  t.equal(withdraw().id, first.id, 'while the game remembers it, a retry returns it')

  t.same(await load(), ['undone'])
  vaultOf(a).deposit(DIAMOND, 30)
  t.equal(withdraw().kind, 'backed')
  t.same(await load(a, 'keep'), ['undone', 'kept'])
  withdraw()
  t.equal(inVault(a), 20n)
})

for (const crash of ['before the rename', 'after its end', 'never'] as const) {
  t.test(`an undo follows a rename that has ended, with a crash ${crash}`, async (t) => {
    const { mesh, b, save, ...nodes } = await threeServers(t)
    let { a } = nodes
    const restartIf = async (when: typeof crash) => {
      if (when !== crash) return
      mesh.crash('a')
      a = await mesh.start('a')
      await mesh.pass(10_000)
    }
    vaultOf(a).deposit('grass', 64)
    const load = await save(a)
    vaultOf(a).tryWithdraw('grass', 24, { scope: STEVE })
    const writes = [
      { item: 'grass', withdraw: 1 },
      { item: 'dirt', deposit: 1 },
    ]
    await mesh.passUntil(vaultOf(a).batch(writes, { scope: STEVE }).durable)
    await restartIf('before the rename')
    await mesh.passUntil(b.renames.create('grass', 'short_grass'))
    await mesh.pass(5_000)
    await mesh.passUntil(b.renames.delete('grass'))
    await mesh.pass(1_000)
    // The former id is a separate item again, and so is what is done with it from now on.
    vaultOf(a).deposit('grass', 30)
    await mesh.passUntil(
      vaultOf(a)
        .withdraw('grass', 24, { scope: STEVE, mode: 'optimistic' })
        .then(({ durable }) => durable),
    )
    await restartIf('after its end')

    t.same(await load(a), ['undone', 'undone', 'undone'])
    t.same(
      ['short_grass', 'grass', 'dirt'].map((item) => vaultOf(a).quantity(item)),
      [64n, 30n, 0n],
    )
  })
}

t.test('a retry waits for a write that an earlier start left without a number', async (t) => {
  const options = { worlds: ['nether'] }
  const { mesh, b, r } = await threeServers(t, options)
  const chestOf = (node: MeshNode) => node.storage('chest', { world: 'nether' })
  const restart = () => {
    mesh.crash('a')
    return mesh.start('a', options)
  }
  await mesh.passUntil(chestOf(await restart()).deposit(DIAMOND, 64, ORDER).durable)
  const a = await restart()
  await mesh.passUntil(a.ready)
  const held = chestOf(a)
    .deposit(DIAMOND, 64, ORDER)
    .reached('STRONG')
    .then(() => [b, r].map((node) => chestOf(node).quantity(DIAMOND)))
  t.same(await mesh.passUntil(held), [64n, 64n])
})
