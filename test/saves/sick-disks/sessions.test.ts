/** All times here are virtual. */
import t from 'tap'
import type { OutcomeUnknownError, SiloMeshError } from '../../../src/index.js'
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

  t.test(`onSaveFailed does not keep that player on a ${fault} disk, and chunks wait`, async (t) => {
    const errors: SiloMeshError[] = []
    const onSaveFailed = ({ error }: { error: unknown }) => void errors.push(error as SiloMeshError)
    const { count, mesh, servers } = await network(t)
    const ann = await mesh.passUntil(servers.mine!.logIn('ann', { onSaveFailed }))
    const chunk = await mesh.passUntil(servers.mine!.loadChunk('0,0'))
    for (const { session } of [ann, chunk]) session.storage('vault').insert(GEM, 10)
    strike(mesh, 'mine')
    await mesh.pass(30_000)
    t.strictSame([ann.session.signal.aborted, chunk.session.signal.aborted], [true, false])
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

t.test("a host's backup, during which every sync takes almost seven seconds, ends no session", async (t) => {
  const { logIn, mesh } = await network(t, ['lobby', 'mine', 'farm'])
  const players = [await logIn('mine', 'ann'), await logIn('farm', 'bob')]
  for (const name of ['mine', 'farm']) mesh.stallDisk(name, { syncMs: 6_800 })
  let moves = 0
  for (let second = 0; second < 90; second++, await mesh.pass(1_000))
    for (const { session } of players)
      try {
        moves += Number(session.storage('vault').insert(GEM, 1).amount)
      } catch (error) {
        if ((error as SiloMeshError).code !== 'SAVE_OVERDUE') throw error
      }
  t.ok(moves > 4 && players.every(({ session }) => !session.signal.aborted), `${moves} moves`)
})

t.test('single stalls of almost nine seconds end no session either', async (t) => {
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

t.test('no save is stored ahead of a withdrawal outside sessions', async (t) => {
  const { count, logIn, mesh, servers, start } = await network(t)
  const vault = servers.mine!.node.storage('vault')
  const ann = await logIn('mine', 'ann')
  await mesh.passUntil(vault.deposit(GEM, 50).durable)
  mesh.stallDisk('mine')
  ann.state.bag[GEM]! += Number(vault.tryWithdraw(GEM, 20)!.amount)
  await mesh.pass(SICK_MS + 5_000)
  t.throws(() => vault.tryWithdraw(GEM, 20), { code: 'OVERLOADED' })
  t.throws(() => vault.deposit(GEM, 1), { code: 'OVERLOADED' })
  t.ok(ann.session.signal.aborted)
  mesh.crash('mine', { losePower: true })
  mesh.heal()
  await start('mine')
  const total = await count('lobby', ['ann'])
  t.ok(total <= 150, `${total} gems`)
})

for (const call of ['deposit', 'insert', 'batch'] as const)
  t.test(`no save is stored ahead of a ${call} outside sessions`, async (t) => {
    const { logIn, mesh, servers, start } = await network(t)
    const vault = servers.mine!.node.storage('vault')
    const ann = await logIn('mine', 'ann')
    await mesh.pass(1_000)
    mesh.stallDisk('mine')
    ann.state.bag[GEM]! -= 50
    if (call === 'batch') vault.batch([{ item: GEM, deposit: 50 }])
    else vault[call](GEM, 50)
    await mesh.pass(20_000)
    mesh.crash('mine', { losePower: true })
    mesh.heal()
    await start('mine')
    // The power failure may or may not spare the unsynced deposit, which no session would undo.
    t.equal((await logIn('lobby', 'ann')).state.bag[GEM], 100)
  })

t.test('no save is stored ahead of a withdrawal whose rights arrive after the disk has hung', async (t) => {
  const { count, logIn, mesh, servers, start } = await network(t)
  await mesh.passUntil(servers.lobby!.node.storage('vault').deposit(GEM, 50).durable)
  const ann = await logIn('mine', 'ann')
  await mesh.pass(3_000)
  void mesh.freeze('lobby', 1_000)
  const failure = servers
    .mine!.node.storage('vault')
    .withdraw(GEM, 50, { timeoutMs: 2_000 })
    .then(
      () => undefined,
      (error: OutcomeUnknownError) => error,
    )
  await mesh.pass(500)
  mesh.stallDisk('mine')
  const error = await mesh.passUntil(failure)
  t.equal(error?.code, 'OUTCOME_UNKNOWN')
  t.notOk(ann.session.signal.aborted)
  // A careless game hands the items out without waiting for the disk.
  ann.state.bag[GEM]! += Number(error!.withdrawal!.amount)
  await mesh.pass(20_000)
  mesh.crash('mine')
  mesh.heal()
  await start('mine')
  t.equal(await count('lobby', ['ann']), 150)
})

t.test('a poll that takes nothing sends nobody away', async (t) => {
  const { logIn, mesh, servers } = await network(t)
  const [ann, bob] = [await logIn('mine', 'ann'), await logIn('mine', 'bob')]
  mesh.stallDisk('mine')
  bob.session.storage('other').insert(GEM, 1)
  t.equal(servers.mine!.node.storage('vault').tryWithdraw(GEM, 1), undefined)
  ann.state.seconds = 1
  await mesh.pass(20_000)
  t.same([ann.session.signal.aborted, bob.session.signal.aborted], [false, true])
})

t.test('a player without take-over keeps others from being saved in a lone stall', async (t) => {
  const { logIn, mesh } = await network(t, ['mine'], {}, { session: { takeOverAfterMs: undefined } })
  const [ann, bob] = [await logIn('mine', 'ann'), await logIn('mine', 'bob')]
  mesh.stallDisk('mine')
  ann.session.storage('vault').insert(GEM, 1)
  await t.rejects(mesh.passUntil(bob.session.save(), { timeoutMs: 30_000 }), { code: 'ABORTED' })
})

t.test('stand-ins keep requested copies, are not repeated, and are outdated by the logout', async (t) => {
  const { logIn, mesh, servers, start } = await network(t)
  const ann = await logIn('mine', 'ann')
  const store = servers.lobby!.players
  const stored = () => mesh.passUntil(store.of('ann').read())
  mesh.stallDisk('mine')
  ann.state.seconds = 1
  t.ok(ann.session.keepCopy('early'))
  await mesh.pass(SICK_MS)
  ann.state.seconds = 2
  t.ok(ann.session.keepCopy('late'))
  await mesh.pass(6_000)
  const older = (await stored())!
  await mesh.pass(20_000)
  t.equal((await stored())!.mark, older.mark, 'an unchanged state is not written again')
  ann.state.seconds = 3
  await mesh.passUntil(ann.session.close())
  await mesh.pass(1_000)
  const kept = await mesh.passUntil(store.earlier('ann'))
  t.strictSame(kept.flatMap(({ keptFor }) => keptFor ?? []).sort(), ['early', 'late'])
  mesh.heal()
  await mesh.pass(10_000)
  // Without a restart, the loss of the logout would pass for a failover.
  await mesh.passUntil(servers.mine!.stop())
  await start('mine')
  await mesh.pass(5_000)
  const context = { replaces: (await stored())!.mark, signal: new AbortController().signal }
  await mesh.passUntil(Promise.resolve(store.of('ann').write(older as never, context)))
  await t.rejects(logIn('lobby', 'ann'), { code: 'SAVE_UNVERIFIABLE', message: /outdated/ })
})

t.test('a player leaves a slow disk at once, and a login there ends at its timeout', async (t) => {
  const { logIn, mesh, servers } = await network(t)
  const ann = await logIn('mine', 'ann')
  mesh.stallDisk('mine', { syncMs: 6_500 })
  const bob = logIn('mine', 'bob').catch(() => undefined)
  for (; ann.state.seconds < 30; await mesh.pass(1_000)) ann.state.seconds++
  await bob
  t.notOk(ann.session.signal.aborted)
  t.equal((await mesh.passUntil(servers.lobby!.logIn('ann'), { timeoutMs: 1_000 })).state.seconds, 30)
  const outcome = servers.mine!.logIn('cat').catch((error: SiloMeshError) => error.code)
  t.ok(await mesh.passUntil(outcome, { timeoutMs: 10_500 }))
})
