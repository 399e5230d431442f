import t from 'tap'
import { Replay } from '../../src/durable/commit/replay.js'
import { MAX_REQUEST_CLIENTS, RequestLog } from '../../src/durable/requests/request-log.js'
import { gameApiAccess } from '../../src/node/access/game-api.js'
import { coreOf } from '../../src/node/internals.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, move } from './virtual-game.js'

const request = (sequence: number, ...operations: object[]) => ({ client: 'game', sequence, operations })
const WORLDS = { worlds: ['nether'] }

t.test('a repeat returns the same outcomes, writes nothing, and reads again', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const { send } = gameOf(mesh, node)
  const first = request(1, move('deposit', 'coal', 10), move('take', 'coal', 4), {
    op: 'quantity',
    storage: 'vault',
    item: 'coal',
  })
  t.same(await send(first), [{ amount: '10' }, { amount: '4' }, { quantity: '6' }])
  node.storage('vault').deposit('coal', 100)
  t.same(await send(first), [{ amount: '10' }, { amount: '4' }, { quantity: '106' }])
})

t.test('a number is refused if it was used for other content, or skips one', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const { runner, send } = gameOf(mesh, node)
  const deposit = move('deposit', 'coal', 1)
  await send(request(1, deposit))
  await send(request(2, deposit))
  await t.rejects(send(request(2, deposit, deposit)), { code: 'SEQUENCE_REUSED', message: /number 3/ })
  await t.rejects(send(request(1, deposit)), { code: 'SEQUENCE_REUSED' })
  await t.rejects(send(request(4, deposit)), { code: 'SEQUENCE_GAP' })
  t.match(await send({ operations: [deposit] }), [{ error: { message: /needs a client and a sequence/ } }])
  t.equal(node.storage('vault').quantity('coal'), 2n)
  t.equal(await runner.lastSequence('game'), 2)
  t.equal(await runner.lastSequence('other'), 0)
})

t.test('the newest instance of a name fences the others, also after a restart', async (t) => {
  await using mesh = new TestMesh()
  let game = gameOf(mesh, await mesh.start('a'))
  const claim = (instance: string) => mesh.passUntil(game.runner.claim('game', instance))
  const deposit = (sequence: number, instance?: string) =>
    game.send({ ...request(sequence, move('deposit', 'coal', 1)), ...(instance && { instance }) })
  t.equal(await claim('old'), 1)
  await deposit(2, 'old')
  t.same([await claim('new'), await claim('new')], [3, 3], 'a repeated claim changes nothing')
  await t.rejects(deposit(4, 'old'), { code: 'INSTANCE_FENCED' })
  await deposit(4)
  mesh.crash('a', { losePower: true })
  const node = await mesh.start('a')
  game = gameOf(mesh, node)
  await t.rejects(deposit(5, 'old'), { code: 'INSTANCE_FENCED' })
  await deposit(5, 'new')
  t.equal(node.storage('vault').quantity('coal'), 3n, 'a request without an instance is not fenced')
})

t.test('a trade borrows its rights, respects the capacity, and says what it lacks', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  await mesh.passUntil(b.storages.create({ id: 'vault', capacity: { items: 8 } }, { timeoutMs: 30_000 }))
  await mesh.passUntil(a.storage('vault').deposit('diamond', 3).reached('STRONG'))
  const buy = (price: number, take: number) => ({
    op: 'trade',
    storage: 'vault',
    steps: [
      { item: 'emerald', insert: price },
      { item: 'diamond', take },
    ],
  })
  const results = await gameOf(mesh, b).send(request(1, buy(5, 1), buy(5, 1), buy(1, 3)))
  t.same(
    results.map(({ error }) => error?.reason),
    [undefined, 'storage-full', 'storage-lacks'],
  )
  t.same([b.storage('vault').quantity('emerald'), b.storage('vault').quantity('diamond')], [5n, 2n])
})

t.test('an output passes over kinds whose rights are away, and over those that do not fit', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  const place = { world: 'w', position: { x: 0, y: 0, z: 0 } }
  const anchor = await mesh.passUntil(a.anchors.create({ storage: 'vault', ...place }, { timeoutMs: 30_000 }))
  const { id } = await mesh.passUntil(
    a.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'output' }),
  )
  for (let kind = 0; kind < 40; kind++) b.storage('vault').deposit(`apple_${kind}`, 1)
  await mesh.passUntil(b.flush('STRONG'))
  mesh.cut('a', 'b')
  const fetch = (more = {}) => ({ op: 'containerTransfers.fetch', id, amount: 10, ...more })
  const results = await gameOf(mesh, a).send(
    request(
      1,
      fetch(),
      move('deposit', 'coal', 50),
      move('deposit', 'stone', 50),
      fetch({ items: ['stone'] }),
      fetch({ items: [{ item: 'stone', amount: 3 }] }),
      fetch({ items: {} }),
    ),
  )
  t.same(
    results.filter(({ state }) => state).map(({ amount, item, state }) => [item?.id, amount, state]),
    [
      [undefined, '0', 'waiting-for-rights'],
      ['minecraft:stone', '10', 'moving'],
      ['minecraft:stone', '3', 'moving'],
      [undefined, '0', 'target-full'],
    ],
  )
  t.equal(a.storage('vault').quantity('stone'), 37n)
})

t.test('a repeat that arrives while the first attempt waits for rights takes nothing more', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  await mesh.passUntil(a.storage('vault').deposit('coal', 100).reached('STRONG'))
  const { begin } = gameOf(mesh, b)
  const taking = request(1, move('take', 'coal', 30))
  const answers = await mesh.passUntil(Promise.all([begin(taking), begin(taking)]))
  t.same(answers, [[{ amount: '30' }], [{ amount: '30' }]])
  t.equal(b.storage('vault').quantity('coal'), 70n)
})

t.test('during a split the takes of one request share their timeout', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  await mesh.passUntil(a.storage('vault').deposit('coal', 100).reached('STRONG'))
  mesh.cut('a', 'b')
  const takes = Array.from({ length: 20 }, () => move('take', 'coal', 1, { timeoutMs: 200 }))
  const answer = await mesh.passUntil(gameOf(mesh, b).begin(request(1, ...takes)), { timeoutMs: 600 })
  t.has(answer, Array(20).fill({ amount: '0', shortfall: { reason: 'rights-unreachable' } }))
})

t.test('a node that loses power at any moment of a request applies each operation once', async (t) => {
  const scope = { world: 'overworld' }
  const operationsOf = (session: string, position: number) => [
    move('withdraw', 'gold', 5),
    move('deposit', 'gold', 5, { session }),
    move('deposit', 'quartz', 7, { world: 'nether', session }),
    { op: 'saves.confirm', session, position },
    move('deposit', 'quartz', 11, { world: 'nether', session }),
    move('take', 'coal', 30, { session }),
    { op: 'eventualCounters.add', key: 'sales', delta: 1 },
    { op: 'counters.add', key: 'tickets', delta: 1 },
    move('deposit', 'gold', 13, { session }),
  ]
  const progress = new Set<string>()
  const strongOutcomes = new Set<string>()
  for (let crashAtMs = 0, isAnswered = false; !isAnswered; crashAtMs += 0.25 + crashAtMs / 12) {
    await using mesh = new TestMesh({ seed: 7 })
    const a = await mesh.start('a', WORLDS)
    let b = await mesh.start('b', WORLDS)
    await mesh.pass(5_000)
    await mesh.passUntil(a.storage('vault').deposit('coal', 100).reached('STRONG'))
    await mesh.passUntil(b.provider.incrementCounter('tickets', 0, { level: 'STRONG', timeoutMs: 30_000 }))
    const [{ mark, position }] = await gameOf(mesh, b).send(request(1, { op: 'saves.open', scope }))
    await gameOf(mesh, b).send(request(2, { op: 'saves.confirm', session: mark, position }))
    // While a group commit is in flight, a record that is appended directly overtakes the writes before it.
    b.storage('other').deposit('dirt', 1)
    await mesh.pass(0.05)
    const second = request(3, ...operationsOf(mark, position))
    void gameOf(mesh, b)
      .begin(second)
      .then(() => (isAnswered = true))
    await mesh.pass(crashAtMs)
    mesh.crash('b', { losePower: true })
    b = await mesh.start('b', WORLDS)
    await mesh.pass(10_000)
    const content = () =>
      [
        b.storage('vault').quantity('gold'),
        b.storage('vault', { world: 'nether' }).quantity('quartz'),
        b.storage('vault').quantity('coal'),
      ].join()
    progress.add(content())

    const { send } = gameOf(mesh, b)
    const results = await send(second)
    const tickets = await mesh.passUntil(b.provider.incrementCounter('tickets', 0, { level: 'STRONG' }))
    const strong = results[7].error?.code ?? results[7].value
    strongOutcomes.add(strong)
    const found = [results[0].error?.code, results[5].amount, results[6], content()]
    t.same(found, ['INSUFFICIENT_QUANTITY', '30', { value: '1' }, '18,18,70'], `${crashAtMs} ms`)
    if (tickets !== 1n && !(tickets === 0n && strong === 'OUTCOME_UNKNOWN'))
      t.fail(`${tickets} tickets, ${strong}`)
    // A position has to lie exactly between the operations before it and those after it.
    const load = { op: 'saves.open', scope, mark, position: results[2].position }
    for (let sequence = 4; (await send(request(sequence, load)))[0].pending; sequence++) await mesh.pass(100)
    if (content() !== '5,7,100') t.fail(`after the undo: ${content()}`)
  }
  t.ok(progress.size >= 4, `crashes found these states: ${[...progress].join(' ')}`)
  t.same([...strongOutcomes].sort(), ['1', 'OUTCOME_UNKNOWN'])
})

t.test('a write that a snapshot does not hold has no outcome in it', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const { durableState } = coreOf(node)
  const restored = () => {
    const log = new RequestLog(durableState)
    const replay = new Replay(durableState.partitions, [log])
    for (const record of durableState.requests.records()) replay.take(record)
    return log.open(log.last('game')!)
  }
  const { begin, send } = gameOf(mesh, node)
  await send(request(1, move('deposit', 'coal', 1)))
  const second = begin(request(2, move('deposit', 'coal', 2)))
  while (node.storage('vault').quantity('coal') === 1n) await Promise.resolve()
  t.same([restored().id.sequence, restored().outcomeOf(0)], [1, '{"amount":"1"}'])
  await mesh.passUntil(second)
  t.same([restored().id.sequence, restored().outcomeOf(0)], [2, '{"amount":"2"}'])
})

t.test('a list of refusals that is larger than one record survives a restart', async (t) => {
  await using mesh = new TestMesh()
  const long = request(1, ...Array(4_095).fill({ op: 'é'.repeat(700) }), move('deposit', 'coal', 1))
  const first = await gameOf(mesh, await mesh.start('a')).send(long)
  mesh.crash('a', { losePower: true })
  const node = await mesh.start('a')
  t.equal(JSON.stringify(await gameOf(mesh, node).send(long)), JSON.stringify(first))
  t.equal(node.storage('vault').quantity('coal'), 1n)
})

t.test('a client that was forgotten is told so, before and after a restart', async (t) => {
  await using mesh = new TestMesh()
  const before = gameOf(mesh, await mesh.start('a'))
  await before.send(request(1))
  await before.send(request(2))
  for (let other = 0; other < MAX_REQUEST_CLIENTS; other++)
    await before.send({ ...request(1), client: `c${other}` })
  await t.rejects(before.send(request(2)), { code: 'SEQUENCE_GAP' })
  mesh.crash('a')
  const after = gameOf(mesh, await mesh.start('a'))
  await t.rejects(after.send(request(2)), { code: 'SEQUENCE_GAP' })
  t.equal(await after.runner.lastSequence('c0'), 1)
})

t.test('a compensation is listed until it is acknowledged, and that answer is repeated', async (t) => {
  await using mesh = new TestMesh()
  const [a, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  await mesh.passUntil(a.storage('vault').deposit('coal', 10).reached('STRONG'))
  mesh.cut('a', 'b')
  a.storage('vault').tryWithdraw('coal', 10)
  const { send } = gameOf(mesh, b)
  const [{ id, kind }] = await send(
    request(1, move('withdraw', 'coal', 10, { by: 'steve', mode: 'optimistic' })),
  )
  t.equal(kind, 'provisional')
  mesh.heal()
  await mesh.passUntil(new Promise((resolve) => b.on('compensated', resolve)))
  const list = { op: 'withdrawals.compensations' }
  const handling = request(2, list, { op: 'withdrawals.acknowledge', id })
  t.match(await send(handling), [{ entries: [{ id, by: 'steve', amount: '10' }] }, { acknowledged: true }])
  mesh.crash('b', { losePower: true })
  t.same(await gameOf(mesh, await mesh.start('b')).send(handling), [{ entries: [] }, { acknowledged: true }])
})

t.test('the answer says whether the writes reached the level', async (t) => {
  await using mesh = new TestMesh()
  const [, b] = [await mesh.start('a'), await mesh.start('b')]
  await mesh.pass(5_000)
  const { runner } = gameOf(mesh, b)
  const reached = async (sequence: number) => {
    const body = { ...request(sequence, move('deposit', 'coal', 1)), level: 'QUORUM', timeoutMs: 10_000 }
    return JSON.parse(await mesh.passUntil(runner.answer(Buffer.from(JSON.stringify(body)), body))).reached
  }
  t.equal(await reached(1), true)
  mesh.cut('a', 'b')
  t.equal(await reached(2), false)
  mesh.heal()
  await mesh.pass(30_000)
  t.equal(await reached(2), true, 'a repeat waits again')
  t.equal(b.storage('vault').quantity('coal'), 2n)
})

t.test('a lock passes on when its lease runs out, with a higher token', async (t) => {
  await using mesh = new TestMesh()
  const { begin, send } = gameOf(mesh, await mesh.start('a'))
  const lock = (op: string, holder: string, more = {}) => ({
    operations: [{ op: `locks.${op}`, key: 'shop', holder, ...more }],
  })
  const [first] = await send(lock('acquire', 'one', { leaseMs: 1_000 }))
  t.same(await send(lock('acquire', 'one', { leaseMs: 1_000 })), [first], 'a repeat gets the same token')
  t.match(await send(lock('acquire', 'two', { timeoutMs: 700 })), [{ error: { code: 'LOCK_TIMEOUT' } }])
  t.same(await send(lock('renew', 'one', { leaseMs: 1_000 })), [{}])
  t.match(await send(lock('acquire', 'two', { timeoutMs: 700 })), [{ error: { code: 'LOCK_TIMEOUT' } }])
  const [second] = await mesh.passUntil(begin(lock('acquire', 'two')))
  t.ok(BigInt(second.fencingToken) > BigInt(first.fencingToken))
  t.match(await send(lock('renew', 'one')), [{ error: { code: 'LOCK_LOST' } }])
  t.same(await send(lock('release', 'one')), [{ held: false }])
  t.same(await send(lock('release', 'two')), [{ held: true }])
})

t.test('a search of the ledgers says who has moved items, and which servers it lacks', async (t) => {
  await using mesh = new TestMesh()
  const { call } = gameOf(mesh, await mesh.start('a', { ledger: {} }))
  const b = await mesh.start('b', { ledger: {} })
  await mesh.pass(5_000)
  b.storage('vault').deposit('coal', 9, { by: 'player:bob' })
  b.storage('other').deposit('coal', 1)
  await mesh.pass(1_000)
  await call(move('take', 'coal', 4, { by: 'player:ann' }))
  const search = { op: 'ledger.search', storage: 'vault', item: { id: 'coal' } }
  const newest = await call({ ...search, limit: 1 })
  const older = await call({ ...search, before: newest.next })
  t.same(
    [...older.entries, ...newest.entries].map(({ amount, by, serverId, type }) => [
      serverId,
      by,
      type,
      amount,
    ]),
    [
      ['b', 'player:bob', 'deposit', '9'],
      ['a', 'player:ann', 'withdraw', '4'],
    ],
  )
  mesh.cut('a', 'b')
  await mesh.pass(30_000)
  t.same((await call(search)).servers[1], { serverId: 'b', state: 'unreachable' })
})

t.test('the ledger counts a container transfer as a machine, whatever its actor', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { ledger: {} })
  const place = { world: 'w', position: { x: 1, y: 2, z: 3 } }
  const anchor = await mesh.passUntil(a.anchors.create({ storage: 'vault', ...place }, { timeoutMs: 30_000 }))
  const { id } = await mesh.passUntil(
    a.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'input' }),
  )
  const { call } = gameOf(mesh, a)
  for (const by of [{}, { by: 'world:chest-7' }]) {
    await call({ op: 'containerTransfers.offer', id, stacks: [{ item: 'ore', amount: 1 }], ...by })
    await mesh.pass(5_000)
  }
  const { entries } = await call({ op: 'ledger.search', storage: 'vault' })
  const { machines } = gameApiAccess(a).durableState.ledger!
  t.strictSame(
    entries.map(({ by }: { by: string }) => [by, machines.has(by)]),
    [
      ['container:1,2,3', true],
      ['world:chest-7', true],
    ],
  )
})
