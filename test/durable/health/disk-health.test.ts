import t from 'tap'
import type { JournalPosition } from '../../../src/base/model/brand.js'
import { DiskHealth, LOOK_MS } from '../../../src/durable/health/disk-health.js'
import type { JournalStatus } from '../../../src/durable/journal/journal.js'

const MIB = 1024 * 1024

function disk() {
  const journal = { durable: 0 as JournalPosition, isWriting: false, status: 'ok' as JournalStatus }
  const health = new DiskHealth(() => journal)
  const pass = (ms: number, { isLate = false, isStopping = false, peerSyncs = false } = {}) => {
    for (let passed = LOOK_MS; passed <= ms; passed += LOOK_MS) {
      health.look({ isLate, isStopping })
      if (peerSyncs && health.toCompare && passed % 1_000 === 0) health.outpaced(health.toCompare)
    }
  }
  const begin = (ms: number, how?: Parameters<typeof pass>[1]) => {
    journal.isWriting = true
    pass(ms + LOOK_MS, how)
  }
  const finish = () => {
    journal.durable++
    journal.isWriting = false
    pass(LOOK_MS)
  }
  const write = (...how: Parameters<typeof begin>) => {
    begin(...how)
    finish()
  }
  const msUntilBack = () => {
    let ms = LOOK_MS
    for (; health.isAside; ms += LOOK_MS) pass(LOOK_MS)
    return ms
  }
  return { begin, finish, health, journal, msUntilBack, pass, write }
}

t.test('a journal that is always writing, and makes progress, is well', async (t) => {
  const { health, journal, pass } = disk()
  journal.isWriting = true
  for (let look = 0; look < 100; look++, journal.durable++) pass(LOOK_MS)
  t.match(health, { condition: 'well', waitedMs: 0, isAside: false })
})

t.test('a hung disk makes a server step aside only if peers do better', async (t) => {
  const [alone, common] = [disk(), disk()]
  alone.begin(6_750, { peerSyncs: true })
  t.match(alone.health, { condition: 'well', isAside: false })
  alone.pass(LOOK_MS)
  t.match(alone.health, { condition: 'hung', isAside: true, isStuck: true })
  common.begin(60_000)
  t.match(common.health, { condition: 'hung', isAside: false })
  common.health.outpaced(common.health.toCompare!)
  common.pass(LOOK_MS)
  t.equal(common.health.isAside, false, 'a common stall may end a moment earlier on one peer')
  common.pass(LOOK_MS, { isStopping: true })
  t.equal(common.health.isStuck, true, 'a server that stops needs no evidence')
})

t.test('an answer counts only for the write during which it was asked for', async (t) => {
  const { begin, finish, health } = disk()
  begin(1_000)
  const earlier = health.toCompare!
  finish()
  begin(9_000)
  for (let answers = 0; answers < 3; answers++) health.outpaced(earlier)
  t.equal(health.hangsAlone, false)
})

t.test('three slow writes make a disk slow for a minute', async (t) => {
  for (const peerSyncs of [true, false]) {
    const { health, pass, write } = disk()
    for (let writes = 0; writes < 2; writes++) write(2_000, { peerSyncs })
    t.equal(health.condition, 'well')
    write(2_000, { peerSyncs })
    t.match(health, { condition: 'slow', shedsRights: peerSyncs, isAside: false })
    pass(60_000)
    t.match(health, { condition: 'well', shedsRights: false })
  }
})

t.test('a blocked event loop does not make the disk slow', async (t) => {
  const { health, write } = disk()
  for (let writes = 0; writes < 5; writes++) write(2_000, { isLate: true, peerSyncs: true })
  t.equal(health.condition, 'well')
})

t.test('a server that relapses stays aside for longer each time', async (t) => {
  const { health, journal, msUntilBack, pass } = disk()
  const fill = () => {
    journal.status = 'full'
    t.equal(health.isStuck, true)
    pass(1_000)
    journal.status = 'ok'
    t.match(health, { isAside: true, isStuck: false })
    return msUntilBack() - LOOK_MS
  }
  t.strictSame(Array.from({ length: 5 }, fill), [3_000, 6_000, 12_000, 24_000, 24_000])
  pass(301_000)
  t.equal(fill(), 3_000)
})

t.test(
  'space stays low until twice as much is free, and a small volume is judged by its share',
  async (t) => {
    const { health } = disk()
    const isLowWith = (freeMiB: number, totalMiB = 100_000) => {
      health.measured({ freeBytes: freeMiB * MIB, totalBytes: totalMiB * MIB })
      return health.shedsRights
    }
    t.strictSame(
      [150, 99, 150, 201].map((free) => isLowWith(free)),
      [false, true, true, false],
    )
    t.strictSame([isLowWith(10, 100), isLowWith(4, 100)], [false, true])
  },
)
