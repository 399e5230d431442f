/** All times here are virtual. */
import t, { type Test } from 'tap'
import { DEFAULT_TUNING, type RoundTuning } from '../../../src/base/model/tuning.js'
import {
  MemoryBackend,
  type MeshNode,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
} from '../../../src/index.js'
import { Replicator } from '../../../src/mesh/gossip/core/replicator.js'
import { FEEDER_LATE_MS, FIRST_COPIES } from '../../../src/mesh/gossip/core/rounds/own-moves.js'
import { adviseProtections, protectionsOf } from '../../../src/node/health/protections.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing/test-mesh.js'
import { nonEmpty } from '../../non-empty.js'
import { withoutSparingKeepers } from '../unprotected-peer.js'

const ORE = 'minecraft:iron_ore'
const ROUND_MS = 1_000
/** Some round trips over hubs take less, and the rest of a round takes more. */
const PROMPT_MS = 120
const SHAPES = { 'in a flat mesh': 16, 'with tiers': 2 }

interface Setting {
  readonly tiersAbove: number
  readonly servers?: number
  readonly tuning?: Partial<RoundTuning>
  readonly optionsOf?: (number: number) => TestNodeOptions
  readonly started?: (node: MeshNode, number: number) => void
}

/** Nine servers that always count as loaded. Anti-entropy is slow, so that it brings nothing that a test waits for. */
async function network(t: Test, { optionsOf, servers = 9, started, tiersAbove, tuning }: Setting) {
  const mesh = new TestMesh()
  mesh.tuning = { rounds: { ...DEFAULT_TUNING.rounds, everyMs: ROUND_MS, busyDeltas: 0, ...tuning } }
  const nodes: MeshNode[] = []
  t.teardown(() => {
    for (const { identity } of nodes) mesh.crash(identity.serverId)
    return mesh.stop()
  })
  for (let number = 0; number < servers; number++) {
    const kind = number === 0 ? 'keeper' : 'game'
    const options = { kind, tiersAbove, syncIntervalMs: 5_000 } as const
    nodes.push(await mesh.start(`s${number}`, { ...options, ...optionsOf?.(number) }))
    started?.(nodes.at(-1)!, number)
    await mesh.passUntil(nodes.at(-1)!.ready)
  }
  await mesh.pass(tiersAbove < servers ? 12_000 : 1_000)
  const afterRound = () =>
    mesh.pass(ROUND_MS + 50 - (coreOf(nodes[0]!).environment.clock.wallMs() % ROUND_MS))
  const lacking = (storage: string) => nodes.filter((node) => node.storage(storage).quantity(ORE) === 0n)
  /** Makes a deposit that nobody awaits at the start of a round, and gives it the time to go wherever it goes at once. */
  const deposit = async (writer: MeshNode, storage: string) => {
    await afterRound()
    writer.storage(storage).deposit(ORE, 10)
    await mesh.pass(PROMPT_MS)
  }
  const isPrompt = async <Value>(name: string, work: Promise<Value>) => {
    const beganMs = mesh.nowMs
    const value = await mesh.passUntil(work)
    t.ok(mesh.nowMs - beganMs < PROMPT_MS, `${name} took ${mesh.nowMs - beganMs} ms`)
    return value
  }
  // With tiers these are a hub and an edge.
  const writers = [nodes[1]!, nodes.at(-1)!]
  return { afterRound, deposit, isPrompt, lacking, mesh, nodes, writers }
}

const nameOf = ({ identity }: MeshNode) => identity.serverId
const feederOf = (edge: MeshNode) => coreOf(edge).gossip.place.feeder!

for (const [shape, tiersAbove] of Object.entries(SHAPES))
  t.test(shape, async (t) => {
    // With rounds this long, the hand-over to a keeper would be the grant of a fresh deposit, which is sent to all.
    const setting = { tiersAbove, optionsOf: () => ({ kind: 'game' }) as const }
    const { afterRound, deposit, isPrompt, lacking, mesh, nodes, writers } = await network(t, setting)
    const saves = memorySaves()
    for (const writer of writers) {
      const at = (name: string) => `${name}-${nameOf(writer)}`
      const farthest = (storage: string) => nonEmpty(lacking(storage)).at(-1)!

      await deposit(writer, at('plain'))
      t.equal(
        lacking(at('plain')).length,
        nodes.length - 1 - FIRST_COPIES,
        'only the first copies are prompt',
      )
      await afterRound()
      t.equal(lacking(at('plain')).length, 0, 'the others wait for one round, and not for two')

      await deposit(writer, at('read'))
      const read = farthest(at('read')).storage(at('read')).read(ORE, { level: 'STRONG' })
      t.equal(await isPrompt('a read at a level', read), 10n)

      await deposit(writer, at('unrelated'))
      const borrower = farthest(at('unrelated'))
      await isPrompt('a loan', borrower.storage(at('plain')).withdraw(ORE, 10, { mode: 'backed' }))
      t.ok(lacking(at('unrelated')).length >= 3, 'a loan hastens nothing for those who are not on its way')

      await afterRound()
      await isPrompt('a write at a level', writer.storage(at('level')).deposit(ORE, 1).reached('STRONG'))

      await afterRound()
      await mesh.passUntil(
        writer.locks.executeAtomic('lock', () => writer.storage(at('locked')).deposit(ORE, 1)),
      )
      await mesh.pass(PROMPT_MS)
      t.equal(lacking(at('locked')).length, 0, "a lock's next holder may be anywhere")

      const player = at('player')
      const options = { ...saves.of(player), ...plainInventory({ [ORE]: 5 }), ...PLAYER_OPTIONS }
      const session = await mesh.passUntil(writer.saves.open({ player }, options))
      await afterRound()
      session.storage(at('vault')).insert(ORE, 5)
      await isPrompt('a save', session.save())
      t.not(lacking(at('vault')).length, 0)
      await mesh.passUntil(session.close())
      await mesh.pass(PROMPT_MS / 2)
      t.equal(lacking(at('vault')).length, 0, 'a player who has logged out finds the item on any server')
    }
  })

t.test('rights that are granted unasked reach their receiver at once', async (t) => {
  const { afterRound, deposit, isPrompt, nodes } = await network(t, { tiersAbove: 2 })
  const edge = nodes.at(-1)!
  await deposit(edge, 'vault')
  await afterRound()
  const { shared } = coreOf(edge).durableState.partitions
  const keeper = coreOf(nodes[0]!)
  await isPrompt('a hand-over', edge.handOver())
  t.equal(keeper.durableState.partitions.shared.known(shared.ownReplica.replica), shared.ownReplica.known)
})

for (const [shape, tiersAbove] of Object.entries(SHAPES))
  t.test(`${shape}, a withdrawal does not overtake the deposit that it spends`, async (t) => {
    const { afterRound, deposit, lacking, mesh, nodes, writers } = await network(t, { tiersAbove })
    const writer = writers[1]!
    await deposit(nodes[0]!, 'vault')
    await afterRound()
    writer.storage('vault').deposit(ORE, 64)
    await mesh.pass(PROMPT_MS)
    const borrower = nodes.findLast((node) => node !== writer && node.storage('vault').quantity(ORE) === 74n)!
    await mesh.passUntil(borrower.storage('vault').withdraw(ORE, 64, { mode: 'backed' }))
    await mesh.passUntil(borrower.flush('STRONG'))
    t.strictSame(lacking('vault').map(nameOf), [])
  })

t.test('a read at a level fetches the last move of a stalled writer from its first copy', async (t) => {
  const { deposit, lacking, mesh, writers } = await network(t, { tiersAbove: 16 })
  await deposit(writers[1]!, 'vault')
  const ended: string[] = []
  const readers = nonEmpty(lacking('vault'))
  const frozen = mesh.freeze(nameOf(writers[1]!), PROMPT_MS)
  for (const node of readers)
    void node
      .storage('vault')
      .read(ORE, { level: 'QUORUM' })
      .then(() => ended.push(nameOf(node)))
  await frozen
  t.equal(ended.length, readers.length)
})

t.test('a write at a level does not wait for a frozen feeder', async (t) => {
  const { afterRound, lacking, mesh, nodes, writers } = await network(t, { tiersAbove: 2 })
  const feeder = feederOf(writers[1]!)
  await afterRound()
  const frozen = mesh.freeze(feeder, PROMPT_MS)
  const reached = writers[1]!.storage('vault').deposit(ORE, 1).reached('QUORUM')
  await frozen
  const core = nonEmpty(nodes.filter((node) => node.status().tier === 'core' && nameOf(node) !== feeder))
  t.strictSame(
    lacking('vault')
      .filter((node) => core.includes(node))
      .map(nameOf),
    [],
  )
  await mesh.passUntil(reached)
})

t.test('a logout does not leave its moves with a feeder that has frozen after taking them', async (t) => {
  const { afterRound, lacking, mesh, nodes, writers } = await network(t, { tiersAbove: 2 })
  const edge = writers[1]!
  const feeder = feederOf(edge)
  const options = { ...memorySaves().of('steve'), ...plainInventory({ [ORE]: 5 }), ...PLAYER_OPTIONS }
  const session = await mesh.passUntil(edge.saves.open({ player: 'steve' }, options))
  await afterRound()
  session.storage('vault').insert(ORE, 5)
  await mesh.pass(PROMPT_MS)
  const frozen = mesh.freeze(feeder, PROMPT_MS)
  const closed = session.close()
  await frozen
  const core = nonEmpty(nodes.filter((node) => node.status().tier === 'core' && nameOf(node) !== feeder))
  t.strictSame(core.filter((node) => lacking('vault').includes(node)).map(nameOf), [])
  await mesh.passUntil(closed)
})

t.test('eight servers have no rounds', async (t) => {
  const { deposit, lacking, writers } = await network(t, { tiersAbove: 16, servers: 8 })
  await deposit(writers[1]!, 'vault')
  t.equal(lacking('vault').length, 0)
})

t.test("the relay's load decides, and not the writer's", async (t) => {
  const { busyDeltas } = DEFAULT_TUNING.rounds
  const { afterRound, deposit, lacking, mesh, nodes, writers } = await network(t, {
    tiersAbove: 2,
    tuning: { busyDeltas },
  })
  const edge = writers[1]!
  await deposit(edge, 'quiet')
  t.equal(lacking('quiet').length, 0, 'a quiet mesh relays at once')
  let isOver = false
  const moveSlowly = async (node: MeshNode, number: number) => {
    await mesh.after(10 * number)
    for (; !isOver; await mesh.after(125)) node.storage('other').deposit(ORE, 1)
  }
  const moving = nodes.filter((node) => node !== edge).map(moveSlowly)
  await mesh.pass(ROUND_MS)
  await afterRound()
  await mesh.pass(ROUND_MS / 2)
  edge.storage('loaded').deposit(ORE, 1)
  await mesh.pass(PROMPT_MS)
  t.not(lacking('loaded').length, 0, 'eight moves a second on each of the others load the hubs')
  isOver = true
  await mesh.passUntil(Promise.all(moving))
})

t.test("no hub gets an edge's delta twice", async (t) => {
  const optionsOf = () => ({ syncIntervalMs: 60_000 })
  const { afterRound, deposit, nodes, writers } = await network(t, { tiersAbove: 2, optionsOf })
  await afterRound()
  const { calls } = t.capture(Replicator.prototype, 'onDelta', Replicator.prototype.onDelta)
  await deposit(writers[1]!, 'once')
  await afterRound()
  const arrivals = calls.filter(({ args }) => Buffer.from(args[2]).includes('once'))
  t.equal(arrivals.length, nodes.length - 1)
})

for (const fault of ['killed', 'frozen', 'cut off from it'] as const)
  t.test(`an edge's other hub stands in for a feeder that is ${fault}`, async (t) => {
    const { afterRound, lacking, mesh, nodes, writers } = await network(t, { tiersAbove: 2 })
    const edge = writers[1]!
    const feeder = feederOf(edge)
    await afterRound()
    if (fault === 'cut off from it') mesh.cut(nameOf(edge), feeder)
    edge.storage('vault').deposit(ORE, 1)
    if (fault === 'killed') {
      await mesh.pass(PROMPT_MS)
      mesh.crash(feeder)
    }
    const waitMs = FEEDER_LATE_MS + PROMPT_MS
    await (fault === 'frozen' ? mesh.freeze(feeder, waitMs) : mesh.pass(waitMs))
    const core = nonEmpty(nodes.filter((node) => node.status().tier === 'core' && nameOf(node) !== feeder))
    t.strictSame(
      lacking('vault')
        .filter((node) => core.includes(node))
        .map(nameOf),
      [],
    )
  })

t.test(
  'the moves of a server without rounds wait nowhere, and levels do not wait for it as a hub',
  async (t) => {
    const optionsOf = (number: number) => ({ rounds: number !== 8 && number !== 2 })
    const { afterRound, deposit, isPrompt, lacking, nodes } = await network(t, { tiersAbove: 2, optionsOf })
    for (const writer of [nodes[8]!, nodes[2]!]) {
      await deposit(writer, nameOf(writer))
      t.strictSame(lacking(nameOf(writer)).map(nameOf), [])
    }
    for (const writer of nodes.slice(3, 8)) {
      await afterRound()
      await isPrompt('a write at a level', writer.storage('level').deposit(ORE, 1).reached('STRONG'))
    }
  },
)

t.test('a flat mesh keeps a move although its writer and one more disk are lost', async (t) => {
  const { deposit, lacking, mesh, nodes, writers } = await network(t, { tiersAbove: 16 })
  const writer = writers[1]!
  await deposit(writer, 'vault')
  const copy = nodes.find((node) => node !== writer && !lacking('vault').includes(node))!
  for (const lost of [writer, copy]) mesh.crash(nameOf(lost), { losePower: true })
  await mesh.pass(40_000)
  t.equal(lacking('vault').length, 0)
})

t.test('a server that stops leaves nothing to a round', async (t) => {
  const { deposit, lacking, mesh, writers } = await network(t, { tiersAbove: 16 })
  await deposit(writers[1]!, 'vault')
  await mesh.passUntil(writers[1]!.stop({ keepRights: true }))
  await mesh.pass(20)
  t.equal(lacking('vault').length, 0)
})

t.test('servers that rank keepers differently still form one mesh', async (t) => {
  const optionsOf = (number: number): TestNodeOptions => ({
    ...(number < 2 && { kind: 'keeper' }),
    ...(number % 3 === 1 && { rounds: false }),
  })
  const { afterRound, deposit, lacking, mesh, nodes } = await network(t, {
    tiersAbove: 2,
    servers: 12,
    optionsOf,
    started: (node, number) => number % 3 === 1 && withoutSparingKeepers(node),
  })
  t.strictSame(coreOf(nodes[10]!).overlay.hubs, ['s0', 's1', 's2', 's3'])
  t.strictSame(coreOf(nodes[11]!).overlay.hubs, ['s2', 's3', 's4', 's5'])
  for (const writer of nodes) {
    await deposit(writer, nameOf(writer))
    await afterRound()
    t.strictSame(
      lacking(nameOf(writer)).map(nameOf),
      [],
      `the move of ${nameOf(writer)} needs no anti-entropy`,
    )
    const place = { world: 'w', position: { x: nodes.indexOf(writer), y: 0, z: 0 } }
    await mesh.passUntil(writer.anchors.create({ storage: 'base', ...place }))
  }
})

t.test('the advice names a server that does not spare keepers, once the mesh has tiers', async (t) => {
  await using mesh = new TestMesh()
  const nodes = new Map<string, MeshNode>()
  const adviceAfter = async (server: string) => {
    nodes.set(server, await mesh.start(server, { tiersAbove: 3 }))
    await mesh.pass(3_000)
    const reports = new Map([...nodes].map(([name, node]) => [name, protectionsOf(coreOf(node))]))
    // A server of 0.10.0 may report this.
    if (reports.get('b')?.spareKeepers) reports.set('b', { ...reports.get('b'), spareKeepers: false })
    return adviseProtections(reports)
  }
  for (const server of 'abc') t.same(await adviceAfter(server), [])
  t.match(await adviceAfter('d'), [{ message: /b runs without the sparing/, remedy: /spare_keepers/ }])

  const backend = new MemoryBackend()
  await using onBackend = new TestMesh()
  for (const server of 'abcd') nodes.set(server, await onBackend.start(server, { backend, tiersAbove: 3 }))
  await onBackend.pass(3_000)
  t.equal(protectionsOf(coreOf(nodes.get('d')!)).spareKeepers, undefined, 'a backend needs no hubs')
})
