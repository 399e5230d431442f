import pg from 'pg'
import t, { type Test } from 'tap'
import { postgresSaves } from '../../../src/index.js'
import { until } from '../../until.js'
import { SHARED_URL, withoutPostgres } from './postgres-server.js'

const schema = `silo_batches_${process.pid}`
const table = `${schema}.saves`
const IDS = ['ann', 'bob', 'cid']
const skip = withoutPostgres

async function threeSaves(t: Test) {
  const pool = new pg.Pool({ connectionString: SHARED_URL })
  await pool.query(`create schema ${schema}`)
  const admin = await pool.connect()
  t.teardown(() => {
    admin.release(true)
    return pool.query(`drop schema ${schema} cascade`).finally(() => pool.end())
  })
  const saves = postgresSaves(pool, table)
  for (const id of IDS) await saves.of(id).write({ state: 'old', mark: 'first' }, { replaces: null })
  const write = (
    id: string,
    { replaces = 'first', signal = new AbortController().signal, state = id } = {},
  ) => saves.of(id).write({ state, mark: 'second' }, { replaces, signal })
  const states = () => Promise.all(IDS.map(async (id) => (await saves.of(id).read())!.state))
  const transactions = async () => (await pool.query(`select distinct xmin::text from ${table}`)).rowCount
  const waiting = async () =>
    (await pool.query(`select from pg_locks where not granted and relation = '${table}'::regclass`)).rowCount
  return { admin, write, states, transactions, waiting }
}

t.test('the saves of one turn share one statement', { skip }, async (t) => {
  const { write, states, transactions } = await threeSaves(t)
  await Promise.all(IDS.map((id) => write(id)))
  t.same([await states(), await transactions()], [IDS, 1])
})

t.test('a large save gets a statement of its own', { skip }, async (t) => {
  const { write, transactions } = await threeSaves(t)
  await Promise.all([write('ann', { state: 'x'.repeat(40_000) }), write('bob'), write('cid')])
  t.equal(await transactions(), 2)
})

t.test(
  'a save that was replaced fails alone, and only one of two writes of a save wins',
  { skip },
  async (t) => {
    const { write, states } = await threeSaves(t)
    const [ann, ...others] = [write('ann', { replaces: 'earlier' }), write('bob'), write('cid'), write('cid')]
    const [outcomes] = await Promise.all([Promise.allSettled(others), t.rejects(ann, { code: 'CONFLICT' })])
    t.same(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'fulfilled', 'rejected'])
    t.same(await states(), ['old', 'bob', 'cid'])
  },
)

t.test('a save that the database refuses fails alone', { skip }, async (t) => {
  const { admin, write, states } = await threeSaves(t)
  await admin.query(`alter table ${table} add check (state <> '"ann"')`)
  await Promise.all([t.rejects(write('ann'), /check constraint/), write('bob'), write('cid')])
  t.same(await states(), ['old', 'bob', 'cid'])
})

for (const [obstacle, statements] of Object.entries({
  'a lock of its row': ['begin', `select from ${table} where id = 'ann' for update`],
  'a unique index': [
    `create unique index on ${table} (state) where state <> '"old"'`,
    'begin',
    `insert into ${table} values ('rival', '"ann"')`,
  ],
  'a trigger': [
    `create function ${schema}.wait() returns trigger language plpgsql
      as 'begin perform pg_advisory_xact_lock(${process.pid}); return new; end'`,
    `create trigger wait before update on ${table} for each row when (new.id = 'ann') execute function ${schema}.wait()`,
    'begin',
    `select pg_advisory_xact_lock(${process.pid})`,
  ],
}))
  t.test(`a save that waits for ${obstacle} delays no other`, { skip }, async (t) => {
    const { admin, write, states } = await threeSaves(t)
    for (const statement of statements) await admin.query(statement)
    const [ann, ...others] = IDS.map((id) => write(id))
    await Promise.all(others)
    t.same(await states(), ['old', 'bob', 'cid'])
    await admin.query('rollback')
    await ann
    t.same(await states(), IDS)
  })

t.test('a table with other types of columns gets single statements', { skip }, async (t) => {
  const { admin, write, states, transactions } = await threeSaves(t)
  await admin.query(`alter table ${table} alter state type jsonb using state::jsonb`)
  await Promise.all(IDS.map((id) => write(id)))
  t.same([await states(), await transactions()], [IDS, 3])
})

for (const givenUp of [1, IDS.length])
  t.test(`while the table is locked, ${givenUp} of three sessions give up`, { skip }, async (t) => {
    const { admin, write, states, waiting } = await threeSaves(t)
    await admin.query(`begin; lock ${table}`)
    const giving = new AbortController()
    const writes = IDS.map((id, index) => write(id, index < givenUp ? { signal: giving.signal } : {}))
    await until(async () => (await waiting()) === 1)
    giving.abort(new Error('given up'))
    await Promise.all(writes.splice(0, givenUp).map((write) => t.rejects(write, /given up/)))
    if (writes.length === 0) await until(async () => (await waiting()) === 0)
    await admin.query('commit')
    await Promise.all(writes)
    t.same((await states()).slice(1), writes.length === 0 ? ['old', 'old'] : ['bob', 'cid'])
  })
