import t, { type Test } from 'tap'
import { MAX_UNSURE } from '../../../src/durable/ledger/core/unsure.js'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import type { ProcessDisk } from '../../../src/virtual/disk/process-disk.js'
import { copyDirectory } from '../changing-mesh.js'
import { DIAMOND, historyMesh, STEVE } from '../history-mesh.js'

const WITHOUT_LEDGER: TestNodeOptions = { ledger: false }

/** The vault has 100 honest diamonds. On `zone`, Steve has deposited 1 that his save has, and then 20 that it lacks. */
async function unsavedMove(t: Test) {
  const history = await historyMesh(t)
  const { mesh, c, draft, rollBack, zone } = history
  const node = await zone()
  const scope = { player: 'steve' }
  const save = async (on: MeshNode) => {
    // Some cases save again after a restart, with a state that matches the storages already.
    const { durable, mark } = on.checkpoints.begin(scope, { accept: true })
    await mesh.passUntil(durable)
    on.checkpoints.commit(mark)
    await mesh.pass(2_000)
    return mark
  }
  c.storage('vault').deposit(DIAMOND, 100)
  await save(node)
  node.storage('vault').deposit(DIAMOND, 1, { ...STEVE, scope })
  const mark = await save(node)
  node.storage('vault').deposit(DIAMOND, 20, { ...STEVE, scope })
  await mesh.pass(3_000)
  const undo = (on: MeshNode) => mesh.passUntil(on.checkpoints.reconcile({ scope, mark }, 'undo'))
  /** What a rollback lists as left out, and what the vault holds after it. */
  const outcome = async () => {
    const { unsure } = await draft()
    await rollBack()
    await rollBack()
    return [unsure.map(({ change }) => change), c.storage('vault').quantity(DIAMOND)]
  }
  return { ...history, node, save, undo, outcome }
}

t.test('a run without a ledger leaves one gap', async (t) => {
  const { mesh, c, search, zone } = await historyMesh(t)
  const first = await zone()
  first.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.passUntil(first.stop())
  for (const options of [WITHOUT_LEDGER, WITHOUT_LEDGER])
    await mesh.passUntil((await zone('zone', options)).stop())
  const sinceMs = coreOf(c).environment.clock.wallMs()
  await mesh.passUntil((await zone()).stop())
  await zone()
  t.match((await search({ sinceMs })).entries, [{ type: 'gap', reason: 'off', serverId: 'zone' }])
})

t.test('a move that was undone while the ledger was off is not reversed again', async (t) => {
  for (const isUndone of [true, false]) {
    const { mesh, node, outcome, save, undo, zone } = await unsavedMove(t)
    await mesh.passUntil(node.stop())
    const off = await zone('zone', WITHOUT_LEDGER)
    if (isUndone) await undo(off).then(() => save(off))
    await mesh.passUntil(off.stop())
    await save(await zone())
    t.same(await outcome(), [isUndone ? [-20n] : [], 100n])
  }
})

t.test('nor is one whose undo a crash has kept out of the ledger', async (t) => {
  for (const isUndone of [true, false]) {
    const { mesh, node, outcome, save, undo, zone } = await unsavedMove(t)
    t.capture(coreOf(node).durableState.ledger!, 'record', () => {})
    if (isUndone) await undo(node).then(() => save(node))
    mesh.crash('zone', { losePower: true })
    await save(await zone())
    t.same(await outcome(), [isUndone ? [-20n] : [], 100n])
  }
})

t.test('nor one whose undo did not fit into the ledger', async (t) => {
  const { node, outcome, save, undo } = await unsavedMove(t)
  const ledger = coreOf(node).durableState.ledger!
  t.capture(ledger, 'record', (line) => ledger.miss('overload', 1, [line]))
  await undo(node)
  await save(node)
  t.same(await outcome(), [[-20n], 100n])
})

t.test('nor one that was undone after the backup from which its server is restored', async (t) => {
  const { mesh, node, outcome, undo, zone } = await unsavedMove(t)
  await mesh.passUntil(node.stop())
  const again = await zone()
  await mesh.passUntil(copyDirectory(coreOf(again).environment.disk, '/backup'))
  await undo(again)
  await mesh.pass(2_000)
  await mesh.passUntil(again.stop())
  await zone('zone', { dataDir: '/backup', onlyCopy: true })
  await mesh.pass(20_000)
  t.same(await outcome(), [[-20n], 100n])
})

t.test("nor one whose undo is in the tail that a lost server's copy lacks", async (t) => {
  for (const isUndone of [true, false]) {
    const { mesh, node, outcome, retire, retired, save, undo } = await unsavedMove(t)
    if (isUndone) {
      t.capture(coreOf(node).durableState.ledger!.written, 'after', () => new Promise(() => {}))
      await undo(node)
    }
    await save(node)
    mesh.crash('zone')
    await retire('zone')
    await retired()
    t.same(await outcome(), [isUndone ? [-20n] : [], 100n], 'a keeper also learns of a save without lines')
  }
})

t.test('an undo cancels its move, although two renames have passed an id on between them', async (t) => {
  const { mesh, c, draft, node, save, undo } = await unsavedMove(t)
  for (const [from, to] of [
    ['ruby', 'gem'],
    ['diamond', 'ruby'],
  ] as const) {
    await mesh.passUntil(c.renames.create(from, to))
    await mesh.pass(30_000)
    if (from === 'ruby') await mesh.passUntil(c.renames.delete(from))
  }
  await undo(node)
  await save(node)
  t.match((await draft()).plans, [{ rows: [{ item: 'minecraft:ruby', change: -1n }] }])
})

t.test('a server starts without its ledger on a full disk, and records that once it has room', async (t) => {
  const { mesh, node, outcome, save, start, undo, warnings, zone } = await unsavedMove(t)
  const { store } = coreOf(node).environment.disk as ProcessDisk
  await mesh.passUntil(node.stop())
  store.full = true
  const off = await start('zone', { role: 'member', ...WITHOUT_LEDGER })
  await mesh.pass(5_000)
  t.equal(warnings.filter((text) => text.includes('without a ledger cannot be recorded')).length, 1)
  store.full = false
  await mesh.pass(10_000)
  await undo(off).then(() => save(off))
  mesh.crash('zone')
  await save(await zone())
  t.same(await outcome(), [[-20n], 100n])
})

t.test('the undos of very many players leave the moves between two crashes sure', async (t) => {
  const { mesh, c, draft, rollBack, zone } = await historyMesh(t)
  let node = await zone()
  const save = async (scope: { player: string }) => {
    const { durable, mark } = node.checkpoints.begin(scope)
    await durable
    node.checkpoints.commit(mark)
    return { scope, mark }
  }
  const crash = async () => {
    mesh.crash('zone')
    node = await zone()
  }
  const scope = { player: 'steve' }
  const crowd = Array.from({ length: MAX_UNSURE + 50 }, (_, index) => ({ player: `p${index}` }))
  c.storage('vault').deposit(DIAMOND, 10_000)
  await mesh.passUntil(save(scope))
  for (const isRecorded of [true, false]) {
    const saves = await mesh.passUntil(Promise.all(crowd.map(save)))
    for (const each of crowd) node.storage('vault').deposit(DIAMOND, 1, { by: each.player, scope: each })
    await mesh.pass(2_000)
    await crash()
    if (!isRecorded) t.capture(coreOf(node).durableState.ledger!, 'record', () => {})
    await mesh.passUntil(Promise.all(saves.map((each) => node.checkpoints.reconcile(each, 'undo'))))
    if (isRecorded) node.storage('vault').deposit(DIAMOND, 5, { ...STEVE, scope })
    await mesh.passUntil(save(scope))
    await mesh.pass(5_000)
  }
  await crash()
  await rollBack()
  t.equal(c.storage('vault').quantity(DIAMOND), 10_000n)
  const { unsure } = await draft({ storage: 'vault' })
  t.match(unsure, [{ change: -BigInt(crowd.length) }], 'every move whose undo has no line is left out')
})
