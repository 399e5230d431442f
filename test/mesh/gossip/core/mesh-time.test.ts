import fc from 'fast-check'
import t from 'tap'
import { MAX_CLOCK_OFFSET_MS, MeshTime } from '../../../../src/mesh/gossip/core/mesh-time.js'
import { nonEmpty } from '../../../non-empty.js'

const NOW_MS = 1_800_000_000_000
const DAY_MS = 86_400_000

/** Servers whose wall clocks are wrong by so much, all linked with each other. */
class Hosts {
  atMs = 0
  /** For how long the first machine was suspended. */
  sleptMs = 0
  readonly times: MeshTime[]

  constructor(readonly offsetsMs: number[]) {
    this.times = offsetsMs.map(
      (_, server) =>
        new MeshTime(
          () => this.wallMs(server),
          () => this.atMs + server * 1_000 - (server === 0 ? this.sleptMs : 0),
        ),
    )
  }

  wallMs(server: number): number {
    return Math.max(0, NOW_MS + this.atMs + this.offsetsMs[server]!)
  }

  /** Each server sends the time of its clock to all others. */
  heartbeat(): void {
    const told = this.times.map((time) => time.nowMs())
    for (const [server, time] of this.times.entries()) {
      for (const other of this.times.keys()) if (other !== server) time.heard(`s${other}`, told[other]!)
      time.compare()
    }
  }

  errors(): number[] {
    return this.times.map((time) => time.nowMs() - NOW_MS - this.atMs)
  }
}

t.test('linked servers agree on the time, whatever one clock shows', async (t) => {
  for (const offsetsMs of [
    [0, 0, -DAY_MS],
    [0, DAY_MS, 0],
    [-NOW_MS, 0, 0],
    [0, -NOW_MS],
    [-NOW_MS, -NOW_MS, 0],
  ]) {
    const hosts = new Hosts(offsetsMs)
    hosts.heartbeat()
    t.same(
      hosts.errors(),
      offsetsMs.map(() => 0),
      offsetsMs.join(),
    )
    // Somebody sets all clocks.
    hosts.offsetsMs.fill(-DAY_MS)
    for (let beat = 0; beat < 10; beat++) hosts.heartbeat()
    t.same(
      hosts.errors(),
      offsetsMs.map(() => 0),
      'those that have met follow no wall clock',
    )
  }
})

t.test('a time that was wrong is reported with its error; a small one is none', async (t) => {
  const hosts = new Hosts([-NOW_MS, 0])
  const told: number[][] = []
  for (const time of hosts.times) time.onShift((...shift) => told.push(shift))
  hosts.atMs = 5_000
  // Alone a server follows its own clock, when it shows the same twice.
  hosts.offsetsMs[0] = -DAY_MS
  hosts.times[0]!.compare()
  t.same(told, [])
  hosts.times[0]!.compare()
  t.same(told, [[NOW_MS + 5_000 - DAY_MS - 5_000, 0]])
  hosts.heartbeat()
  t.same(told.at(-1), [-DAY_MS, NOW_MS], 'of two the earlier one')
  const { length } = told
  hosts.times[0]!.heard('s1', hosts.times[0]!.nowMs() + MAX_CLOCK_OFFSET_MS)
  for (let beat = 0; beat < 3; beat++) hosts.times[0]!.compare()
  t.equal(told.length, length)
})

t.test('a machine that was suspended finds its time again, and what it has set stays as it is', async (t) => {
  const hosts = new Hosts([0, 0, 0])
  for (let beat = 0; beat < 2; beat++) hosts.heartbeat()
  const told: number[][] = []
  const [time] = hosts.times
  time!.onShift((...shift) => told.push(shift))
  // Its monotonic clock has stopped.
  hosts.sleptMs = DAY_MS
  hosts.atMs += DAY_MS
  for (let beat = 0; beat < 10; beat++) hosts.heartbeat()
  t.same(hosts.errors(), [0, 0, 0])
  t.same(told, [])
})

t.test('as long as most clocks are right, the time is', async () => {
  const wrong = fc.integer({ min: -NOW_MS, max: 100 * DAY_MS })
  const near = fc.integer({ min: -200, max: 200 })
  fc.assert(
    fc.property(fc.array(fc.tuple(near, wrong), { minLength: 1, maxLength: 8 }), near, (pairs, one) => {
      const hosts = new Hosts([one, ...pairs.flat()])
      for (let beat = 0; beat < 10; beat++) {
        hosts.atMs += 1_000
        hosts.heartbeat()
      }
      return nonEmpty(hosts.errors()).every((error) => Math.abs(error) <= MAX_CLOCK_OFFSET_MS + 200)
    }),
  )
})

t.test('a silent server has no vote, and its first late message sets no clock back', async (t) => {
  let atMs = 0
  const trueMs = () => 1_800_000_000_000 + atMs
  const time = new MeshTime(trueMs, () => atMs)
  const compareTwice = () => {
    time.compare()
    time.compare()
  }
  time.heard('late', trueMs())
  time.heard('wrong', trueMs() - 30_000)
  for (const server of ['late', 'wrong']) time.linkSilent(server)
  compareTwice()
  t.equal(time.nowMs(), trueMs())
  atMs += 8_000
  time.heard('late', trueMs() - 7_000)
  compareTwice()
  t.equal(time.nowMs(), trueMs())
})
