/** All times here are virtual. */
import t, { type Test } from 'tap'
import { BEAT_OF_OTHERS_MS, BEAT_OF_OWN_WRITES_MS } from '../../../src/base/model/timings.js'
import { type MeshNode, memorySaves, PLAYER_OPTIONS, plainInventory } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing/test-mesh.js'

const ORE = 'minecraft:iron_ore'
const TICK_MS = 50
/** Two writes to a disk and a round trip take less, and a beat takes more. */
const PROMPT_MS = 25

const nowMs = (node: MeshNode) => coreOf(node).environment.clock.monotonicMs()

/** Three servers with beats, a fourth with the given options, and a player on each. */
async function network(t: Test, fourth: TestNodeOptions = {}) {
  const mesh = new TestMesh()
  // By default, one sync in a few hundred takes as long as a beat.
  mesh.diskProfile = { ...mesh.diskProfile, maxSyncUs: 3_000 }
  t.teardown(() => mesh.stop())
  const saves = memorySaves()
  const logIn = async (node: MeshNode, player: string) => {
    const bag = { [ORE]: 1_000 }
    const [store, items] = [saves.of(player), plainInventory(bag)]
    const [uncaptured, unstored, savedMs]: [number[], number[], number[]] = [[], [], []]
    const opening = node.saves.open<Record<string, number>>(
      { player },
      {
        ...store,
        ...items,
        ...PLAYER_OPTIONS,
        snapshot() {
          unstored.push(...uncaptured.splice(0))
          return items.snapshot()
        },
        async write(save, context) {
          await store.write(save, context)
          savedMs.push(...unstored.splice(0).map((movedMs) => nowMs(node) - movedMs))
        },
      },
    )
    const session = await mesh.passUntil(opening)
    const move = () => {
      session.storage(player).insert(ORE, 1)
      uncaptured.push(nowMs(node))
    }
    return { bag, move, node, savedMs, session, store }
  }
  const start = async (serverId: string, options: TestNodeOptions) => {
    const node = await mesh.start(serverId, options)
    await mesh.passUntil(node.ready)
    return logIn(node, serverId)
  }
  const a = await start('a', { beats: true, keeper: true })
  const [b, c] = [await start('b', { beats: true }), await start('c', { beats: true })]
  const d = await start('d', fourth)
  const play = async (ticks: number, players = [a, b, c, d]) => {
    for (let tick = 0; tick < ticks; tick++)
      for (const { move } of players) {
        move()
        await mesh.pass(TICK_MS / players.length)
      }
  }
  const msOf = (work: () => Promise<unknown>) => {
    const beganMs = nowMs(a.node)
    return mesh.passUntil(work().then(() => nowMs(a.node) - beganMs))
  }
  return { a, b, c, d, logIn, mesh, msOf, play }
}

t.test('a busy server saves each move with its beat, and replaces a confirmer that is frozen', async (t) => {
  const { a, mesh, play } = await network(t)
  const longestMs = async (players?: (typeof a)[]) => {
    await play(12, players)
    a.savedMs.length = 0
    await play(10, players)
    return Math.max(...a.savedMs)
  }
  const isOneBeat = (ms: number) => ms >= BEAT_OF_OWN_WRITES_MS && ms < 2 * BEAT_OF_OWN_WRITES_MS
  t.ok(isOneBeat(await longestMs()), `${a.savedMs}`)
  for (const peer of ['b', 'c', 'd']) {
    const frozen = mesh.freeze(peer, 1_200)
    t.ok(isOneBeat(await longestMs([a])), `without ${peer}: ${a.savedMs}`)
    await frozen
  }
})

t.test('a store learns which saves belong to a beat, and so may share a statement', async (t) => {
  const { a, mesh, play } = await network(t)
  await play(14)
  await mesh.pass(2 * BEAT_OF_OWN_WRITES_MS)
  await mesh.passUntil(a.session.save())
  await mesh.passUntil(a.session.close())
})

t.test('a caller who awaits a write waits for no beat', async (t) => {
  const { a, b, mesh, msOf, play } = await network(t)
  const vault = a.node.storage('vault')
  await play(12)
  const calls = {
    durable: () => vault.deposit(ORE, 1).durable,
    STRONG: () => vault.deposit(ORE, 1).reached('STRONG'),
    flush: () => a.node.flush('STRONG'),
    'a take that borrows': () => a.session.storage('b').take(ORE, b.node.storage('b').quantity(ORE) / 2n),
    save: () => a.session.save(),
    logout: () => a.session.close(),
  }
  const left = vault.deposit(ORE, 1)
  while (left.state === 'pending') await mesh.pass(1)
  await mesh.pass(5)
  t.ok((await msOf(() => left.reached('STRONG'))) < PROMPT_MS, 'a write that has left with a beat')
  for (const [name, call] of Object.entries(calls)) {
    await play(4)
    a.move()
    const ms = await msOf(call)
    t.ok(ms < PROMPT_MS, `${name}: ${ms}`)
  }
})

t.test('an awaited save waits for no beat of the other peers when the confirmer freezes', async (t) => {
  const { a, mesh, msOf, play } = await network(t)
  // After the beat, the call has to wait behind the save of that beat.
  const afterBeatMs = BEAT_OF_OWN_WRITES_MS + 8
  for (const [call, afterMs] of [
    ['save', 0],
    ['save', afterBeatMs],
    ['close', afterBeatMs],
  ] as const) {
    await play(16)
    await mesh.pass(BEAT_OF_OWN_WRITES_MS + BEAT_OF_OTHERS_MS + PROMPT_MS)
    const peers = [...coreOf(a.node).gossip.replicator.peers.values()]
    const confirmers = peers.filter((peer) => !peer.wasToldOfPatience)
    t.equal(confirmers.length, 1)
    const frozen = mesh.freeze(confirmers[0]!.server, 300)
    a.move()
    await mesh.pass(afterMs)
    t.ok((await msOf(() => a.session[call]())) < PROMPT_MS, `${call} after ${afterMs} ms`)
    await frozen
  }
})

for (const [kind, options] of Object.entries<TestNodeOptions>({
  'with beats: false': { beats: false },
  'that is disposable': { disposable: true, role: 'member' },
  'without a disk': { dataDir: undefined as never, durability: 'memory' },
}))
  t.test(`a busy server ${kind} waits for no beat of its peers`, async (t) => {
    const { d, msOf, play } = await network(t, options)
    await play(25)
    // A disposable server needs two round trips, with or without beats.
    t.ok(d.savedMs.length >= 24 && Math.max(...d.savedMs) < 2 * PROMPT_MS, `${d.savedMs}`)
    t.ok((await msOf(() => d.node.storage('vault').deposit(ORE, 1).reached('STRONG'))) < PROMPT_MS)
  })

t.test('a server that has become quiet waits for no beat, even after a burst of moves', async (t) => {
  const { a, b, c, d, play } = await network(t)
  await play(12)
  await play(22, [b, c, d])
  a.savedMs.length = 0
  for (let slot = 0; slot < 36; slot++) a.move()
  await play(2)
  t.ok(a.savedMs.length === 38 && Math.max(...a.savedMs) < PROMPT_MS, `${a.savedMs}`)
})

t.test('the last moves are acknowledged by all peers although no further move follows', async (t) => {
  const { a, mesh, play } = await network(t)
  await play(12)
  await mesh.pass(BEAT_OF_OWN_WRITES_MS + BEAT_OF_OTHERS_MS + PROMPT_MS)
  const core = coreOf(a.node)
  const { known, replica } = core.durableState.partitions.shared.ownReplica
  t.equal(core.gossip.replicator.acknowledgements.count(['b', 'c', 'd'], '', replica, known), 3)
})

t.test('a change outside storages is autosaved on a busy server', async (t) => {
  const { a, logIn, play } = await network(t)
  const ann = await logIn(a.node, 'ann')
  await play(12, [a, ann])
  await play(2, [a])
  ann.bag[ORE] = 7
  await play(PLAYER_OPTIONS.autosaveMs / TICK_MS + 3, [a])
  t.match(await ann.store.read(), { state: { state: { [ORE]: 7 } } })
})

t.test('a stop or a power cut at any moment of a beat neither doubles nor loses an item', async (t) => {
  const { b, logIn, mesh, play } = await network(t)
  let player = b
  for (const afterMs of [0, 59, 61, 62, 64, 70, 'stop'] as const) {
    await play(12, [player])
    await mesh.pass(2 * BEAT_OF_OTHERS_MS)
    player.move()
    if (afterMs === 'stop') await mesh.passUntil(player.node.stop())
    else {
      await mesh.pass(afterMs)
      mesh.crash('b', { losePower: true })
    }
    const node = await mesh.start('b', { beats: true, rejoinGraceMs: 100 })
    await mesh.passUntil(node.flush('STRONG'))
    player = await logIn(node, 'b')
    t.equal(player.bag[ORE] + Number(node.storage('b').quantity(ORE)), 1_000, `after ${afterMs}`)
  }
})

t.test('the ledger has every saved move, whenever a quiet or busy server is killed', async (t) => {
  const options = { beats: true, ledger: {}, rejoinGraceMs: 100 }
  const { d, logIn, mesh, play } = await network(t, options)
  let player = d
  for (const [ticks, afterMs] of [
    [1, 10],
    [16, 0],
    [16, 20],
    [16, 40],
    [16, 60],
    [16, 80],
  ] as const) {
    await play(ticks - 1, [player])
    player.move()
    await mesh.pass(afterMs)
    mesh.crash('d')
    const node = await mesh.start('d', options)
    await mesh.passUntil(node.flush('STRONG'))
    player = await logIn(node, 'd')
    const { sums } = await mesh.passUntil(node.ledger.sums({ storage: 'd' }))
    t.equal(Number(sums[0]!.net), 1_000 - player.bag[ORE], `${afterMs} ms after move ${ticks}`)
  }
})
