import type { Client } from 'pg'
import t, { type Test } from 'tap'
import type { BackendSession } from '../../../src/index.js'
import { until } from '../../until.js'
import { postgresUnderTest, withoutPostgres } from './postgres-server.js'

/** A slow writer: its transaction begins first and ends last. */
async function slowWriter(t: Test, under: { connect(): Promise<Client> }): Promise<Client> {
  const client = await under.connect()
  t.teardown(() => client.end())
  await client.query('begin')
  return client
}

const who = (serverId: string) => ({ clusterId: 'test', serverId, onNews: () => undefined })
const spans = async ({ cells }: BackendSession) =>
  (await cells.read({ partition: '', replica: 'a@1', after: 0, maxBytes: 1000 })).map(
    ({ from, to }) => `${from}-${to}`,
  )

t.test(
  'transactions that commit in the other order than they began',
  { skip: withoutPostgres },
  async (t) => {
    const under = await postgresUnderTest()
    t.teardown(() => under.close())
    const one = await (await under.open()).connect(who('one'))
    const two = await (await under.open()).connect(who('two'))
    t.teardown(() => Promise.all([one.close(), two.close()]))
    const piece = (from: number, to: number) => {
      return { partition: '', replica: 'a@1', from, to, bytes: Buffer.from(`${from}`) }
    }
    await one.cells.offer([piece(0, 1)])

    const slow = await slowWriter(t, under)
    await slow.query(`insert into silo_messages (cluster, receiver, sent_ms, size, bytes)
    values ('test', 'two', extract(epoch from now()) * 1000, 5, 'first')`)
    await slow.query(`update silo_positions set ends = 2, pieces = 2`)
    await slow.query(`insert into silo_pieces values ('test', '', 'a@1', 2, 1, 1, 'x')`)

    await one.messages.send([{ to: 'two', bytes: Buffer.from('second') }])
    let isTaken: boolean | undefined
    const offered = one.cells.offer([piece(2, 3)]).then((taken) => {
      isTaken = taken
    })
    const waits = `select 1 from pg_stat_activity where wait_event_type = 'Lock' and query like '%silo_positions%'`
    const watcher = await under.connect()
    t.teardown(() => watcher.end())
    await until(async () => (await watcher.query(waits)).rowCount !== 0)
    t.equal(isTaken, undefined, 'what follows waits for what came before')
    t.same(await spans(two), ['0-1'], 'and no reader sees a gap')
    const texts = async () => (await two.messages.receive()).map((bytes) => Buffer.from(bytes).toString())
    t.same(await texts(), ['second'])

    await slow.query('commit')
    await offered
    t.equal(isTaken, true)
    t.same(await spans(two), ['0-1', '1-2', '2-3'])
    t.same(await texts(), ['first'], 'a message with a smaller number that came later is not missed')
  },
)

t.test(
  'a server sees changes without a notification, as behind a pooler',
  { skip: withoutPostgres },
  async (t) => {
    const under = await postgresUnderTest()
    t.teardown(() => under.close())
    let isWoken = false
    const onNews = () => {
      isWoken = true
    }
    const session = await (await under.open()).connect({ ...who('one'), onNews })
    t.teardown(() => session.close())
    // The first look of a session is one, too.
    await until(() => isWoken)
    isWoken = false
    const client = await under.connect()
    t.teardown(() => client.end())
    await client.query(`insert into silo_positions values ('test', '', 'b@1', 1, 1)`)
    await until(() => isWoken)
    t.pass('it asks by itself')
  },
)
