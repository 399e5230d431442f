import t, { type Test } from 'tap'
import { WriteGroup } from '../../../src/durable/commit/write-group.js'
import type { LedgerLine } from '../../../src/durable/ledger/entry.js'
import { LineCounts } from '../../../src/durable/ledger/line-counts.js'
import { Machines } from '../../../src/durable/ledger/machines.js'
import { newestOf } from '../../../src/durable/ledger/store.js'
import { HELD_MS, MAX_MOVES_OF_SUM } from '../../../src/durable/ledger/summed-lines.js'
import { type ItemCounts, type MeshNode, memorySaves, plainInventory } from '../../../src/index.js'
import { ContainerLines } from '../../../src/items/storage/container-lines.js'
import { HeldLines, MAX_HELD_LINES } from '../../../src/items/storage/held-lines.js'
import { WithheldRights } from '../../../src/items/withdrawals/core/withheld-rights.js'
import { coreOf } from '../../../src/node/internals.js'
import { type RollbackRequest, Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const ORE = 'minecraft:iron_ore'
const BOOK = `minecraft:written_book{pages:["${'x'.repeat(5_000)}"]}`
const STOCK = 5_000
const OPTIONS = { ledger: {}, batchContainers: true }
const LIMIT = { timeoutMs: 5_000 }
const placeOf = (x: number) => ({ world: 'overworld', position: { x, y: 65, z: 0 } })

/** One server. Each of its chunks has one container named `hopper`, which feeds or drains the vault at four items a second. */
async function factory(t: Test, chunks = 1, direction: 'input' | 'output' = 'input', beats = false) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const saves = memorySaves()
  let node: MeshNode = await mesh.start('a', { ...OPTIONS, beats })
  const { id: anchor } = await mesh.passUntil(node.anchors.create({ storage: 'vault', ...placeOf(-1) }))
  for (let x = 0; x < chunks; x++)
    await mesh.passUntil(node.containerTransfers.create({ ...placeOf(x), anchor, direction, rate: 4 }))

  const open = async (x = 0) => {
    const items: ItemCounts = { [ORE]: STOCK }
    const { inventory: hopper, ...saved } = plainInventory(items)
    const options = { ...saves.of(`chunk-${x}`), ...saved, inventory: new Map([['hopper', hopper]]) }
    const session = await mesh.passUntil(node.saves.open({ world: `chunk-${x}` }, options))
    return {
      items,
      session,
      attach: () => node.containers.attach(hopper, { ...placeOf(x), session }),
      moved: () => BigInt(STOCK - items[ORE]!),
      save: () => mesh.passUntil(session.save()),
    }
  }
  const load = async (x = 0) => {
    const chunk = await open(x)
    return { ...chunk, attached: chunk.attach() }
  }
  const restart = async (batchContainers = true) => {
    node = await mesh.start('a', { ...OPTIONS, batchContainers, beats })
  }
  /** The amounts as the files have them, where a sum is one line. */
  const amounts = async () => {
    await mesh.pass(100)
    const runs = coreOf(node).durableState.ledger!.backwards({ by: 'hopper' })
    const entries = (await mesh.passUntil(newestOf(runs, 1_000))).map(({ entry }) => entry)
    return entries.flatMap((entry) => (entry.type === 'deposit' ? entry.amount : []))
  }
  const net = async () => (await mesh.passUntil(node.ledger.sums({ item: ORE }))).sums[0]?.net ?? 0n
  const rollBack = async (request: RollbackRequest) => {
    const draft = await mesh.passUntil(new Rollbacks(node).draft(request, LIMIT))
    await mesh.passUntil(draft.run(LIMIT))
  }
  const stored = () => node.storage('vault').quantity(ORE)
  const nowMs = () => Math.floor(coreOf(node).environment.clock.wallMs())
  return { mesh, nowMs, node: () => node, open, load, restart, amounts, net, rollBack, stored }
}

t.test('the moves between two saves get one line, in the budget of machines', async (t) => {
  const { amounts, load, mesh, node } = await factory(t)
  const chunk = await load()
  await mesh.pass(10_000)
  await mesh.passUntil(Promise.all([node().ledger.search(), node().ledger.sums()]))
  t.same(await amounts(), [], 'a search does not make the ledger write unsaved moves')
  const first = chunk.moved()
  await chunk.save()
  await mesh.pass(5_000)
  await mesh.passUntil(chunk.session.close())
  t.same(await amounts(), [first, chunk.moved() - first])
  const ofPlayers = await mesh.passUntil(coreOf(node()).durableState.ledger!.written.after(0))
  t.same(ofPlayers, [], 'that holds for the last sum too, although its container is detached')
})

for (const [pauseMs, hasSnapshot] of [
  [120, false],
  [1_000, false],
  [120, true],
] as const)
  t.test(
    `a rollback takes the right item after a crash that follows two renames, ${pauseMs} ms apart${hasSnapshot ? ', and a snapshot' : ''}`,
    async (t) => {
      const [SLAG, DUST] = ['minecraft:slag', 'minecraft:dust']
      const { load, mesh, node, open, restart, rollBack } = await factory(t, 1, 'input', true)
      for (const item of [ORE, SLAG]) node().storage('vault').deposit(item, 1_000)
      const chunk = await load()
      await mesh.pass(5_000)
      chunk.attached.detach()
      await mesh.pass(1_000)
      await mesh.passUntil(node().renames.create(SLAG, DUST))
      await mesh.pass(pauseMs)
      await mesh.passUntil(node().renames.delete(SLAG))
      await mesh.passUntil(node().renames.create(ORE, SLAG))
      if (hasSnapshot) {
        await mesh.pass(150)
        // biome-ignore lint/complexity/useLiteralKeys: the method is private
        t.ok(await mesh.passUntil(coreOf(node()).durableState['snapshot']()))
      }
      await chunk.save()
      mesh.crash('a')
      await restart()
      await open()
      await mesh.pass(1_500)
      await rollBack({ by: 'hopper' })
      t.same(
        [SLAG, DUST].map((item) => node().storage('vault').quantity(item)),
        [1_000n, 1_000n],
      )
    },
  )

t.test('with beats, the lines of an undo do not wait for the next crash', async (t) => {
  const { load, mesh, net, open, restart, stored } = await factory(t, 1, 'input', true)
  await load()
  for (const afterMs of [3_300, 100]) {
    await mesh.pass(afterMs)
    mesh.crash('a')
    await restart()
    await mesh.pass(1_000)
    await open()
  }
  await mesh.pass(1_000)
  t.same([stored(), await net()], [0n, 0n])
})

for (const isCut of [false, true])
  t.test(
    `a rollback reverses only saved moves after a crash, ${isCut ? 'with' : 'without'} an earlier one`,
    async (t) => {
      const { load, mesh, net, node, open, restart, rollBack, stored } = await factory(t)
      const chunk = await load()
      await mesh.pass(5_000)
      const saved = chunk.moved()
      await chunk.save()
      await mesh.pass(3_000)
      if (isCut) await rollBack({ by: 'hopper' })
      await mesh.pass(3_000)
      mesh.crash('a')
      await restart()
      t.equal((await open()).moved(), saved)
      t.same([stored(), await net()], isCut ? [0n, 0n] : [saved, saved])
      node().storage('vault').deposit(ORE, 1_000)
      await rollBack({ by: 'hopper' })
      t.equal(stored(), 1_000n)
    },
  )

t.test('a rollback leaves the unsaved moves of its range to a repeat', async (t) => {
  const { amounts, load, mesh, rollBack, stored } = await factory(t)
  const chunk = await load()
  await mesh.pass(5_000)
  chunk.attached.detach()
  await rollBack({ by: 'player:steve' })
  t.same(await amounts(), [], 'a rollback of somebody else writes none of them')
  await rollBack({ by: 'hopper' })
  t.equal(stored(), chunk.moved())
  await chunk.save()
  await rollBack({ by: 'hopper' })
  t.equal(stored(), 0n)
})

t.test('the undo of a lost line does not find the sum of a namesake in another chunk', async (t) => {
  const { load, mesh, net, open, restart, stored } = await factory(t, 2)
  const [, other] = [await load(0), await load(1)]
  for (let save = 0; save < 3; save++) {
    await mesh.pass(3_000)
    await other.save()
  }
  other.attached.detach()
  await other.save()
  await mesh.pass(3_000)
  mesh.crash('a')
  await restart()
  for (const x of [0, 1]) await open(x)
  t.same([stored(), await net()], [other.moved(), other.moved()])
})

t.test('the undo of a lost line does not find the line of a large item', async (t) => {
  const { load, mesh, net, open, restart, stored } = await factory(t)
  const chunk = await load()
  await mesh.pass(3_000)
  chunk.session.storage('vault', { by: 'hopper' }).insert(ORE, 1)
  chunk.items[BOOK] = 1
  chunk.session.storage('vault', { by: 'hopper' }).insert(BOOK, 1)
  chunk.session.storage('vault', { by: 'hopper' }).insert(ORE, 1)
  await mesh.pass(3_000)
  mesh.crash('a')
  await restart()
  await open()
  t.same([stored(), await net()], [0n, 0n])
})

t.test('moves that are never saved get their lines after a while, and at a stop', async (t) => {
  const { amounts, mesh, node, restart, stored } = await factory(t)
  const scope = { world: 'by-hand' }
  const { durable, mark } = node().checkpoints.begin(scope)
  await mesh.passUntil(durable)
  const items = { [ORE]: 8 }
  node().containers.attach(plainInventory(items).inventory, { ...placeOf(0), scope, by: 'hopper' })
  const told = async () => (await amounts()).reduce((sum, amount) => sum + amount, 0n)
  await mesh.pass(5_000)
  await mesh.freeze('a', HELD_MS)
  await mesh.pass(1_000)
  t.equal(await told(), 8n)
  items[ORE] = 8
  await mesh.pass(5_000)
  await mesh.passUntil(node().stop())
  await restart()
  t.same([stored(), await told()], [16n, 16n])
  await mesh.passUntil(node().checkpoints.reconcile({ scope, mark }, 'undo'))
  t.match(
    (await mesh.passUntil(node().ledger.sums({ item: ORE }))).sums,
    [{ net: 0n }],
    'each undo finds its line',
  )
})

/** A vault of 1,000 items, and two moments among the moves that one sum is going to hold. */
async function withinOneSum(t: Test) {
  const made = await factory(t)
  made.node().storage('vault').deposit(ORE, 1_000)
  const chunk = await made.load()
  const moment = async () => {
    await made.mesh.pass(5_060)
    return { timeMs: made.nowMs(), moved: chunk.moved() }
  }
  const [first, second] = [await moment(), await moment()]
  const close = async () => {
    await moment()
    await made.mesh.passUntil(chunk.session.close())
    t.same(await made.amounts(), [chunk.moved()])
  }
  return { ...made, chunk, first, second, close }
}

t.test('a time range selects exactly its moves of a sum, and a wider one the rest', async (t) => {
  const { chunk, close, first, mesh, node, rollBack, second, stored } = await withinOneSum(t)
  await close()
  const range = { by: 'hopper', sinceMs: first.timeMs, untilMs: second.timeMs }
  const net = second.moved - first.moved
  t.match((await mesh.passUntil(node().ledger.sums(range))).sums, [{ net }])
  await rollBack(range)
  t.equal(stored(), 1_000n + chunk.moved() - net)
  await rollBack({ by: 'hopper' })
  t.equal(stored(), 1_000n)
})

t.test("a rollback leaves out exactly the moves of a sum that a player's restore has reversed", async (t) => {
  const { close, first, node, rollBack, second, stored } = await withinOneSum(t)
  const by = `restore:${new Date(first.timeMs).toISOString()}`
  t.ok(
    node()
      .storage('vault')
      .tryWithdraw(ORE, second.moved - first.moved, { by }),
  )
  await close()
  await rollBack({ by: 'hopper' })
  t.equal(stored(), 1_000n)
})

t.test('pages that end within a sum show each move once, and the metric counts each once', async (t) => {
  const { chunk, close, mesh, node } = await withinOneSum(t)
  const { counts } = coreOf(node()).durableState.ledger!
  t.ok(counts.total > 10, 'moves count before their save')
  await close()
  const amounts: bigint[] = []
  let next: string | undefined
  do {
    const page = await mesh.passUntil(
      node().ledger.search({ by: 'hopper', limit: 3, ...(next && { before: next }) }),
    )
    amounts.push(...page.entries.flatMap((entry) => (entry.type === 'gap' ? [] : entry.amount)))
    next = page.next
  } while (next)
  t.equal(
    amounts.reduce((sum, amount) => sum + amount),
    chunk.moved(),
  )
  t.equal(counts.total, 1 + amounts.length)
})

t.test('the takers of missing items include a hopper, before, during and after its save', async (t) => {
  const { load, mesh, node } = await factory(t, 1, 'output')
  const chunk = await load()
  node().storage('vault').deposit(ORE, 8)
  await mesh.pass(5_000)
  node().storage('vault').deposit(ORE, 12, { by: 'player:steve' })
  await mesh.pass(5_000)
  const takers = async () => {
    const { plans } = await mesh.passUntil(new Rollbacks(node()).draft({ by: 'player:steve' }, LIMIT))
    return plans[0]!.rows[0]!.takers
  }
  const hopper = [{ by: 'hopper', amount: 12n }]
  t.same(await takers(), hopper)
  const ledger = coreOf(node()).durableState.ledger!
  const held = [...ledger.heldLines()]
  await chunk.save()
  await mesh.pass(100)
  t.same(await takers(), hopper)
  ledger.heldLines = () => held
  t.same(await takers(), hopper, 'a line that is written while it is searched for counts once')
})

for (const losePower of [false, true])
  for (const afterMs of [0, 20, 200])
    t.test(
      `saved moves have their lines after a ${losePower ? 'power cut' : 'crash'} ${afterMs} ms later`,
      async (t) => {
        const { chunk, mesh, net, open, restart, rollBack, stored } = await withinOneSum(t)
        await chunk.save()
        await mesh.pass(5_000)
        chunk.attached.detach()
        await chunk.save()
        await mesh.pass(afterMs)
        for (let crash = 0; crash < 2; crash++) {
          mesh.crash('a', { losePower })
          await restart()
        }
        await open()
        t.equal(await net(), 1_000n + chunk.moved())
        await rollBack({ by: 'hopper' })
        t.equal(stored(), 1_000n)
      },
    )

t.test('unsaved moves that cannot be undone have their lines after a crash', async (t) => {
  const { load, mesh, net, node, open, restart, stored } = await factory(t)
  const chunk = await load()
  await mesh.pass(12_000)
  chunk.attached.detach()
  // No call can spend an unsaved insertion, but the data of 0.10.0 may hold one that a provisional withdrawal has spent.
  const withheld = t.capture(WithheldRights.prototype, 'from', () => 0)
  t.equal(node().storage('vault').tryWithdraw(ORE, 30, { by: 'player:steve' })?.amount, 30n)
  withheld.restore()
  await mesh.pass(2_000)
  mesh.crash('a')
  await restart()
  t.equal((await open()).moved(), 30n)
  await mesh.pass(100)
  t.same([stored(), await net()], [0n, 0n])
})

for (const isRebuilt of [true, false])
  t.test(
    `the gap of a crash ${isRebuilt ? 'spares rebuilt lines' : 'covers lines that stay lost'}`,
    async (t) => {
      const { load, mesh, node, nowMs, restart } = await factory(t)
      await load()
      await mesh.pass(2_000)
      const untilMs = nowMs()
      await mesh.pass(10_000)
      node().storage('vault').deposit(ORE, 1, { by: 'player:steve' })
      await mesh.pass(2_000)
      mesh.crash('a')
      await restart(isRebuilt)
      t.equal((await mesh.passUntil(node().ledger.sums({ untilMs }))).gaps, isRebuilt ? 0 : 1)
      const { doubts } = await mesh.passUntil(new Rollbacks(node()).draft({ by: 'hopper', untilMs }, LIMIT))
      t.equal(doubts[0]!.sinceMs! > untilMs, isRebuilt, 'a rollback says how far the gap reaches')
    },
  )

const HOPPER_LINE = {
  type: 'deposit',
  outcome: 'durable',
  group: 0,
  storage: 'vault',
  item: ORE,
  amount: 1n,
  by: 'hopper',
  scopes: ['world:w'],
  marks: ['m'],
}

/** Offers deposits of one item to `HeldLines`, as its driver does. */
function heldLines() {
  const written: [timeMs: number, amount: bigint][] = []
  const lines = new HeldLines(({ amount, timeMs }) => written.push([timeMs, amount]))
  const group = new WriteGroup()
  let number = 0
  const move = (timeMs: number, namesRevision = 0) => {
    const line = { ...HOPPER_LINE, timeMs } as unknown as LedgerLine
    return lines.hold(lines.trackOf(line, true)!, { line, group, number: number++, namesRevision })
  }
  return { move, written, save: (below: number) => lines.sumBelow('world:w', below) }
}

t.test('a snapshot first writes the held lines that could not be rebuilt from it', async (t) => {
  const written: unknown[] = []
  const keptScopes = new Set(['world:kept', 'world:given-up'])
  const names = { revision: 0 }
  const ledger = {
    counts: new LineCounts(),
    machines: new Machines(),
    flush: async () => void written.push('flush'),
    heldLines: () => [],
    secureHeldLines: async () => undefined,
  }
  const lines = new ContainerLines({
    ledger,
    names,
    checkpoints: { nextNumber: 1, markBefore: (scope) => ({ isKept: keptScopes.has(scope) }) as never },
    environment: { clock: {}, scheduler: { after: () => ({}) } } as never,
    write: ({ by }) => written.push(by),
  })
  for (const by of ['kept', 'given-up']) {
    ledger.machines.attach(by)
    const line = { ...HOPPER_LINE, by, scopes: [`world:${by}`], timeMs: 1_000 }
    t.ok(lines.holds(line as unknown as LedgerLine, new WriteGroup()))
  }
  keptScopes.delete('world:given-up')
  await ledger.secureHeldLines()
  t.same(written.splice(0), ['given-up', 'flush'], 'the undo log has given up the moves of one chunk')
  names.revision += 1
  await ledger.secureHeldLines()
  t.same(written, ['kept', 'flush'], 'an item has been renamed')
})

t.test('a sum ends at its save and at a rename', async (t) => {
  const { move, save, written } = heldLines()
  for (const second of [1, 2, 3, 4, 5]) move(second * 1_000, second < 3 ? 0 : 1)
  save(4)
  t.same(written, [
    [1_000, 2n],
    [3_000, 2n],
  ])
})

t.test('no line waits that a clock has dated before a written one', async (t) => {
  const { move, save, written } = heldLines()
  for (const timeMs of [5_000, 6_000, 4_500]) move(timeMs)
  save(2)
  t.same(written, [
    [5_000, 2n],
    [4_500, 1n],
  ])
  t.same([move(5_900), move(6_500)], [false, true])
})

t.test('the held lines are bounded, and a save makes room', async (t) => {
  const { move, save, written } = heldLines()
  for (let line = 0; line < MAX_HELD_LINES; line++) move(line)
  t.notOk(move(MAX_HELD_LINES))
  save(MAX_HELD_LINES)
  t.same(
    written.map(([, amount]) => amount),
    Array(MAX_HELD_LINES / MAX_MOVES_OF_SUM).fill(BigInt(MAX_MOVES_OF_SUM)),
  )
  t.ok(move(MAX_HELD_LINES + 1_000))
})
