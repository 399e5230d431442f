import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { mariadbSaves } from '../../../src/index.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { openPlace } from '../../../src/server/places/open-place.js'
import { FaultyRelay } from '../../backends/sql/faulty-relay.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { startMysql, withoutMysql } from '../../backends/sql/private-databases.js'
import { cut, marksOf, withOldSaves } from '../../save-stores/cuts.js'
import { query, site } from './servers.js'

const idsOf = (prefix: string, length: number) => Array.from({ length }, (_, at) => `${prefix}-${at}`)

/** The least of several tries, since a try may also connect, ping or prepare a statement. */
async function tripsOf(relay: FaultyRelay, prepare: (round: number) => Promise<() => Promise<unknown>>) {
  const counts: number[] = []
  for (let round = 0; round < 4; round++) {
    const work = await prepare(round)
    const before = relay.roundTrips
    await work()
    counts.push(relay.roundTrips - before)
  }
  return Math.min(...counts)
}

async function storesOn(t: Test, server: string) {
  const url = await site(t).database(server)
  const relay = await FaultyRelay.before(url)
  const place = await openPlace(relay.url, { environment: createRealEnvironment(), logger: silentLogger })
  t.teardown(() => place.close!().finally(() => relay.close()))
  const [players, chunks] = [place.open('players', {}), place.open('chunks', {})]
  const write = (id: string, replaces: string | null, mark: string, state = id) =>
    players.of(id).write({ state, mark }, { replaces })
  const pairsOf = (ids: string[]) =>
    Promise.all(ids.map((id) => withOldSaves([chunks.of(id), players.of(id)])))
  return { url, relay, players, write, pairsOf }
}

async function check(t: Test, server: string, tripsOfLogin: { first: number; later: number }) {
  await t.test('calls of one turn share a round trip', async (t) => {
    const { pairsOf, players, relay, write } = await storesOn(t, server)
    const tripsOfAll = (call: (id: string) => Promise<unknown>) =>
      tripsOf(relay, async (round) => () => Promise.all(idsOf(`p${round}`, 30).map(call)))
    const read = (id: string) => players.of(id).read({ signal: new AbortController().signal })
    t.equal(await tripsOfAll((id) => write(id, null, 'old')), 1, 'first saves')
    t.equal(await tripsOfAll((id) => write(id, 'old', 'new')), 1, 'swaps')
    t.equal(await tripsOfAll(read), 1, 'reads')
    t.same(
      (await Promise.all(['p0-2', 'nobody', 'p0-1'].map(read))).map((save) => save?.state),
      ['p0-2', undefined, 'p0-1'],
    )
    const ofCuts = await tripsOf(relay, async (round) => {
      const pairs = await pairsOf(idsOf(`c${round}`, 10))
      return () => Promise.all(pairs.map((pair) => cut(pair)))
    })
    t.equal(ofCuts, 1, 'cuts')
  })

  await t.test('locked, replaced, refused and large saves hold up no others', async (t) => {
    const { pairsOf, relay, url, write } = await storesOn(t, server)
    const [locked, free] = [idsOf('locked', 8), idsOf('free', 8)]
    const [lockedPair, replacedPair, freePair] = await pairsOf([
      'a',
      'b',
      'c',
      'refused',
      'replaced',
      'large',
      ...locked,
      ...free,
    ])
    await write('b', 'old', 'taken')
    await query(url, "alter table players add check (mark <> 'bad')")
    const rival: { query(text: string): Promise<unknown>; end(): Promise<void> } =
      server === SHARED_URL ? new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 }) : createPool(url)
    await rival.query('begin')
    for (const id of ['a', ...locked])
      await rival.query(`select 1 from players where id = '${id}' for update`)

    const waiting = Promise.all([cut(lockedPair!), ...locked.map((id) => write(id, 'old', 'new'))])
    const [ofReplaced, ofFree] = await Promise.all([
      cut(replacedPair!),
      cut(freePair!),
      t.rejects(write('refused', 'old', 'bad'), /constraint/i),
      t.rejects(write('replaced', 'other', 'new'), { code: 'CONFLICT' }),
      t.rejects(write('free-0', null, 'new'), { code: 'CONFLICT' }),
      write('large', 'old', 'new', 'x'.repeat(2e6)),
      write('newcomer', null, 'new', 'x'.repeat(2e5)),
      ...free.map((id) => write(id, 'old', 'new')),
    ])
    t.same([ofReplaced, await marksOf(replacedPair!), ofFree], [false, ['old', 'taken'], true])
    await rival.end()
    t.equal((await waiting)[0], true)
    t.equal((await query(url, "select id from players where mark = 'new'")).length, 20)
    t.equal((await query(url, 'select id from players where length(state) > 200000')).length, 2)
    t.ok(relay.connections <= 4)
  })

  if (server !== SHARED_URL)
    await t.test('a refused statement needs no round trip for a rollback', async (t) => {
      const { relay, url, write } = await storesOn(t, server)
      await write('ann', null, 'old')
      await query(url, "alter table players add check (mark <> 'bad')")
      const trips = await tripsOf(
        relay,
        async () => () => t.rejects(write('ann', 'old', 'bad'), /constraint/i),
      )
      t.equal(trips, 2, 'one for the shared form, and one for the plain one')
    })

  if (server !== SHARED_URL)
    await t.test('saves and cuts are stored under sql_safe_updates, which the game keeps', async (t) => {
      const pool = createPool({ uri: await site(t).database(server), connectionLimit: 1 })
      t.teardown(() => pool.end())
      await pool.query('set sql_safe_updates = 1')
      const saves = mariadbSaves(pool, 'players')
      t.ok(await cut(await withOldSaves([saves.of('ann'), saves.of('bob')])))
      await saves.of('ann').write({ state: 1, mark: 'newer' }, { replaces: 'new' })
      t.same((await pool.query('select @@sql_safe_updates as kept'))[0], [{ kept: 1 }])
    })
  else
    await t.test('a locked table of chunks holds up no players', async (t) => {
      const { pairsOf, url } = await storesOn(t, server)
      const [mixed, ann, bob] = await pairsOf(['mixed', 'ann', 'bob'])
      const rival = new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 })
      await rival.query('begin; lock chunks in share mode')
      const waiting = cut(mixed!)
      t.ok(await cut([ann![1]!, bob![1]!]))
      await rival.end()
      t.ok(await waiting)
    })

  await t.test('logins, logouts and a stop', async (t) => {
    const { database, start } = site(t)
    const url = await database(server)
    const relay = await FaultyRelay.before(url)
    t.teardown(() => relay.close())
    const lobby = await start('lobby', { saves: relay.url, savesConnections: 2 })
    t.equal(await tripsOf(relay, async (round) => () => lobby.logIn(`p${round}`)), tripsOfLogin.first)
    for (const load of ['logIn', 'loadChunk'] as const) {
      let { session } = await lobby[load]('bob')
      const ofReturn = await tripsOf(relay, async () => {
        await session.close()
        await lobby.players.earlier('ann')
        return async () => {
          session = (await lobby[load]('bob')).session
        }
      })
      t.equal(ofReturn, tripsOfLogin.later, load)
    }
    const ofLogout = await tripsOf(relay, async () => {
      const { session } = await lobby.logIn('ann')
      await lobby.players.earlier('ann')
      return () => session.close()
    })
    t.equal(ofLogout, 1)

    await Promise.all(idsOf('crowd', 100).flatMap((id) => [lobby.logIn(id), lobby.loadChunk(id)]))
    t.same((await lobby.stop()).unsaved, [])
    t.equal((await query(url, "select id from player_saves_silo_earlier where id like 'crowd%'")).length, 100)
    t.equal(relay.connections, 2)
  })
}

t.test('PostgreSQL', { skip: withoutPostgres }, (t) => check(t, SHARED_URL, { first: 2, later: 1 }))
t.test('MariaDB', { skip: withoutMaria }, (t) => check(t, MARIADB_URL, { first: 3, later: 1 }))
t.test('MySQL', { skip: withoutMysql }, async (t) => check(t, await startMysql(t), { first: 3, later: 3 }))

t.test('locked rows of a table with jsonb hold up no others', { skip: withoutPostgres }, async (t) => {
  const { url, write } = await storesOn(t, SHARED_URL)
  await query(url, 'create table players (id text primary key, state jsonb not null, mark text)')
  const locked = idsOf('locked', 8)
  await Promise.all([...locked, 'free'].map((id) => write(id, null, 'old')))
  const rival = new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 })
  await rival.query("begin; select from players where id like 'locked%' for update")
  const waiting = Promise.all(locked.map((id) => write(id, 'old', 'new')))
  await write('free', 'old', 'newer')
  await write('free', 'newer', 'new')
  await rival.end()
  await waiting
  t.equal((await query(url, "select id from players where mark = 'new'")).length, 9)
})
