/** All times here are virtual. */
import t from 'tap'
import type { SiloMeshError } from '../../../src/index.js'
import { FAULTS, GEM, network, SICK_MS } from './network.js'

for (const [fault, strike] of Object.entries(FAULTS)) {
  t.test(`a player without an unsaved move is saved on a ${fault} disk, and leaves at once`, async (t) => {
    const { logIn, mesh, servers } = await network(t)
    const ann = await logIn('mine', 'ann')
    await mesh.passUntil(
      ann.session
        .storage('vault')
        .insert(GEM, 10)
        .durable.then(() => ann.session.save()),
    )
    strike(mesh, 'mine')
    for (; ann.state.seconds < 40; await mesh.pass(1_000)) ann.state.seconds++
    t.throws(() => ann.session.storage('vault').insert(GEM, 1), { message: /disk|space/, retryable: true })
    await t.rejects(logIn('mine', 'bob'), { message: /disk|space/, retryable: true })
    await mesh.passUntil(ann.session.close(), { timeoutMs: 500 })
    const again = await mesh.passUntil(servers.lobby!.logIn('ann'), { timeoutMs: 500 })
    t.strictSame(again.state, { bag: { [GEM]: 90 }, seconds: 40 })
    mesh.heal()
    await mesh.pass(10_000)
    t.strictSame(servers.mine!.node.saves.unreconciled(), [])
    t.equal((await logIn('mine', 'ann')).state.seconds, 40, 'the server admits logins again')
  })

  for (const losePower of [false, true])
    t.test(`stand-ins on a ${fault} disk survive ${losePower ? 'a power cut' : 'a kill'}`, async (t) => {
      const { count, logIn, mesh, servers, start } = await network(t)
      const ann = await logIn('mine', 'ann')
      const chunk = await mesh.passUntil(servers.mine!.loadChunk('0,0'))
      ann.session.storage('vault').insert(GEM, 10)
      await mesh.passUntil(ann.session.save())
      strike(mesh, 'mine')
      for (; ann.state.seconds < 30; await mesh.pass(1_000)) chunk.state.seconds = ++ann.state.seconds
      await mesh.passUntil(Promise.all([ann.session.save(), chunk.session.save()]))
      mesh.crash('mine', { losePower })
      mesh.heal()
      await start('mine')
      t.equal((await mesh.passUntil(servers.mine!.loadChunk('0,0'))).state.seconds, 30)
      t.equal((await logIn('lobby', 'ann')).state.seconds, 30)
      t.equal(await count('lobby', ['ann']), 100)
    })

  t.test(
    `a player whose move a ${fault} disk has not saved is sent away, and keeps no purchase`,
    async (t) => {
      const { count, logIn, mesh, servers } = await network(t)
      const ann = await logIn('mine', 'ann')
      const receipt = ann.session.storage('vault').insert(GEM, 10)
      ann.state.seconds = 1
      strike(mesh, 'mine')
      await mesh.pass(SICK_MS)
      t.match(ann.session.signal.reason, { code: 'SCOPE_CLOSED', message: /disk.*another server/ })
      const again = await mesh.passUntil(servers.lobby!.logIn('ann'), { timeoutMs: 3_000 })
      t.strictSame(again.state, { bag: { [GEM]: 100 }, seconds: 0 })
      mesh.heal()
      await mesh.pass(15_000)
      t.equal(receipt.state, 'durable')
      t.equal(await count('lobby', ['ann']), 100)
    },
  )

  t.test(`the last save of such a player is stored if the ${fault} disk returns first`, async (t) => {
    const { count, logIn, mesh } = await network(t)
    const ann = await logIn('mine', 'ann')
    ann.session.storage('vault').insert(GEM, 10)
    ann.state.seconds = 1
    strike(mesh, 'mine')
    await mesh.pass(SICK_MS)
    t.ok(ann.session.signal.aborted)
    mesh.heal()
    await mesh.pass(10_000)
    t.strictSame((await logIn('lobby', 'ann')).state, { bag: { [GEM]: 90 }, seconds: 1 })
    t.equal(await count('lobby', ['ann']), 100)
  })

  t.test(`a game with onSaveFailed keeps that player on a ${fault} disk, and chunks wait`, async (t) => {
    const errors: SiloMeshError[] = []
    const onSaveFailed = ({ error }: { error: unknown }) => void errors.push(error as SiloMeshError)
    const { count, mesh, servers } = await network(t)
    const ann = await mesh.passUntil(servers.mine!.logIn('ann', { onSaveFailed }))
    const chunk = await mesh.passUntil(servers.mine!.loadChunk('0,0'))
    for (const { session } of [ann, chunk]) session.storage('vault').insert(GEM, 10)
    strike(mesh, 'mine')
    await mesh.pass(30_000)
    t.strictSame([ann.session.signal.aborted, chunk.session.signal.aborted], [false, false])
    t.match(errors[0], { message: /disk|space/ })
    mesh.heal()
    await mesh.pass(10_000)
    t.equal(await count('lobby', ['ann']), 110)
    t.equal(chunk.state.bag[GEM], 90)
  })

  t.test(`a deal that a ${fault} disk has not saved is undone for both partners`, async (t) => {
    const { count, logIn, mesh, servers } = await network(t)
    const [ann, chunk] = [await logIn('mine', 'ann'), await mesh.passUntil(servers.mine!.loadChunk('0,0'))]
    servers.mine!.together([ann.session, chunk.session], () => {
      ann.state.bag[GEM]! += 30
      chunk.state.bag[GEM]! -= 30
    })
    strike(mesh, 'mine')
    await mesh.pass(SICK_MS)
    t.strictSame([ann.session.signal.aborted, chunk.session.signal.aborted], [true, false])
    t.equal(await count('lobby', ['ann']), 100)
    t.match(chunk.session.signal.reason, { code: 'SAVE_GROUP_ENDED' })
    mesh.heal()
    await mesh.pass(10_000)
    t.equal((await mesh.passUntil(servers.mine!.loadChunk('0,0'))).state.bag[GEM], 100)
  })
}

t.test('a move that is durable, but behind the latest durable mark, rules stand-ins out', async (t) => {
  const { logIn, mesh, servers, start } = await network(t)
  const chunk = await mesh.passUntil(servers.mine!.loadChunk('0,0'))
  await mesh.passUntil(chunk.session.storage('vault').insert(GEM, 10).durable)
  mesh.fillDisk('mine')
  await t.rejects(mesh.passUntil(chunk.session.save()), { code: 'DISK_FULL' })
  mesh.crash('mine')
  mesh.heal()
  await start('mine')
  t.equal((await mesh.passUntil(servers.mine!.loadChunk('0,0'))).state.bag[GEM], 100)
  t.equal((await logIn('mine', 'ann')).session.storage('vault').quantity(GEM), 0n)
})

for (const names of [['lobby', 'mine', 'farm'], ['mine']])
  t.test(`a stall of all ${names.length} servers ends no session, and refuses no move`, async (t) => {
    const { count, healthOf, logIn, mesh } = await network(t, names)
    const [ann, bob] = [await logIn('mine', 'ann'), await logIn('mine', 'bob')]
    for (const name of names) mesh.stallDisk(name)
    await mesh.passUntil(ann.session.save(), { timeoutMs: 9_000 })
    bob.session.storage('vault').insert(GEM, 10)
    await mesh.pass(1_000)
    await t.rejects(mesh.passUntil(ann.session.save(), { timeoutMs: 9_000 }), 'nobody is saved ahead of bob')
    t.match(healthOf('mine'), { verdict: 'warning' })
    t.equal(ann.session.storage('vault').insert(GEM, 1).amount, 1n)
    await mesh.pass(60_000)
    mesh.heal()
    await mesh.pass(3_000)
    t.strictSame([ann.session.signal.aborted, bob.session.signal.aborted], [false, false])
    t.equal(await count('mine', ['ann', 'bob']), 200)
  })

t.test("a host's backup, whose syncs take almost nine seconds, ends no session", async (t) => {
  const { logIn, mesh } = await network(t, ['lobby', 'mine', 'farm'])
  const players = [await logIn('mine', 'ann'), await logIn('farm', 'bob')]
  for (let stall = 0; stall < 5; stall++) {
    for (const name of ['mine', 'farm']) mesh.stallDisk(name)
    if (stall === 0) for (const { session } of players) session.storage('vault').insert(GEM, 1)
    await mesh.pass(8_900)
    mesh.heal()
    await mesh.pass(1_000)
  }
  t.strictSame(
    players.map(({ session }) => session.signal.aborted),
    [false, false],
  )
})

t.test('without the defaults, a session waits for its disk', async (t) => {
  const { healthOf, logIn, mesh } = await network(t, undefined, { defaults: '0.9' })
  const ann = await logIn('mine', 'ann')
  mesh.stallDisk('mine')
  ann.session.storage('vault').insert(GEM, 10)
  await t.rejects(mesh.passUntil(logIn('mine', 'bob'), { timeoutMs: 10_500 }), {
    code: 'OVERLOADED',
    message: /disk of this server has not answered/,
  })
  await mesh.pass(60_000)
  t.notOk(ann.session.signal.aborted)
  t.throws(() => ann.session.storage('vault').insert(GEM, 1), {
    code: 'SAVE_OVERDUE',
    message: /the disk of/,
  })
  const { findings, verdict } = healthOf('mine')
  t.equal(verdict, 'failure')
  t.notMatch(JSON.stringify(findings), /store/)
})

for (const [fault, strike] of Object.entries(FAULTS))
  t.test(`a disposable server with a ${fault} disk sends its players away in time`, async (t) => {
    const { count, logIn, mesh, start } = await network(t, ['lobby'])
    await start('match', { kind: 'disposable' })
    await mesh.pass(5_000)
    const ann = await logIn('match', 'ann')
    ann.session.storage('vault').insert(GEM, 10)
    for (; ann.state.seconds < 9; await mesh.pass(1_000)) ann.state.seconds++
    strike(mesh, 'match')
    for (; !ann.session.signal.aborted && ann.state.seconds < 60; await mesh.pass(1_000)) ann.state.seconds++
    const lost = ann.state.seconds - (await logIn('lobby', 'ann')).state.seconds
    t.ok(lost <= 15, `${lost} s of play are lost`)
    mesh.heal()
    t.equal(await count('lobby', ['ann']), 100)
  })
