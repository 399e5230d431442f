import t from 'tap'
import {
  type DueFold,
  MAX_FOLD_DELAY_MS,
  RetirementFolds,
} from '../../../src/mesh/membership/retirement-folds.js'
import type { FoldWriter } from '../../../src/state/gc/fold-writer.js'
import type { Partition } from '../../../src/state/partition/partition.js'

const TICK_MS = 1_000

/** An heir whose scan takes `scanMs`, and starts again with each new fold, as that of `FoldWriter` does. */
function heir(scanMs: number) {
  let nowMs = 0
  let scanBeganMs = 0
  const due: DueFold[] = []
  const begunMs = new Map<string, number>()
  const released = new Set<string>()
  const partition = { name: '' } as Partition
  const fold = {
    get doneAt() {
      return nowMs - scanBeganMs >= scanMs ? 1 : undefined
    },
    begin(last: string) {
      begunMs.set(last, nowMs)
      scanBeganMs = nowMs
    },
    hasBegun: (last: string) => begunMs.has(last),
    others: () => [...begunMs.keys()],
    release: (last: string) => released.add(last),
    isReleased: (last: string) => released.has(last),
    releasedAt: () => undefined,
  } as unknown as FoldWriter
  const folds = new RetirementFolds({
    clock: { monotonicMs: () => nowMs },
    succession: { due: () => due, ended: () => undefined, restores: () => [] },
    isHeldByAll: () => true,
  })
  const pass = (ms: number) => {
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs += TICK_MS) {
      folds.begin(partition, fold, () => true)
      folds.end(partition, fold)
    }
  }
  /** Returns a function that tells how long the fold had to wait, or undefined while it still does. */
  const retire = (hasLeft: boolean) => {
    const [last, dueMs] = [`s${due.length}@1`, nowMs]
    due.push({ last, after: [], hasLeft })
    return () => (begunMs.has(last) ? begunMs.get(last)! - dueMs : undefined)
  }
  const departEvery = (intervalMs: number, count: number) =>
    Array.from({ length: count }, () => {
      const delay = retire(true)
      pass(intervalMs)
      return delay
    })
  return { departEvery, pass, released, retire }
}

t.test('folds finish although servers leave more often than a scan takes', async (t) => {
  const { departEvery, pass, released } = heir(100_000)
  departEvery(30_000, 40)
  t.ok(released.size >= 25, `${released.size} of 40 are released while servers still leave`)
  pass(400_000)
  t.equal(released.size, 40)
})

t.test('no fold waits while the scans keep up, nor after they have caught up', async (t) => {
  const { departEvery, pass } = heir(10_000)
  departEvery(3_000, 10)
  pass(60_000)
  t.same(
    departEvery(12_000, 10).map((delay) => delay()),
    Array(10).fill(0),
  )
})

t.test('the fold of a lost server never waits, because its items are locked', async (t) => {
  const { departEvery, pass, retire } = heir(Number.POSITIVE_INFINITY)
  t.equal(departEvery(30_000, 6).at(-1)!(), undefined)
  const delay = retire(false)
  pass(TICK_MS)
  t.equal(delay(), 0)
})

t.test('no departure interrupts the scan that unlocks the items of a lost server', async (t) => {
  const { departEvery, pass, released, retire } = heir(100_000)
  retire(false)
  pass(TICK_MS)
  departEvery(10_000, 10)
  t.same([...released], ['s0@1'])
})

t.test('folds that cannot finish delay others only for a limited time', async (t) => {
  const delays = heir(Number.POSITIVE_INFINITY).departEvery(60_000, 120)
  const longest = Math.max(...delays.slice(0, 100).map((delay) => delay()!))
  t.ok(longest > 0 && longest <= MAX_FOLD_DELAY_MS, `${longest} ms`)
})
