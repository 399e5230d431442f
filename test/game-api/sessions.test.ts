import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, type Json, move } from './virtual-game.js'

const scope = { player: 'ann' }

function playerAt(mesh: TestMesh, node: MeshNode) {
  const { call, runner, send } = gameOf(mesh, node)
  const load = async (save: object = {}): Promise<Json> => {
    for (;;) {
      const result = await call({ op: 'saves.open', scope, ...save })
      if (!result.pending) return result
      await mesh.pass(50)
    }
  }
  const confirm = ({ mark, position }: Json, more = {}) =>
    call({ op: 'saves.confirm', session: mark, position, ...more })
  return {
    call,
    load,
    confirm,
    /** Sends one request that asks for a save this many times, and returns the last result. */
    async ask(save: object, times = 1) {
      const operations = Array.from({ length: times }, () => ({ op: 'saves.open', scope, ...save }))
      const sequence = (await runner.lastSequence('game')) + 1
      return (await send({ client: 'game', sequence, operations })).at(-1)
    },
    /** Opens a session and confirms its first save, which it returns. */
    async logIn(save?: object) {
      const { mark, position } = await load(save)
      await confirm({ mark, position })
      return { mark, position }
    },
    /** Returns the save that contains the insertion. */
    async insert({ mark }: Json, amount: number) {
      const { error, position } = await call(move('insert', 'gem', amount, { session: mark }))
      if (error) throw Object.assign(new Error(error.message), error)
      return { mark, position }
    },
  }
}

async function twoServers(mesh: TestMesh) {
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  return { a, b, atA: playerAt(mesh, a), atB: playerAt(mesh, b) }
}

/** Has a login at b fence the save of a, and cuts the two before b has asked for the undo. */
async function fenceAndCut(mesh: TestMesh, atB: ReturnType<typeof playerAt>, save: object) {
  await atB.ask(save)
  await mesh.pass(500)
  mesh.cut('a', 'b')
  for (let count = 0; count < 3; count++) await atB.ask(save)
}

const gems = (node: MeshNode) => node.storage('vault').quantity('gem')

t.test('another server undoes exactly the moves beyond the position of the save', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  let saved = await atA.logIn({ withholdUnsaved: false })
  for (let count = 0; count < 40; count++) saved = await atA.insert(saved, 1)
  const lost = await atA.insert(saved, 24)
  a.storage('vault').tryWithdraw('gem', 50)
  const opened = await atB.load(saved)
  t.match(opened, { ready: false, corrections: [{ item: { id: 'minecraft:gem' }, amount: '-10' }] })
  t.equal(gems(a), 0n)
  t.same((await atB.load(saved)).corrections, opened.corrections, 'a second login gets the same corrections')
  await t.rejects(atA.insert(saved, 1), { code: 'SCOPE_CLOSED' })
  t.match(await atA.confirm(lost), { error: { code: 'SCOPE_CLOSED' } })
  t.match(await atB.load(lost), { error: { code: 'SAVE_UNVERIFIABLE', message: /"accept": true/ } })
  t.match(await atB.load({ ...lost, accept: true }), { mark: /^save2:/ })
})

t.test('moves wait for the first save, and need the session', async (t) => {
  await using mesh = new TestMesh()
  const player = playerAt(mesh, await mesh.start('a'))
  const opened = await player.load()
  await t.rejects(player.insert(opened, 1), { code: 'CONFLICT', message: /saves.confirm/ })
  await player.confirm(opened)
  await player.insert(opened, 1)
  t.match(await player.call(move('insert', 'gem', 1, { scope })), {
    error: { code: 'SCOPE_CLOSED', message: /give the session/ },
  })
  t.match(await player.call(move('withdraw', 'gem', 1, { session: opened.mark })), {
    error: { code: 'INVALID_ARGUMENT' },
  })
  t.strictSame(await player.call(move('take', 'air', 1, { session: opened.mark })), {
    amount: '0',
    shortfall: { reason: 'storage-lacks', message: 'the storage has no more' },
  })
  t.match(await player.load({ mark: opened.mark }), { error: { code: 'SAVE_DAMAGED' } })
  t.match(await player.load({ mark: opened.mark, position: 10 ** 6 }), {
    error: { code: 'SAVE_UNVERIFIABLE' },
  })
})

t.test('a session outlives its node, and a handover ends it for good', async (t) => {
  await using mesh = new TestMesh()
  const { atA, atB } = await twoServers(mesh)
  const restart = async () => {
    mesh.crash('a', { losePower: true })
    const node = await mesh.start('a')
    await mesh.pass(5_000)
    return node
  }
  const first = await atA.insert(await atA.logIn(), 1)
  const saved = await playerAt(mesh, await restart()).insert(first, 2)
  await atB.logIn(saved)
  const a = await restart()
  await t.rejects(playerAt(mesh, a).insert(saved, 4), { code: 'SCOPE_CLOSED' })
  t.equal(gems(a), 3n)
})

t.test('a save that returns to its server is ready at once, and can return again', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const saved = await atA.insert(await atA.logIn(), 1)
  await atA.insert(saved, 2)
  const second = await atA.load(saved)
  t.same([second.ready, gems(a)], [true, 1n])
  await t.rejects(atA.insert(saved, 1), { code: 'SCOPE_CLOSED' })
  await atA.insert(second, 4)
  await atB.load(saved)
  t.equal(gems(a), 1n, 'the moves of the second session are undone too')
  t.equal((await atA.load(saved)).ready, false, 'a save that was handed over needs a first save again')
})

t.test('a login that was given up undoes nothing of a later session', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const saved = await atA.insert(await atA.logIn(), 1)
  const second = await atA.load(saved)
  await atA.insert(second, 2)
  t.match(
    await atB.call({ op: 'saves.open', scope, ...saved }),
    { pending: true },
    'its only request is late',
  )
  await mesh.pass(5_000)
  t.equal(gems(a), 3n)

  // This time the login at b gets past the fence, and its request to undo is late.
  await mesh.pass(60_000)
  await fenceAndCut(mesh, atB, saved)
  const third = await atA.load(saved)
  await atA.insert(third, 4)
  mesh.heal()
  await mesh.pass(90_000)
  t.equal(gems(a), 5n)
  const last = await atA.insert(third, 8)
  await atB.logIn(last)
  t.equal(gems(a), 13n)
})

t.test('nor do several logins whose requests have waited in the queue of the game', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const saved = await atA.insert(await atA.logIn(), 1)
  const second = await atA.insert(await atA.load(saved), 2)
  await atB.ask(saved)
  await mesh.pass(500)
  await atB.ask(saved)
  await atB.ask(saved, 3)
  await mesh.pass(5_000)
  t.equal(gems(a), 3n)
  await t.resolves(atA.insert(second, 4))
})

t.test('nor while the later session is being opened again', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const saved = await atA.insert(await atA.logIn(), 1)
  await fenceAndCut(mesh, atB, { ...saved, timeoutMs: 30_000 })
  const second = await atA.insert(await atA.load(saved), 2)
  await atA.ask(second)
  mesh.heal()
  await mesh.pass(20_000)
  t.match(await atA.load(second), { ready: true })
  t.equal(gems(a), 3n)
})

t.test('nor a late login of another game on the same node', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const player = playerAt(mesh, node)
  const saved = await player.insert(await player.logIn(), 1)
  const second = await player.insert(await player.load(saved), 2)
  await player.ask(saved)
  await mesh.pass(5_000)
  t.equal(gems(node), 3n)
  await t.resolves(player.insert(second, 4))
})

t.test('a login outlasts a restart of the owner, which forgets the fence', async (t) => {
  await using mesh = new TestMesh()
  const { atA, atB } = await twoServers(mesh)
  const saved = { ...(await atA.insert(await atA.logIn(), 1)), timeoutMs: 30_000 }
  await atA.insert(await atA.load(saved), 2)
  await fenceAndCut(mesh, atB, saved)
  mesh.crash('a')
  mesh.heal()
  const a = await mesh.start('a')
  t.match(await atB.load(saved), { ready: false, corrections: [] })
  t.equal(gems(a), 1n)
})

t.test('the time that a game takes to ask again is not counted against the owner', async (t) => {
  await using mesh = new TestMesh()
  const { atA, atB } = await twoServers(mesh)
  const saved = { ...(await atA.insert(await atA.logIn(), 1)), timeoutMs: 2_000 }
  let result: Json
  do {
    result = await atB.ask(saved)
    await mesh.pass(3_000)
  } while (result.pending)
  t.match(result, { ready: false, corrections: [] })
})

t.test('a save that is opened from memory leaves the one on disk valid', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const player = playerAt(mesh, node)
  const reload = async ({ mark, position }: Json) => player.load({ mark, position })
  const unsaved = await reload(await reload(await player.load()))
  t.equal(unsaved.ready, false, 'opening it again does not replace the first save')
  await player.confirm(unsaved)
  const onDisk = await player.insert(unsaved, 1)
  const second = await reload(await player.insert(onDisk, 2))
  const third = await reload(await player.insert(second, 4))
  await player.insert(third, 8)
  mesh.crash('a', { losePower: true })
  const restarted = await mesh.start('a')
  t.match(await playerAt(mesh, restarted).load(onDisk), { ready: true })
  t.equal(gems(restarted), 1n)
})

t.test('a closed save needs no owner, and an open one waits for it', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const saved = await atA.insert(await atA.logIn(), 5)
  mesh.cut('a', 'b')
  t.match(await atB.load({ ...saved, timeoutMs: 500 }), { error: { code: 'SAVE_OWNER_UNAVAILABLE' } })
  const opened = await atB.load({ ...saved, closed: true })
  mesh.heal()
  await mesh.pass(10_000)
  t.equal(a.saves.unreconciled().length, 1)
  await atB.confirm(opened)
  await mesh.pass(1_000)
  t.same([a.saves.unreconciled(), gems(a)], [[], 5n], 'the first save at the next server releases the owner')
})

t.test('a confirmed save makes older ones unverifiable', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const player = playerAt(mesh, node)
  const older = await player.insert(await player.logIn(), 1)
  const newer = await player.insert(older, 2)
  await player.confirm(newer)
  t.match(await player.load(older), { error: { code: 'SAVE_UNVERIFIABLE' } })
  t.same(await player.confirm(newer, { closed: true }), {})
  t.same([node.saves.unreconciled(), gems(node)], [[], 3n])
})

t.test('a store without the save of a player who has unsaved moves here is refused', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA } = await twoServers(mesh)
  await atA.insert(await atA.logIn({ claimed: true }), 3)
  t.match(await atA.load({ claimed: true }), { error: { code: 'SAVE_DAMAGED', message: /saves settle/ } })
  t.same([a.saves.unreconciled().length, gems(a)], [1, 3n])
})

t.test('a server with a new data directory opens no save before it has met its mesh', async (t) => {
  await using mesh = new TestMesh()
  await mesh.start('a')
  const b = await mesh.start('b')
  mesh.cut('a', 'b')
  const atB = playerAt(mesh, b)
  await mesh.pass(20_000)
  t.same(await atB.call({ op: 'saves.open', scope }), { pending: true })
  mesh.heal()
  await mesh.passUntil(b.ready)
  t.type((await atB.logIn()).mark, 'string')
})

t.test('a save with a manual checkpoint opens on its own server', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const { mark } = a.checkpoints.begin(scope)
  await atA.call(move('deposit', 'gem', 7, { scope }))
  t.match(await atB.load({ mark }), { error: { code: 'SAVE_UNVERIFIABLE' } })
  await atA.insert(await atA.load({ mark }), 2)
  t.equal(gems(a), 2n)
  await atA.load({ mark })
  t.equal(gems(a), 0n, 'also after a crash before the first save of the session')
})

t.test('a session in the process of the node keeps its scope', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const player = playerAt(mesh, node)
  const saved = await player.logIn()
  const ignore = () => undefined
  const callbacks = { read: ignore, write: ignore, comparesAndSwaps: true, apply: ignore, snapshot: () => 0 }
  await mesh.passUntil(node.saves.open(scope, { ...callbacks, inventory: new Map() }))
  await t.rejects(player.insert(saved, 1), { code: 'SCOPE_CLOSED' })
  t.match(await player.load(saved), { error: { code: 'CONFLICT' } })
})

t.test('a claimed save opens without its server, and is corrected once that is back', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const options = { claimed: true, takeOverAfterMs: 500 }
  const saved = await atA.insert(await atA.logIn(options), 4)
  await atA.insert(saved, 20)
  a.storage('vault').tryWithdraw('gem', 10)
  mesh.cut('a', 'b')
  t.match(await atB.load({ ...saved, takeOverAfterMs: 500 }), { error: { message: /needs claimed/ } })
  const opened = await atB.load({ ...saved, ...options })
  t.match(opened, { takenOver: true, ready: false, carried: { length: 1 } })
  await atB.confirm(opened)
  const [mark] = opened.carried
  const ask = () => atB.call({ op: 'saves.reconcile', session: opened.mark, mark })
  t.strictSame(await ask(), { pending: true })
  mesh.heal()
  await mesh.pass(25_000)
  t.match((await ask()).reconciliation, {
    serverId: 'a',
    undone: [{ amount: '14' }],
    corrections: [{ amount: '-6' }],
  })
  await atB.confirm(opened, { settled: [{ mark, outcome: 'reconciled' }] })
  await mesh.pass(1_000)
  t.strictSame(a.saves.unreconciled(), [])
})

t.test('a save that an engine wrote is not taken over', async (t) => {
  await using mesh = new TestMesh()
  const { atA, atB } = await twoServers(mesh)
  const saved = await atA.logIn()
  mesh.cut('a', 'b')
  t.match(await atB.load({ ...saved, claimed: true, takeOverAfterMs: 500, timeoutMs: 1_000 }), {
    error: { code: 'SAVE_OWNER_UNAVAILABLE' },
  })
})

t.test('a copy from just before the close opens once, if it is complete', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const first = await atA.logIn()
  const complete = await atA.insert(first, 10)
  await atA.confirm(complete, { closed: true })
  t.match(await atB.load(first), { error: { code: 'SAVE_UNVERIFIABLE' } })
  await atB.insert(await atB.logIn(complete), 1)
  await mesh.pass(1_000)
  t.equal(gems(a), 11n)
  t.match(await atB.load(complete), { error: { code: 'SAVE_UNVERIFIABLE' } })
})

t.test('the owner of a closed save learns that another server has replaced it', async (t) => {
  await using mesh = new TestMesh()
  const atC = playerAt(mesh, await mesh.start('c'))
  const { atA, atB } = await twoServers(mesh)
  const complete = await atA.logIn()
  const closed = { ...complete, closed: true }
  await atA.confirm(complete, { closed: true })
  await atB.insert(await atB.logIn(closed), 64)
  await mesh.pass(1_000)
  const refusal = { error: { code: 'SAVE_UNVERIFIABLE' } }
  t.match(await atC.load(complete), refusal, 'a copy from just before the close opens nowhere')
  t.match(await atA.load(complete), refusal)
  t.match(await atA.load(closed), refusal)
  t.match(await atA.load({ ...closed, refuseOutdated: true }), refusal)
  t.match(await atA.load({ ...closed, refuseOutdated: false }), { error: { code: 'INVALID_ARGUMENT' } })
  t.match(await atA.load({ ...closed, accept: true }), { outdated: true })
})

t.test('an outdated closed save is refused, or accepted with its unconfirmed moves undone', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA } = await twoServers(mesh)
  const old = { ...(await atA.logIn()), closed: true }
  await atA.insert(await atA.logIn(old), 64)
  t.match(await atA.load(old), { error: { code: 'SAVE_UNVERIFIABLE' } })
  t.equal(gems(a), 64n)
  t.match(await atA.load({ ...old, accept: true }), { outdated: true, ready: false })
  t.equal(gems(a), 0n)
})

for (const [style, options, isAtHome] of [
  ['a Java player', {}, false],
  ['a claimed save', { claimed: true }, false],
  ['a Luanti chest, which returns to its server', {}, true],
] as const)
  t.test(`an operator settles and accepts ${style}`, async (t) => {
    await using mesh = new TestMesh()
    const { a, atA, atB } = await twoServers(mesh)
    const next = isAtHome ? atA : atB
    const saved = { ...(await atA.logIn(options)), ...options }
    await atA.insert(saved, 30)
    t.equal(await mesh.passUntil(a.saves.settle(scope)), 1)
    const opened = await next.load(saved)
    t.match(opened.corrections, [{ amount: '-30' }])
    t.equal(gems(a), 30n)

    await next.confirm(opened)
    await mesh.pass(1_000)
    t.match(await next.load(saved), { error: { code: 'SAVE_UNVERIFIABLE' } })
    await mesh.passUntil(a.saves.acceptances.accept(scope, { timeoutMs: 30_000 }))
    await mesh.pass(1_000)
    await t.resolves(next.insert(await next.logIn(saved), 1))
  })

const claimed = { claimed: true, takeOverAfterMs: 500 }
const holder = { client: 'game', instance: 'first' }

/** A game at a has the save open, and logins at b recall it. */
async function heldSave(mesh: TestMesh) {
  const servers = await twoServers(mesh)
  const { mark } = await servers.atA.logIn(claimed)
  const limits = { takeOverAfterMs: 2_000, takeOverSilentAfterMs: 60_000 }
  const recall = async (more: object = {}) => {
    const login = { session: mark, holder, revision: 'r1', waitedMs: 0, ...limits, ...more }
    const result = await servers.atB.call({ op: 'saves.recall', ...login })
    return result.error?.code ?? Math.round(result.claimInMs / 1_000)
  }
  const attend = (more: object = {}) => servers.atA.call({ op: 'saves.attend', holder, ...more })
  return { ...servers, mark, recall, attend }
}

t.test('a login on another server recalls a session from its own game only', async (t) => {
  await using mesh = new TestMesh()
  const { attend, mark, recall } = await heldSave(mesh)
  t.strictSame(await attend(), { recalled: [] })
  t.equal(await recall(), 60)
  await mesh.pass(3_000)
  t.strictSame(await attend(), { recalled: [mark] })
  t.strictSame(await attend({ holder: { client: 'other', instance: 'other' } }), { recalled: [] })
  t.equal(await recall({ waitedMs: 3_000 }), 57, 'a node that answers is no evidence')
  await mesh.pass(100)
  t.strictSame(await attend({ ended: [mark] }), { recalled: [] })
  await recall({ waitedMs: 3_000 })
  await mesh.pass(500)
  t.same([await recall(), await recall({ waitedMs: 3_000 })], [2, 0], 'but the word of its game is')
})

t.test('a game is silent while its save is unchanged, whatever became of its node', async (t) => {
  await using mesh = new TestMesh()
  const { recall } = await heldSave(mesh)
  mesh.crash('a')
  await mesh.pass(90_000)
  t.equal(await recall(), 60)
  await mesh.pass(40_000)
  t.equal(await recall({ waitedMs: 10_000 }), 'SAVE_OWNER_UNAVAILABLE')
  t.equal(await recall({ revision: 'r2' }), 60, 'another save begins the wait anew')
  await mesh.pass(61_000)
  t.equal(await recall({ revision: 'r2' }), 2, 'the silence counts across logins')
  t.equal(await recall({ revision: 'r2', waitedMs: 2_000 }), 0)
  t.equal(await recall({ takeOverAfterMs: 70_000 }), 'INVALID_ARGUMENT')
})

t.test('a restart of the game is evidence, and fences its reports', async (t) => {
  await using mesh = new TestMesh()
  const { a, attend, recall } = await heldSave(mesh)
  await mesh.passUntil(gameOf(mesh, a).runner.claim(holder.client, 'second'))
  await recall()
  await mesh.pass(2_000)
  t.equal(await recall({ waitedMs: 2_000 }), 0)
  t.equal((await attend()).error.code, 'INSTANCE_FENCED')
})

t.test('the failing saves of a game count until it stops reporting them', async (t) => {
  await using mesh = new TestMesh()
  const { a, attend, mark } = await heldSave(mesh)
  await attend({ failing: [{ session: mark, unsavedMs: 5, problem: 'the disk is full' }] })
  t.strictSame(a.saves.status.activity(), { players: 1, failing: 1, failingScopes: ['player:ann'] })
  t.strictSame(a.saves.status.backlog().worst, {
    scope: 'player:ann',
    unsavedMs: 5,
    problem: 'the disk is full',
  })
  await mesh.pass(31_000)
  t.equal(a.saves.status.backlog().failing, 0)
})

t.test('an open copy of a session that was closed later is outdated', async (t) => {
  await using mesh = new TestMesh()
  const { atA, atB } = await twoServers(mesh)
  const copy = await atA.logIn(claimed)
  await atA.confirm(await atA.insert(copy, 64), { closed: true })
  for (const player of [atA, atB])
    t.equal((await player.load({ ...copy, ...claimed })).error?.code, 'SAVE_UNVERIFIABLE')
})

t.test('the players of a retired server get the short wait', async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  await mesh.start('c')
  await mesh.pass(10_000)
  const saved = await atB.logIn(claimed)
  const login = {
    session: saved.mark,
    holder,
    revision: 'r1',
    takeOverAfterMs: 2_000,
    takeOverSilentAfterMs: 60_000,
  }
  const waitAfterTwoSeconds = async () => {
    await atA.call({ op: 'saves.recall', ...login, waitedMs: 0 })
    await mesh.pass(2_000)
    return (await atA.call({ op: 'saves.recall', ...login, waitedMs: 2_000 })).claimInMs
  }
  mesh.crash('b')
  await mesh.pass(60_000)
  t.ok((await waitAfterTwoSeconds()) > 50_000)
  await mesh.passUntil(a.members.retire(['b']))
  t.equal(await waitAfterTwoSeconds(), 0)
  t.match(await atA.load({ ...saved, ...claimed }), { reconciliations: [{ outcome: 'reconciled' }] })
})

const strandedAt = async ({ call }: ReturnType<typeof playerAt>, more = {}) =>
  (await call({ op: 'saves.stranded', holder, ...more })).saves as Json[]

async function connected(mesh: TestMesh, node: MeshNode, instance = holder.instance) {
  await mesh.passUntil(gameOf(mesh, node).runner.claim(holder.client, instance))
  return playerAt(mesh, node)
}

t.test('a save is stranded once its game has restarted, and only that client hears of it', async (t) => {
  await using mesh = new TestMesh()
  const { a } = await twoServers(mesh)
  const before = await connected(mesh, a, 'former')
  const saved = await before.logIn(claimed)
  await before.insert(saved, 10)
  t.equal(a.saves.remote.sessionOf(scope), 'attended')
  t.equal((await before.load({ ...saved, claimed: true, ifStranded: true })).error.code, 'SAVE_IN_USE')
  const after = await connected(mesh, a)
  t.equal(a.saves.remote.sessionOf(scope), undefined)
  t.match(a.saves.remote.stranded.neglected, { scopes: ['player:ann'], remedy: /lendStore/ })
  t.strictSame(await strandedAt(after, { holder: { client: 'other', instance: 'other' } }), [])
  t.match(await strandedAt(after), [{ scope }])
  t.equal(a.saves.remote.stranded.advance('backup'), 1)
  await after.confirm(await after.load({ ...saved, claimed: true, ifStranded: true }), { closed: true })
  t.strictSame([gems(a), a.saves.unreconciled(), a.saves.remote.stranded.advance('backup')], [0n, [], 0])
})

t.test("an engine's stranded save is named to the operator until it is settled", async (t) => {
  await using mesh = new TestMesh()
  const { a } = await twoServers(mesh)
  const before = await connected(mesh, a, 'former')
  await before.insert(await before.logIn(), 10)
  t.strictSame(
    [a.saves.remote.sessionOf(scope), a.saves.remote.stranded.neglected],
    ['unattended', undefined],
  )
  t.strictSame(await strandedAt(await connected(mesh, a)), [])
  t.match(a.saves.remote.stranded.neglected, { scopes: ['player:ann'], remedy: /engine writes/ })
  await mesh.passUntil(a.saves.settle(scope))
  t.equal(a.saves.remote.stranded.neglected, undefined)
})

t.test(
  'a restarted node names no save without its peers, and asks the game which ones are open',
  async (t) => {
    await using mesh = new TestMesh()
    const { b } = await twoServers(mesh)
    const { mark } = await (await connected(mesh, b)).logIn(claimed)
    mesh.crash('a')
    mesh.crash('b')
    const restarted = await mesh.start('b')
    const game = playerAt(mesh, restarted)
    t.strictSame(await strandedAt(game), [])
    await mesh.start('a')
    await mesh.pass(20_000)
    t.match(await strandedAt(game), [{ scope }])
    t.strictSame(await game.call({ op: 'saves.attend', holder }), { recalled: [], listOpen: true })
    t.strictSame(await game.call({ op: 'saves.attend', holder, open: [mark] }), { recalled: [] })
    t.strictSame(await strandedAt(game), [])
    await mesh.pass(31_000)
    t.equal(
      restarted.saves.remote.sessionOf(scope),
      undefined,
      'a game that has stopped reporting is not listed as playing',
    )
  },
)

t.test('a lost release is made up for, but never at the cost of a later session', async (t) => {
  await using mesh = new TestMesh()
  const { a } = await twoServers(mesh)
  const game = await connected(mesh, a)
  const playAndEnd = async (save: object) => {
    const saved = await game.insert(await game.logIn({ ...save, ...claimed }), 10)
    await game.call({ op: 'saves.attend', holder, ended: [saved.mark] })
    return { saved, checkpoint: (await strandedAt(game))[0].checkpoint }
  }
  const first = await playAndEnd({})
  const second = await playAndEnd(first.saved)
  await game.call({ op: 'saves.release', checkpoint: first.checkpoint })
  t.match(a.saves.unreconciled(), [{ scope }])
  await game.call({ op: 'saves.release', checkpoint: second.checkpoint })
  t.strictSame([a.saves.unreconciled(), gems(a)], [[], 20n])
})

t.test('a departure recalls the sessions of a game, and stays if one keeps its unsaved moves', async (t) => {
  await using mesh = new TestMesh()
  const { b } = await twoServers(mesh)
  const game = await connected(mesh, b)
  const { mark } = await game.insert(await game.logIn(claimed), 10)
  b.saves.stop.giveUpUnreconciled(true)
  const stopping = b.stop({ depart: true })
  await mesh.pass(2_000)
  t.strictSame(await game.call({ op: 'saves.attend', holder }), { recalled: [mark], departing: true })
  t.match(await game.load({ scope: { player: 'bob' } }), {
    error: { code: 'SCOPE_CLOSED', message: /leaving/ },
  })
  t.match((await mesh.passUntil(stopping)).notLeft, /player:ann may lack moves/)
})

t.test('a stranded save has to descend from its last session, until it is settled', async (t) => {
  await using mesh = new TestMesh()
  const { a } = await twoServers(mesh)
  const before = await connected(mesh, a, 'former')
  await before.insert(await before.logIn(claimed), 10)
  const game = await connected(mesh, a)
  const [{ checkpoint, expected }] = await strandedAt(game)
  t.strictSame(expected, [checkpoint])
  t.strictSame(await strandedAt(game, { skipped: [{ checkpoint, reason: 'unrelated' }] }), [])
  t.match(a.saves.remote.stranded.neglected, { scopes: ['player:ann'], remedy: /old copy/ })
  await mesh.passUntil(a.saves.settle(scope))
  a.saves.remote.stranded.advance()
  t.strictSame(await strandedAt(game), [{ scope, checkpoint }])
})

t.test('a save that another server has open is reconciled once that is retired', async (t) => {
  await using mesh = new TestMesh()
  const { a, atB } = await twoServers(mesh)
  await mesh.start('c')
  await mesh.pass(10_000)
  const before = await connected(mesh, a, 'former')
  const first = await before.logIn(claimed)
  await before.insert(first, 10)
  const saved = { ...(await atB.logIn(claimed)), carried: [first.mark] }
  mesh.crash('b')
  await mesh.pass(60_000)
  const game = await connected(mesh, a)
  const [{ checkpoint }] = await strandedAt(game)
  const skipped = [{ checkpoint, reason: 'in-use', session: saved.mark }]
  t.strictSame(await strandedAt(game, { skipped }), [])
  t.match(a.saves.remote.stranded.remedy(), /retire its server/)
  await mesh.passUntil(a.members.retire(['b']))
  t.match(await strandedAt(game, { skipped }), [{ ended: saved.mark }])
  await game.confirm(await game.load({ ...saved, ...claimed, ifStranded: true }), { closed: true })
  t.strictSame([gems(a), a.saves.unreconciled()], [0n, []])
})

t.test(
  "an engine's save is named when its game falls silent, and holds up a departure otherwise",
  async (t) => {
    await using mesh = new TestMesh()
    const { b } = await twoServers(mesh)
    const { remote } = b.saves
    const game = await connected(mesh, b)
    const { mark } = await game.insert(await game.logIn(), 10)
    t.match(await game.call({ op: 'saves.attend', holder }), { listOpen: true })
    await mesh.pass(31_000)
    t.equal(remote.sessionOf(scope), 'unattended', 'the silence of an earlier client means nothing')
    await game.call({ op: 'saves.attend', holder, open: [mark] })
    await mesh.pass(31_000)
    t.strictSame([remote.sessionOf(scope), remote.stranded.neglected?.scopes], [undefined, ['player:ann']])
    await game.call({ op: 'saves.attend', holder })
    t.strictSame([remote.sessionOf(scope), remote.stranded.neglected], ['attended', undefined])
    b.saves.stop.giveUpUnreconciled(true)
    t.match((await mesh.passUntil(b.stop({ depart: true }))).notLeft, /player:ann may lack moves/)
  },
)

for (const release of ['1.0', 'an earlier release'])
  t.test(`the saves from before a restore by ${release}`, async (t) => {
    await using mesh = new TestMesh()
    const a = await mesh.start('a', { found: true })
    await mesh.pass(5_000)
    const atA = playerAt(mesh, a)
    const saved = { ...(await atA.insert(await atA.logIn(), 10)), closed: true }
    await atA.confirm(saved, { closed: true })
    const { durableState, retirements } = coreOf(a)
    const { replica } = durableState.incarnation
    if (release === '1.0')
      await mesh.passUntil(a.saves.acceptances.prepareRestore(replica, [{ former: 'a', identity: 'b' }], {}))
    await mesh.passUntil(retirements.markRestored({ replica, kept: [], formerGroups: [] }, 5_000))

    // This server is asked as soon as it runs, before it has the Raft log.
    const atB = playerAt(mesh, await mesh.start('b'))
    if (release === '1.0') {
      const refusal = { error: { code: 'SAVE_UNVERIFIABLE', message: /--before-restore/ } }
      t.match(await atB.load(saved), refusal)
      t.match(await atA.load({ ...saved, claimed: true }), refusal, 'also for a game with a store')
      await mesh.passUntil(a.saves.acceptances.acceptBeforeRestore({}))
      await mesh.pass(1_000)
    }
    t.match(await atB.load(saved), { mark: /^save2:/ })
  })

t.test('a new server of a restored mesh loads no save until it has the Raft log', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { found: true })
  for (const name of ['c', 'd']) await mesh.start(name)
  await mesh.pass(30_000)
  const atA = playerAt(mesh, a)
  const saved = { ...(await atA.logIn()), closed: true }
  await atA.confirm(saved, { closed: true })
  const { durableState, retirements } = coreOf(a)
  const { replica } = durableState.incarnation
  await mesh.passUntil(a.saves.acceptances.prepareRestore(replica, [], {}))
  await mesh.passUntil(retirements.markRestored({ replica, kept: [], formerGroups: [] }, 5_000))
  await mesh.pass(1_000)
  for (const name of ['c', 'd']) mesh.crash(name)
  await mesh.pass(30_000)

  const atB = playerAt(mesh, await mesh.start('b'))
  await mesh.pass(60_000)
  t.match(await atB.ask(saved), { pending: true })
  await mesh.start('c')
  t.match(await atB.load(saved), { error: { code: 'SAVE_UNVERIFIABLE' } })
})

t.test("an engine's game hears that its player has logged in on another server", async (t) => {
  await using mesh = new TestMesh()
  const { a, atA, atB } = await twoServers(mesh)
  const holder = { client: 'game', instance: 'first' }
  const { runner, send } = gameOf(mesh, a)
  const recalled = async (report = {}) =>
    (await send({ operations: [{ op: 'saves.attend', holder, ...report }] }))[0].recalled
  await mesh.passUntil(runner.claim(holder.client, holder.instance))
  const saved = await atA.logIn()
  t.same(await recalled(), [])
  await atB.load(saved)
  t.same(await recalled(), [saved.mark])
  t.same(await recalled({ ended: [saved.mark] }), [])
})
