import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type {
  CheckpointOperation,
  CheckpointOptions,
  MeshNode,
  Reconciliation,
  Storage,
} from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'
import { LoopbackMesh } from '../loopback-mesh.js'

const DIAMOND = 'minecraft:diamond'
const EMERALD = 'minecraft:emerald'
const WORLD = { world: 'overworld' }
const STEVE = { player: 'steve' }
const vaultOf = (node: MeshNode): Storage => node.storage('vault')

/** A world with chests, and its save on disk: what a game server has next to the storages. */
class Game {
  chests = 100n
  saved = { chests: 100n, mark: '' }

  constructor(public node: MeshNode) {}

  put(amount: number): void {
    this.chests -= BigInt(amount)
    vaultOf(this.node).deposit(DIAMOND, amount, { scope: WORLD, by: 'hopper:1,64,1' })
  }

  take(amount: number): void {
    this.chests += BigInt(amount)
    vaultOf(this.node).withdrawNow(DIAMOND, amount, { scope: WORLD, by: 'hopper:2,64,1', mode: 'optimistic' })
  }

  capture() {
    const { durable, mark } = this.node.checkpoints.begin(WORLD)
    return { state: { chests: this.chests, mark }, durable }
  }

  async save(mesh: TestMesh): Promise<void> {
    const { durable, state } = this.capture()
    await mesh.passUntil(durable)
    this.saved = state
    this.node.checkpoints.commit(state.mark)
  }

  load(node: MeshNode): void {
    this.node = node
    this.chests = this.saved.chests
  }

  /** All diamonds there are. */
  get sum(): bigint {
    return this.chests + vaultOf(this.node).quantity(DIAMOND)
  }
}

t.test('a crash before, within and after the save of a chunk', async (t) => {
  for (const moment of ['before', 'within', 'after', 'committed'] as const) {
    await using mesh = new TestMesh()
    const game = new Game(await mesh.start('a'))
    await game.save(mesh)
    game.put(10)
    game.take(3)
    if (moment !== 'before') {
      const { durable, state } = game.capture()
      game.put(20)
      await mesh.passUntil(durable)
      if (moment !== 'within') game.saved = state
      if (moment === 'committed') game.node.checkpoints.commit(state.mark)
    }
    game.put(5)
    game.take(1)
    await mesh.passUntil(game.node.flush())
    mesh.crash('a')
    game.load(await mesh.start('a'))
    t.not(game.sum, 100n, `${moment}: the world is older than the storage`)
    const { checkpoints } = game.node
    const { operations, remaining } = await mesh.passUntil(
      checkpoints.reconcile({ scope: WORLD, mark: game.saved.mark }, 'undo'),
    )
    t.equal(game.sum, 100n, moment)
    t.same(remaining, [])
    const amounts = operations.map(({ changes }) => changes[0]!.deposited - changes[0]!.withdrawn)
    const expected = { before: [10n, -3n, 5n, -1n], within: [10n, -3n, 20n, 5n, -1n] }
    t.same(amounts, moment === 'before' || moment === 'within' ? expected[moment] : [20n, 5n, -1n], moment)
    t.ok(operations.every(({ outcome }) => outcome === 'undone'))
    game.put(7)
    mesh.crash('a', { losePower: true })
    game.load(await mesh.start('a'))
    await mesh.passUntil(game.node.checkpoints.reconcile({ scope: WORLD, mark: game.saved.mark }, 'undo'))
    t.equal(game.sum, 100n, `${moment}: and again`)
  }
})

t.test('a crash during the undo: each operation is undone once', async (t) => {
  const before = new Set<bigint>()
  for (const losePower of [false, true]) {
    for (let step = 0; step < 16; step++) {
      await using mesh = new TestMesh({ seed: step })
      const game = new Game(await mesh.start('a'))
      await game.save(mesh)
      for (let count = 0; count < 600; count++) count % 3 === 2 ? game.take(1) : game.put(2)
      await mesh.passUntil(game.node.flush())
      mesh.crash('a')
      game.load(await mesh.start('a'))
      await mesh.pass(1_000)
      const loaded = { scope: WORLD, mark: game.saved.mark }
      game.node.checkpoints.reconcile(loaded, 'undo').catch(() => undefined)
      await mesh.pass(step / 2)
      mesh.crash('a', { losePower })
      game.load(await mesh.start('a'))
      before.add(game.sum)
      const { operations } = await mesh.passUntil(game.node.checkpoints.reconcile(loaded, 'undo'))
      t.equal(operations.length, 600)
      t.equal(game.sum, 100n, `after ${step / 2} ms`)
    }
  }
  t.ok(before.size > 2, `crashes before, during and after the undo: ${[...before].join(', ')}`)
})

/** Saves, does something, crashes, and loads the save again. By default others may take the deposits, which tries the undo harder. */
async function crashAfter(
  mesh: TestMesh,
  node: MeshNode,
  work: (vault: Storage) => void,
  options: CheckpointOptions = { withholdUnsaved: false },
): Promise<{ node: MeshNode; mark: string }> {
  const { durable, mark } = node.checkpoints.begin(STEVE, options)
  await mesh.passUntil(durable)
  node.checkpoints.commit(mark)
  work(vaultOf(node))
  await mesh.passUntil(node.flush())
  await mesh.pass(2_000)
  mesh.crash('a')
  return { node: await mesh.start('a'), mark }
}

const undo = (mesh: TestMesh, node: MeshNode, mark: string): Promise<Reconciliation> =>
  mesh.passUntil(node.checkpoints.reconcile({ scope: STEVE, mark }, 'undo'))

t.test('nobody else takes a deposit before the next commit, not even after a restart', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  const deposit = (vault: Storage) => vault.deposit(DIAMOND, 10, { scope: STEVE })
  const take = (node: MeshNode) => mesh.passUntil(vaultOf(node).take(DIAMOND, 64))
  const { mark, node } = await crashAfter(mesh, a, deposit, {})
  await mesh.pass(5_000)
  for (const each of [node, b])
    t.match(await take(each), { amount: 0n, shortfall: { locked: { unsaved: 10n } } })
  t.same((await undo(mesh, node, mark)).remaining, [])
  deposit(vaultOf(node))
  t.ok(vaultOf(node).tryWithdraw(DIAMOND, 3, { scope: STEVE }), 'the scope gets its own deposit')
  const next = node.checkpoints.begin(STEVE)
  t.match(await take(node), { amount: 0n })
  node.checkpoints.commit(next.mark)
  await mesh.pass(2_000)
  t.match(await take(b), { amount: 7n })
})

t.test('a deposit of two scopes is withheld once', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  for (const scope of [STEVE, WORLD]) a.checkpoints.commit(a.checkpoints.begin(scope).mark)
  vaultOf(a).deposit(DIAMOND, 20)
  vaultOf(a).deposit(DIAMOND, 10, { scope: [STEVE, WORLD] })
  t.match(await mesh.passUntil(vaultOf(a).take(DIAMOND, 64)), { amount: 20n })
})

t.test(
  'a scope with operations of an earlier run gets no mark until it is reconciled or accepted',
  async (t) => {
    for (const way of ['reconciled', 'accepted']) {
      await using mesh = new TestMesh()
      const deposit = (vault: Storage) => vault.deposit(DIAMOND, 10, { scope: STEVE })
      const { mark, node } = await crashAfter(mesh, await mesh.start('a'), deposit, {})
      t.throws(() => node.checkpoints.begin(STEVE), { code: 'CONFLICT', message: /checkpoints\.reconcile/ })
      if (way === 'accepted') node.checkpoints.begin(STEVE, { accept: true })
      else await mesh.passUntil(node.checkpoints.reconcile({ scope: STEVE, mark }, 'keep'))
      node.checkpoints.commit(node.checkpoints.begin(STEVE).mark)
      t.match(await mesh.passUntil(vaultOf(node).take(DIAMOND, 64)), { amount: 10n }, way)
    }
  },
)

t.test('what somebody else has taken out is listed, and nothing falls below zero', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.pass(5_000)
  const { mark, node } = await crashAfter(mesh, a, (vault) => {
    vault.deposit(DIAMOND, 10, { scope: STEVE, by: 'player:steve' })
    vault.deposit(EMERALD, 5, { scope: STEVE })
  })
  const taken = await mesh.passUntil(vaultOf(b).withdraw(DIAMOND, 4, { mode: 'optimistic' }))
  t.equal(await mesh.passUntil(taken.settled), 'confirmed')
  const { operations, remaining } = await undo(mesh, node, mark)
  t.same(
    operations.map(({ outcome, partlyUndone }) => [outcome, partlyUndone]),
    [
      ['items-gone', 6n],
      ['undone', 0n],
    ],
  )
  t.same(
    remaining.map((sum) => ({ ...sum })),
    [{ by: 'player:steve', world: undefined, storage: 'vault', item: DIAMOND, deposited: 4n, withdrawn: 0n }],
    'to be taken from the inventory of the loaded save',
  )
  t.equal(vaultOf(node).quantity(DIAMOND), 0n)
  t.equal(vaultOf(node).quantity(EMERALD), 0n)
  const again = await undo(mesh, node, mark)
  t.same(again.remaining[0]?.deposited, 4n, 'the same when it is asked again')
})

t.test('rights that another server holds come back for the undo', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.pass(5_000)
  const { mark, node } = await crashAfter(mesh, a, (vault) => vault.deposit(DIAMOND, 100, { scope: STEVE }))
  const taken = await mesh.passUntil(vaultOf(b).withdraw(DIAMOND, 60, { mode: 'optimistic' }))
  await mesh.passUntil(taken.settled)
  vaultOf(b).deposit(DIAMOND, 60)
  await mesh.pass(1_000)
  t.same((await undo(mesh, node, mark)).remaining, [])
  t.equal(vaultOf(node).quantity(DIAMOND), 0n)
})

t.test('what a transfer has moved on is listed, and stays where it went', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  await mesh.start('b')
  await mesh.pass(5_000)
  const anchorOf = (storage: string, x: number) =>
    mesh.passUntil(a.anchors.create({ storage, world: 'overworld', position: { x, y: 64, z: 0 } }))
  const [from, to] = [await anchorOf('vault', 0), await anchorOf('smelter', 1)]
  await mesh.passUntil(a.transfers.create({ from: from.id, to: to.id, items: [DIAMOND], rate: 1_000 }))
  const { mark, node } = await crashAfter(mesh, a, (vault) => {
    vault.deposit(DIAMOND, 10, { scope: STEVE })
    vault.deposit(EMERALD, 5, { scope: STEVE })
  })
  await mesh.pass(20_000)
  const { operations, remaining } = await undo(mesh, node, mark)
  t.same(
    operations.map(({ outcome }) => outcome),
    ['items-gone', 'undone'],
  )
  t.match(remaining, { length: 1, 0: { item: DIAMOND, deposited: 10n } })
  t.same([vaultOf(node).quantity(DIAMOND), node.storage('smelter').quantity(DIAMOND)], [0n, 10n])
})

t.test('rights that a retired server held come back for the undo once it is folded', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  const c = await mesh.start('c')
  await mesh.pass(5_000)
  const { mark, node } = await crashAfter(mesh, a, (vault) => vault.deposit(DIAMOND, 100, { scope: STEVE }))
  await mesh.passUntil(
    (await mesh.passUntil(vaultOf(c).withdraw(DIAMOND, 60, { mode: 'optimistic' }))).settled,
  )
  vaultOf(c).deposit(DIAMOND, 60)
  await mesh.pass(1_000)
  mesh.crash('c')
  await mesh.pass(20_000)
  await mesh.passUntil(b.members.retire(['c']))
  await mesh.pass(60_000)
  t.same(b.status().retiring, [])
  t.same((await undo(mesh, node, mark)).remaining, [])
  await mesh.pass(1_000)
  t.same([vaultOf(node).quantity(DIAMOND), vaultOf(b).quantity(DIAMOND)], [0n, 0n])
})

t.test('a batch is undone whole or not at all', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.pass(5_000)
  vaultOf(a).deposit(EMERALD, 9)
  const { mark, node } = await crashAfter(mesh, a, (vault) => {
    vault.batch(
      [
        { item: EMERALD, withdraw: 2 },
        { item: DIAMOND, deposit: 10 },
      ],
      { scope: STEVE },
    )
    vault.batch(
      [
        { item: EMERALD, withdraw: 1 },
        { item: 'stick', deposit: 1 },
      ],
      { scope: STEVE },
    )
  })
  await mesh.passUntil(
    (await mesh.passUntil(vaultOf(b).withdraw(DIAMOND, 1, { mode: 'optimistic' }))).settled,
  )
  const { operations, remaining } = await undo(mesh, node, mark)
  t.same(
    operations.map(({ outcome }) => outcome),
    ['items-gone', 'undone'],
  )
  t.same(
    remaining.map(({ deposited, item, withdrawn }) => [item, deposited, withdrawn]),
    [
      [EMERALD, 0n, 2n],
      [DIAMOND, 10n, 0n],
    ],
  )
  t.equal(vaultOf(node).quantity(EMERALD), 7n)
  t.equal(vaultOf(node).quantity(DIAMOND), 9n)
})

t.test('a function chooses for each operation, and sees the same ids after a crash', async (t) => {
  await using mesh = new TestMesh()
  const { mark, node } = await crashAfter(mesh, await mesh.start('a'), (vault) => {
    vault.deposit(DIAMOND, 1, { scope: STEVE, operationId: 'gift' })
    vault.deposit(DIAMOND, 2, { scope: STEVE })
    vault.deposit(DIAMOND, 4)
  })
  const seen: CheckpointOperation[] = []
  const loaded = { scope: STEVE, mark }
  const stops = (operation: CheckpointOperation) => {
    seen.push(operation)
    if (seen.length === 2) throw new Error('the game has a defect')
    return 'undo' as const
  }
  await t.rejects(mesh.passUntil(node.checkpoints.reconcile(loaded, stops)), {
    message: 'the game has a defect',
  })
  t.equal(vaultOf(node).quantity(DIAMOND), 7n, 'nothing has changed')
  mesh.crash('a')
  const after = await mesh.start('a')
  const { operations } = await mesh.passUntil(
    after.checkpoints.reconcile(loaded, async (operation) => {
      seen.push(operation)
      return operation.operationId === 'gift' ? 'undo' : 'keep'
    }),
  )
  t.same(
    seen.slice(2).map(({ id }) => id),
    seen.slice(0, 2).map(({ id }) => id),
  )
  t.same(
    operations.map(({ outcome }) => outcome),
    ['undone', 'kept'],
  )
  t.equal(vaultOf(after).quantity(DIAMOND), 6n)
  vaultOf(after).deposit(DIAMOND, 1, { scope: STEVE, operationId: 'gift' })
  t.equal(vaultOf(after).quantity(DIAMOND), 7n, 'what was undone can be done again, under its id')
  vaultOf(after).deposit(DIAMOND, 1, { scope: STEVE, operationId: 'gift' })
  t.equal(vaultOf(after).quantity(DIAMOND), 7n, 'once')
})

t.test('an operation with two scopes waits until neither save contains it', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const world = a.checkpoints.begin(WORLD)
  const player = a.checkpoints.begin(STEVE)
  vaultOf(a).deposit(DIAMOND, 5, { scope: [WORLD, STEVE] })
  await mesh.passUntil(a.checkpoints.begin(STEVE).durable)
  mesh.crash('a')
  const node = await mesh.start('a')
  const first = await mesh.passUntil(node.checkpoints.reconcile({ scope: WORLD, mark: world.mark }, 'undo'))
  t.equal(first.operations[0]?.outcome, 'saved-elsewhere', 'the save of the player may contain it')
  const second = await undo(mesh, node, player.mark)
  t.equal(second.operations[0]?.outcome, 'undone')
  t.equal(vaultOf(node).quantity(DIAMOND), 0n)
})

t.test('a provisional withdrawal that was compensated needs no undo', async (t) => {
  await using mesh = new TestMesh()
  const b = await mesh.start('b')
  const a = await mesh.start('a')
  vaultOf(b).deposit(DIAMOND, 10)
  await mesh.pass(5_000)
  const { durable, mark } = a.checkpoints.begin(STEVE)
  await mesh.passUntil(durable)
  mesh.cut('a', 'b')
  const taken = vaultOf(a).withdrawNow(DIAMOND, 10, { scope: STEVE, mode: 'optimistic' })
  t.equal(taken.kind, 'provisional')
  await mesh.passUntil(vaultOf(b).withdraw(DIAMOND, 10))
  await mesh.pass(30_000)
  mesh.crash('a')
  mesh.heal()
  const node = await mesh.start('a')
  const { operations } = await mesh.passUntil(
    node.checkpoints.reconcile({ scope: STEVE, mark }, 'undo', { timeoutMs: 50_000 }),
  )
  t.equal(operations[0]?.outcome, 'undone')
  await mesh.pass(5_000)
  t.equal(vaultOf(node).quantity(DIAMOND), 0n, 'neither lost nor doubled')
})

t.test('marks that do not fit: each its own error, and nothing changes', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.pass(5_000)
  const { mark } = a.checkpoints.begin(STEVE)
  vaultOf(a).deposit(DIAMOND, 3, { scope: STEVE })
  const reconcile = (node: MeshNode, loaded: { scope: unknown; mark: unknown }) =>
    mesh.passUntil(node.checkpoints.reconcile(loaded as { scope: typeof STEVE; mark: string }, 'undo'))
  const cases: [string, MeshNode, { scope: unknown; mark: unknown }][] = [
    ['INVALID_ARGUMENT', a, { scope: STEVE, mark: 'level.dat' }],
    ['INVALID_ARGUMENT', a, { scope: STEVE, mark: undefined }],
    ['INVALID_ARGUMENT', a, { scope: 'steve', mark }],
    ['INVALID_ARGUMENT', a, { scope: { player: '' }, mark }],
    ['CHECKPOINT_FOREIGN', b, { scope: STEVE, mark }],
    ['CHECKPOINT_FOREIGN', a, { scope: WORLD, mark }],
    ['CHECKPOINT_UNKNOWN', a, { scope: STEVE, mark: mark.replace(/:[0-9a-f]{12}:/, ':000000000000:') }],
  ]
  for (const [code, node, loaded] of cases) await t.rejects(reconcile(node, loaded), { code })
  for (const choice of ['revert', undefined, () => 'yes'])
    await t.rejects(mesh.passUntil(a.checkpoints.reconcile({ scope: STEVE, mark }, choice as 'undo')), {
      code: 'INVALID_ARGUMENT',
    })
  t.throws(() => a.checkpoints.commit('level.dat'), { code: 'INVALID_ARGUMENT' })
  t.throws(() => b.checkpoints.commit(mark), { code: 'CHECKPOINT_FOREIGN' })
  t.throws(() => vaultOf(a).deposit(DIAMOND, 1, { scope: 'steve' as never }), { code: 'INVALID_ARGUMENT' })
  const later = a.checkpoints.begin(STEVE)
  a.checkpoints.commit(later.mark)
  t.throws(() => a.checkpoints.commit(mark), { code: 'CHECKPOINT_TOO_OLD' })
  await t.rejects(reconcile(a, { scope: STEVE, mark }), { code: 'CHECKPOINT_TOO_OLD' })
  t.equal(vaultOf(a).quantity(DIAMOND), 3n)
})

t.test('a server that reaches no peer lists what it cannot undo; one that stops says so', async (t) => {
  await using mesh = new TestMesh()
  const options = { peers: ['ws://away:7000'] }
  let a = await mesh.start('a', options)
  const { durable, mark } = a.checkpoints.begin(STEVE)
  vaultOf(a).deposit(DIAMOND, 3, { scope: STEVE })
  await mesh.passUntil(Promise.all([durable, a.flush()]))
  mesh.crash('a')
  a = await mesh.start('a', options)
  const { remaining } = await undo(mesh, a, mark)
  t.equal(remaining[0]?.deposited, 3n)
  t.equal(vaultOf(a).visible(DIAMOND), 3n)
  const stopped = t.rejects(a.checkpoints.reconcile({ scope: STEVE, mark }, 'undo'), { code: 'NOT_RUNNING' })
  await mesh.pass(100)
  await mesh.passUntil(a.stop())
  await mesh.passUntil(stopped, { timeoutMs: 1_000 })
})

t.test('while a scope is reconciled it takes no other mark', async (t) => {
  await using mesh = new TestMesh()
  const { mark, node } = await crashAfter(mesh, await mesh.start('a'), (vault) =>
    vault.deposit(DIAMOND, 1, { scope: STEVE }),
  )
  const reconciled = node.checkpoints.reconcile({ scope: STEVE, mark }, 'undo')
  t.throws(() => node.checkpoints.begin(STEVE), { code: 'CONFLICT' })
  t.throws(() => node.checkpoints.commit(mark), { code: 'CONFLICT' })
  await t.rejects(node.checkpoints.reconcile({ scope: STEVE, mark }, 'undo'), { code: 'CONFLICT' })
  await mesh.passUntil(reconciled)
  node.checkpoints.begin(STEVE)
})

t.test('after a backup was put back, nobody knows what followed its checkpoints', async (t) => {
  const mesh = new LoopbackMesh(t)
  const b = await mesh.start('b')
  const options = { peers: [b.address] }
  let a = await mesh.start('a', options)
  const { durable, mark } = a.checkpoints.begin(WORLD)
  await durable
  await a.stop()
  const data = join(mesh.directory, 'a')
  cpSync(data, `${data}.backup`, { recursive: true })
  a = await mesh.start('a', options)
  const receipt = vaultOf(a).deposit(DIAMOND, 5, { scope: WORLD })
  await receipt.reached('STRONG')
  await a.stop()
  rmSync(data, { recursive: true })
  cpSync(`${data}.backup`, data, { recursive: true })
  a = await mesh.start('a', options)
  await t.rejects(a.checkpoints.reconcile({ scope: WORLD, mark }, 'undo'), { code: 'CHECKPOINT_UNKNOWN' })
})
