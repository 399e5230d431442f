// A failover that loses its last second locks nobody out, and whatever only looks like one stays refused (U23).

import t, { type Test } from 'tap'
import { MessageType } from '../../src/base/codec/message-type.js'
import type { SaveReconciliation } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import type { SerialisedSave } from '../../src/save-stores/save-slot.js'
import { SaveNumbers } from '../../src/saves/handover/save-numbers.js'
import { TestMesh } from '../../src/testing.js'
import { findingsOf } from '../findings.js'

const COIN = 'game:coin'
const NAMES = ['a', 'b', 'c'] as const
type Name = (typeof NAMES)[number]
type Bag = { bag: Record<string, number> }
const DESCRIPTION = { create: (): Bag => ({ bag: { [COIN]: 100 } }), inventory: ({ bag }: Bag) => bag }
const GAME = { kind: 'keeper', player: DESCRIPTION, chunk: DESCRIPTION } as const

/** The saves of a database that can lose its latest writes. */
class Table extends Map<string, SerialisedSave> {
  /** Returns the function that takes the table back to this moment. */
  standby(): () => void {
    const copy = new Map(this)
    return () => {
      this.clear()
      for (const [id, save] of copy) this.set(id, save)
    }
  }
}

/** Ann has been playing on `a` for a while. */
async function network(t: Test, databaseMs = 4) {
  const mesh = new TestMesh({ databaseMs })
  t.teardown(() => mesh.stop())
  const until = mesh.passUntil.bind(mesh)
  const [players, chunks] = [new Table(), new Table()]
  mesh.useTable('players', players)
  mesh.useTable('chunks', chunks)
  const start = (name: Name) => mesh.startServer(name, GAME)
  const servers = { a: await start('a'), b: await start('b'), c: await start('c') }
  await mesh.pass(3_000)
  const reports: SaveReconciliation[] = []
  const logIn = (name: Name, id = 'ann') =>
    until(servers[name].logIn(id, { onReconciled: (report) => void reports.push(report) }))
  /** A whole session, which banks so many coins. */
  const visit = async (name: Name, coins = 0, id = 'ann') => {
    const { session } = await logIn(name, id)
    if (coins > 0) session.storage('bank').insert(COIN, coins)
    await until(session.close())
  }
  /** The coins that Ann gets at a login, and those in the bank. */
  const count = async (name: Name, id = 'ann') => {
    const { session, state } = await logIn(name, id)
    await mesh.pass(1_000)
    const counts = [state.bag[COIN] ?? 0, Number(servers[name].node.storage('bank').quantity(COIN))]
    await until(session.close())
    return counts
  }
  const ann = await logIn('a')
  await mesh.pass(6_000)
  return { ann, chunks, count, logIn, mesh, players, reports, servers, start, until, visit }
}

function refusal(why: RegExp) {
  return { code: 'SAVE_UNVERIFIABLE', message: why }
}

for (const name of NAMES) {
  t.test(`a save whose idle sessions were lost loads on ${name}, and nobody is told`, async (t) => {
    const { ann, count, mesh, players, reports, servers, until, visit } = await network(t)
    const failOver = players.standby()
    await until(ann.session.close())
    await visit('b')
    failOver()
    await mesh.pass(6_000)
    t.same(await count(name), [100, 0])
    t.same([reports, findingsOf(servers[name].node, 'saves')], [[], []])
  })

  for (const isClosed of [false, true])
    t.test(`an ${isClosed ? 'old closed' : 'open'} save gives up on ${name} what was banked`, async (t) => {
      const { ann, count, mesh, players, reports, until, visit } = await network(t)
      ann.session.storage('bank').insert(COIN, 1)
      await until(isClosed ? ann.session.close() : ann.session.save())
      await mesh.pass(6_000)
      const failOver = players.standby()
      await until(ann.session.close())
      await visit('a', 10)
      await visit('b', 20)
      failOver()
      await mesh.pass(1_000)
      t.same(await count(name), [69, 31])
      t.match(reports, [{ outcome: 'reconciled', corrections: [{ amount: -30n }], uncorrected: [] }])
      for (const each of NAMES) t.same(await count(each), [69, 31], 'the correction is made once')
    })

  t.test(
    `a login on ${name} ends a session that has begun from a lost save, and undoes its moves`,
    async (t) => {
      const { ann, count, logIn, mesh, players, servers, until } = await network(t)
      const failOver = players.standby()
      await until(ann.session.close())
      const { session } = await logIn('b')
      session.storage('bank').insert(COIN, 10)
      await until(session.save())
      failOver()
      session.storage('bank').insert(COIN, 5)
      await mesh.pass(100)
      t.same(await count(name), [90, 10])
      t.ok(session.signal.aborted)
      for (const each of NAMES) t.same(servers[each].node.saves.unreconciled(), [])
    },
  )
}

t.test('a session that has begun from the remaining save stores its own again', async (t) => {
  const { ann, count, logIn, mesh, players, reports, until } = await network(t)
  await until(ann.session.close())
  const failOver = players.standby()
  const { session, state } = await logIn('b')
  state.bag[COIN] = 150
  session.storage('bank').insert(COIN, 10)
  await mesh.pass(500)
  failOver()
  t.same([await count('c'), reports], [[140, 10], []])
})

t.test('a lost take and an unpaid insertion are named with their commands', async (t) => {
  const { ann, logIn, mesh, players, reports, servers, until } = await network(t)
  servers.a.node.storage('the vault').deposit('game:gem', 7)
  const failOver = players.standby()
  await until(ann.session.storage('the vault').take('game:gem', 7))
  ann.state.bag[COIN] = 130
  ann.session.storage('bank').insert(COIN, 130)
  await until(ann.session.close())
  failOver()
  const { session, state } = await logIn('c')
  await mesh.pass(100)
  t.same([state.bag, session.debts], [{ [COIN]: 0 }, []], 'it gets nothing, and owes nothing')
  const commands = [
    "silo-mesh storage deposit 'the vault' game:gem 7",
    'silo-mesh storage withdraw bank game:coin 30',
  ]
  t.match(reports, [
    {
      corrections: [{ amount: -100n }],
      uncorrected: [
        { amount: 7n, command: commands[0] },
        { amount: -30n, command: commands[1] },
      ],
    },
  ])
  const [finding] = findingsOf(servers.c.node, 'saves')
  for (const command of commands) t.match(finding?.message, command)
})

t.test('no move is named for certain before the corrected save is stored, and none twice', async (t) => {
  const { ann, logIn, players, reports, servers, until } = await network(t)
  servers.a.node.storage('bank').deposit(COIN, 7)
  const failOver = players.standby()
  await until(ann.session.storage('bank').take(COIN, 7))
  await until(ann.session.close())
  failOver()
  const set = players.set.bind(players)
  players.set = (id, save) => {
    if (save.mark.includes(':mark1:c:')) throw new Error('the database is away')
    return set(id, save)
  }
  await t.rejects(logIn('c'))
  t.notMatch(JSON.stringify(findingsOf(servers.c.node, 'saves')), /To reverse that/)
  await until((await logIn('b')).session.close())
  t.equal(reports.length, 1)
  failOver()
  await t.rejects(logIn('a'), refusal(/its correction after a failover was lost too/))
})

t.test('a rename after the failover is followed', async (t) => {
  const { ann, logIn, mesh, players, servers, until } = await network(t)
  const failOver = players.standby()
  ann.session.storage('bank').insert(COIN, 10)
  await until(ann.session.close())
  failOver()
  await until(servers.a.node.renames.create(COIN, 'game:gold'))
  await mesh.pass(5_000)
  t.same(Object.values((await logIn('c')).state.bag), [90])
})

t.test('a store that is slow after the failover does not have the save taken over', async (t) => {
  const { ann, count, players, until } = await network(t, 900)
  const failOver = players.standby()
  ann.session.storage('bank').insert(COIN, 10)
  await until(ann.session.close())
  failOver()
  t.same(await count('c'), [90, 10])
})

t.test('two logins at once correct the save once', async (t) => {
  const { ann, count, mesh, players, servers, until } = await network(t)
  const failOver = players.standby()
  ann.session.storage('bank').insert(COIN, 10)
  await until(ann.session.close())
  failOver()
  await mesh.pass(1_000)
  await until(Promise.allSettled(NAMES.map((name) => servers[name].logIn('ann'))))
  t.same(await count('c'), [90, 10])
})

t.test('a second failover is corrected too, and a lost save that comes back is refused', async (t) => {
  const { ann, count, mesh, players, until, visit } = await network(t)
  await until(ann.session.close())
  await visit('a', 0, 'bob')
  const failOver = players.standby()
  await visit('a', 10)
  await visit('a', 1, 'bob')
  const failBack = players.standby()
  failOver()
  await mesh.pass(1_000)
  t.same(await count('c'), [90, 11])
  await mesh.pass(6_000)
  const failOverAgain = players.standby()
  await visit('a', 10)
  failOverAgain()
  await mesh.pass(1_000)
  t.same(await count('b'), [80, 21], 'although the store still lacks a write of Bob from the first')
  t.same(await count('b', 'bob'), [99, 21])
  failBack()
  await t.rejects(count('b'), refusal(/outdated copy/))
})

t.test('a login waits for a server whose ledger it needs', async (t) => {
  const { ann, count, mesh, players, until } = await network(t)
  const failOver = players.standby()
  ann.session.storage('bank').insert(COIN, 10)
  await until(ann.session.close())
  failOver()
  for (const other of ['a', 'c']) mesh.cut('b', other)
  await t.rejects(count('c'), { code: 'SAVE_OWNER_UNAVAILABLE' })
  await mesh.pass(30_000)
  await t.rejects(count('c'), { code: 'SAVE_OWNER_UNAVAILABLE' })
  mesh.heal()
  await mesh.pass(30_000)
  t.same(await count('c'), [90, 10])
})

t.test('a restored dump is refused', async (t) => {
  for (const [first, last] of [
    ['ann', 'ann'],
    ['ann', 'bob'],
    ['bob', 'ann'],
  ])
    await t.test(`that lacks a session of ${first} and a much later one of ${last}`, async (t) => {
      const { ann, count, mesh, players, until, visit } = await network(t)
      await until(ann.session.close())
      await visit('a', 0, 'bob')
      const restore = players.standby()
      await visit('b', 1, first)
      await mesh.pass(6_000)
      await visit('b', 1, last)
      restore()
      await mesh.pass(1_000)
      await t.rejects(count('c'), refusal(/outdated copy/))
    })
})

t.test('a second copy of the database is refused, and ends no session', async (t) => {
  const { ann, count, logIn, mesh, players, servers, start, until } = await network(t)
  await until(ann.session.close())
  await until(servers.c.stop())
  mesh.useTable('players', new Map(players))
  servers.c = await start('c')
  await mesh.pass(5_000)
  const { session } = await logIn('b')
  await mesh.pass(1_000)
  await t.rejects(count('c'), refusal(/server b finds another save in its store/))
  t.notOk(session.signal.aborted)
})

t.test('a lagging replica that all servers read corrects nothing', async (t) => {
  const { ann, count, mesh, players, servers, until, visit } = await network(t)
  await until(ann.session.close())
  const old = players.get('ann')!
  await visit('b', 10)
  await mesh.pass(1_000)
  const newest = players.get('ann')
  // A read looks at the text of the save first, and a swap only at its mark.
  const get = players.get.bind(players)
  players.get = () => {
    let isRead = false
    return {
      get json() {
        isRead = true
        return old.json
      },
      get mark() {
        return (isRead ? old : newest!).mark
      },
    }
  }
  await t.rejects(count('c'))
  players.get = get
  t.equal(players.get('ann'), newest)
  t.same(await count('c'), [90, 10])
  t.notMatch(JSON.stringify(findingsOf(servers.c.node, 'saves')), /doubled|twice/)
})

t.test('a lost deal is refused, since its other side may be stored again', async (t) => {
  const { ann, count, logIn, players, servers, until } = await network(t)
  const bob = await logIn('a', 'bob')
  const failOver = players.standby()
  servers.a.together([ann.session, bob.session], () => {
    ann.state.bag[COIN] = 60
    bob.state.bag[COIN] = 140
  })
  await until(ann.session.close())
  failOver()
  await until(bob.session.close())
  t.same(await count('c', 'bob'), [140, 0])
  await t.rejects(count('c'), refusal(/a lost save had a deal/))
})

t.test('a chunk is refused', async (t) => {
  const { chunks, mesh, servers, until } = await network(t)
  const { session } = await until(servers.a.loadChunk('0,0'))
  const failOver = chunks.standby()
  await until(session.close())
  failOver()
  await mesh.pass(1_000)
  await t.rejects(until(servers.c.loadChunk('0,0')), refusal(/a later save has been committed/))
})

for (const [name, why] of [
  ['a', /no running server shows/],
  ['b', /no running server shows/],
  ['c', /the ledger of server c has a gap/],
] as const)
  t.test(`the save is refused after a crash of ${name}, and can be accepted`, async (t) => {
    const { ann, mesh, players, servers, start, until, visit } = await network(t)
    await until(ann.session.close())
    const failOver = players.standby()
    await visit('a', 10)
    await visit('b', 10)
    failOver()
    await mesh.pass(1_000)
    mesh.crash(name)
    servers[name] = await start(name)
    await mesh.pass(10_000)
    const error = await until(servers.c.logIn('ann')).catch((error) => error)
    t.match(error, refusal(why))
    await t.rejects(until(servers.c.logIn('ann')), refusal(why), 'a further attempt does not spoil the mark')
    await t.resolves(until(servers.c.logIn('ann', { accept: error.mark })))
  })

t.test('the save is refused while a server of 1.0.0 runs, which would not answer', async (t) => {
  const { ann, count, players, servers, until } = await network(t)
  const failOver = players.standby()
  await until(ann.session.close())
  failOver()
  coreOf(servers.c.node).view.membersBefore = () => ['b']
  await t.rejects(count('c'), refusal(/server b runs a version that cannot say/))
})

for (const bob of ['elsewhere', 'new', 'saving again'] as const)
  t.test(`a restored dump is refused if the only other player that it lacks is ${bob}`, async (t) => {
    const { ann, count, logIn, mesh, players, until, visit } = await network(t)
    await until(ann.session.close())
    if (bob !== 'new') await visit('a', 0, 'bob')
    const restore = players.standby()
    await visit('b', 10)
    await mesh.pass(7_000)
    const { session, state } = await logIn(bob === 'elsewhere' ? 'a' : 'b', 'bob')
    if (bob !== 'saving again') await until(session.close())
    await mesh.pass(500)
    restore()
    if (bob === 'saving again') {
      state.bag[COIN] = 101
      await until(session.save())
    }
    await mesh.pass(1_000)
    await t.rejects(count('c'), refusal(/more than a few seconds/))
  })

t.test('a loss that a session has mended does not count against a later failover', async (t) => {
  const { ann, count, logIn, mesh, players, until, visit } = await network(t)
  await until(ann.session.close())
  const { session, state } = await logIn('a', 'bob')
  const saveCoins = (coins: number) => {
    state.bag[COIN] = coins
    return until(session.save())
  }
  const failOver = players.standby()
  await saveCoins(101)
  failOver()
  await saveCoins(102)
  await mesh.pass(7_000)
  await saveCoins(103)
  const failOverAgain = players.standby()
  await visit('b', 10)
  failOverAgain()
  await mesh.pass(1_000)
  t.same(await count('c'), [90, 10])
})

t.test('a second failover that loses the corrected save is refused as such', async (t) => {
  const { ann, count, mesh, players, until, visit } = await network(t)
  await until(ann.session.close())
  const failOver = players.standby()
  await visit('b', 10)
  failOver()
  await mesh.pass(7_000)
  await visit('c')
  failOver()
  await mesh.pass(1_000)
  await t.rejects(count('c'), refusal(/two failovers/))
})

/** Ann banks 10 coins and logs out, and the store loses that. */
async function lostLogout(t: Test) {
  const world = await network(t)
  const failOver = world.players.standby()
  world.ann.session.storage('bank').insert(COIN, 10)
  await world.until(world.ann.session.close())
  await world.mesh.pass(500)
  failOver()
  return world
}

/** Until the test ends, no server records that a logout is stored, as if it had crashed just before. */
function onlyAnnounceLogouts(t: Test): void {
  const { recordLogout } = SaveNumbers.prototype
  SaveNumbers.prototype.recordLogout = function (logout, stage) {
    if (!stage?.isStored) recordLogout.call(this, logout)
  }
  t.teardown(() => {
    SaveNumbers.prototype.recordLogout = recordLogout
  })
}

for (const end of ['crashed', 'stopped'])
  t.test(`a save whose logout was lost is not taken over from a server that has ${end}`, async (t) => {
    const { count, mesh, servers, until } = await lostLogout(t)
    if (end === 'crashed') mesh.crash('a')
    else await until(servers.a.stop())
    await mesh.pass(3_000)
    const error = await until(servers.c.logIn('ann')).catch((error) => error)
    t.match(error, refusal(/server a, which knows what it lacks, is away/))
    await t.rejects(count('b'), refusal(/is away/))
    await t.resolves(until(servers.c.logIn('ann', { accept: error.mark })))
  })

t.test('such a save is corrected once its server is no longer cut off', async (t) => {
  const { count, mesh } = await lostLogout(t)
  for (const other of ['b', 'c']) mesh.cut('a', other)
  await mesh.pass(61_000)
  await t.rejects(count('c'), refusal(/is away/))
  mesh.heal()
  await mesh.pass(30_000)
  t.same(await count('c'), [90, 10])
})

t.test('a logout that was only announced does not prevent a take-over', async (t) => {
  const { ann, count, mesh, players } = await network(t)
  const set = players.set.bind(players)
  players.set = () => {
    throw new Error('the database is away')
  }
  ann.session.close().catch(() => undefined)
  await mesh.pass(500)
  mesh.crash('a')
  players.set = set
  await mesh.pass(3_000)
  t.same(await count('c'), [100, 0])
})

t.test('a slow owner that has announced a logout is awaited, also on a store without claims', async (t) => {
  onlyAnnounceLogouts(t)
  const { mesh, servers, until } = await lostLogout(t)
  const { saves } = servers.a.node
  const receive = saves.receive.bind(saves)
  let requests = 0
  // It answers the fence, and then nothing.
  saves.receive = (server, type, tuple) => {
    if (type !== MessageType.saveRequest || requests++ === 0) receive(server, type, tuple)
  }
  const login = servers.c.logIn('ann')
  await mesh.pass(5_000)
  saves.receive = receive
  t.same((await until(login)).state.bag, { [COIN]: 90 })
})

t.test('each command names a storage that has made the move', async (t) => {
  const { ann, logIn, mesh, players, reports, servers, until } = await network(t)
  const gems = { guild: 60, own: 1 }
  for (const [id, amount] of Object.entries(gems)) servers.a.node.storage(id).deposit('game:gem', amount)
  const failOver = players.standby()
  ann.state.bag[COIN] = 150
  ann.session.storage('bank').insert(COIN, 149)
  ann.session.storage('tip').insert(COIN, 1)
  for (const [id, amount] of Object.entries(gems))
    await until(ann.session.storage(id).take('game:gem', amount))
  await until(ann.session.close())
  failOver()
  await logIn('c')
  await mesh.pass(100)
  t.same(
    reports[0]?.uncorrected?.map(({ command }) => command),
    [
      'silo-mesh storage withdraw bank game:coin 50',
      'silo-mesh storage deposit guild game:gem 60',
      'silo-mesh storage deposit own game:gem 1',
    ],
  )
})

for (const [kinds, ending] of [
  [27, /game:kind26 64`$/],
  [60, / 64`, the last \d+ of the commands in the log$/],
] as const)
  t.test(`the report of ${kinds} lost takes has only whole commands, and counts the rest`, async (t) => {
    const { ann, logIn, mesh, players, servers, until } = await network(t)
    const items = Array.from({ length: kinds }, (_, number) => `game:kind${number}`)
    for (const item of items) servers.a.node.storage('kit').deposit(item, 64)
    const failOver = players.standby()
    for (const item of items) await until(ann.session.storage('kit').take(item, 64))
    await until(ann.session.close())
    failOver()
    await logIn('c')
    await mesh.pass(100)
    const [report = ''] = coreOf(servers.c.node).losses.messages('doubled')
    t.match(report, ending)
    t.equal(report.match(/ 64`/g)!.length + Number(/the last (\d+)/.exec(report)?.[1] ?? 0), kinds)
  })

t.test('a lost take is named although the answer to the corrected save is lost', async (t) => {
  const { ann, count, logIn, mesh, players, servers, until } = await network(t)
  servers.a.node.storage('bank').deposit(COIN, 7)
  const failOver = players.standby()
  await until(ann.session.storage('bank').take(COIN, 7))
  await until(ann.session.close())
  failOver()
  const set = players.set.bind(players)
  players.set = (id, save) => {
    if (save.mark.includes(':mark1:c:')) {
      players.set = set
      mesh.cutDatabase('c')
    }
    return set(id, save)
  }
  await t.rejects(logIn('c'))
  mesh.heal()
  await mesh.pass(5_000)
  t.same(await count('b'), [100, 0])
  t.match(
    NAMES.flatMap((name) => coreOf(servers[name].node).losses.messages('doubled')),
    [/Only if no server has named them .* `silo-mesh storage deposit bank game:coin 7`$/],
  )
})

for (const name of ['a', 'c'] as const)
  t.test(`the moves of a new player whose saves were all lost are named once on ${name}`, async (t) => {
    const { count, mesh, players, reports, servers, visit } = await network(t)
    const failOver = players.standby()
    await visit('a', 80, 'nina')
    failOver()
    await mesh.pass(1_000)
    t.same(await count(name, 'nina'), [100, 80])
    await visit('b', 0, 'nina')
    t.match(reports, [{ uncorrected: [{ command: 'silo-mesh storage withdraw bank game:coin 80' }] }])
    t.match(findingsOf(servers[name].node, 'saves'), [{ message: /first saves of player:nina are gone/ }])
  })

t.test('a player who is deleted after a longer stay begins anew without a report', async (t) => {
  const { ann, count, players, reports, until } = await network(t)
  ann.session.storage('bank').insert(COIN, 10)
  await until(ann.session.close())
  players.delete('ann')
  t.same([await count('a'), reports], [[100, 10], []])
})

for (const bystander of ['stopped', 'restarted after a crash'])
  t.test(`a save that no move has followed loads although another server has ${bystander}`, async (t) => {
    const { ann, count, mesh, players, servers, start, until } = await network(t)
    if (bystander === 'stopped') await until(servers.b.stop())
    ann.session.storage('bank').insert(COIN, 10)
    await until(ann.session.save())
    const failOver = players.standby()
    await until(ann.session.close())
    failOver()
    await mesh.pass(3_000)
    if (bystander !== 'stopped') {
      mesh.crash('b')
      servers.b = await start('b')
      await mesh.pass(10_000)
    }
    t.same(await count('c'), [90, 10])
  })

t.test(
  'a save that seems idle waits for a server that is cut off, which may have had a session',
  async (t) => {
    const { ann, count, mesh, players, until, visit } = await network(t)
    await visit('b', 0, 'bob')
    const failOver = players.standby()
    await until(ann.session.close())
    for (const other of ['a', 'c']) mesh.cut('b', other)
    await visit('b', 10)
    failOver()
    await mesh.pass(30_000)
    await t.rejects(count('c'), { code: 'SAVE_OWNER_UNAVAILABLE' })
    mesh.heal()
    await mesh.pass(30_000)
    t.same(await count('c'), [90, 10])
  },
)
