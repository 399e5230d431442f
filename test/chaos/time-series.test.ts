import t from 'tap'
import { acceptedDuringFaults, leadershipsOf, timeSeriesOf } from '../../src/chaos/core/page/time-series.js'
import { example } from './judge/example.js'

t.test('operations are counted by server, outcome and time', async (t) => {
  const refused = { type: 'publish', id: 's2-x', server: 's2', start: 500, outcome: 'failed' } as const
  const { times, servers, median, slowest } = timeSeriesOf(example({ operations: [refused] }))
  t.equal(times.length, median.length)
  t.equal(times[1], 0.1, 'seconds')
  t.equal(servers[0]!.ok[0], 250, 'one in 4 ms')
  t.same(
    servers.map(({ failed }) => failed[5]),
    [0, 10, 0],
  )
  t.equal(slowest[3], 5)
  t.equal(median.at(-1), null, 'nothing happened')
})

t.test('what was accepted during a fault', async (t) => {
  const refused = { type: 'publish', id: 's2-x', server: 's2', start: 500, outcome: 'failed' } as const
  t.same(acceptedDuringFaults(example({ operations: [refused] })), [
    [
      { ok: 151, all: 151 },
      { ok: 151, all: 152 },
      { ok: 151, all: 151 },
    ],
  ])
})

t.test('a server leads until it learns of another leader, or dies', async (t) => {
  const leader = (server: string, at: number, subject: string) =>
    ({ type: 'leader', server, at, subject }) as const
  const killed = {
    type: 'fault',
    title: 's2 is killed',
    start: 900,
    end: 950,
    servers: ['s2'],
    down: ['s2'],
    lostDisk: [],
    effects: ['gone'],
  } as const
  const lines = [leader('s1', 10, 's1'), leader('s2', 300, 's2'), leader('s1', 400, 's2'), killed]
  t.same(leadershipsOf(example({ lines })), [
    { server: 's1', start: 10, end: 400 },
    { server: 's2', start: 300, end: 900 },
  ])
})

t.test('a leader that was elected before the play has its band', async (t) => {
  const lines = [50, 100, 150].map((at) => {
    const leader = at < 150 ? 's1' : 's2'
    return { type: 'raft', server: 's1', at, term: 1, commit: at, leader } as const
  })
  t.strictSame(leadershipsOf(example({ lines })), [{ server: 's1', start: 50, end: 150 }])
})
