import t from 'tap'
import { inSlices } from '../../src/base/util/slices.js'
import { RoundLookups } from '../../src/server/round-lookups.js'

const VISIT_MS = 0.04
const LOOKUP_MS_FOR_EACH = 0.005

/** Plays a round on a clock that only work advances. The look-up with the number `pausedAt` meets a pause of 50 ms. */
async function round(hoppers: number, pausedAt?: number) {
  let [nowMs, lookups, visits, mostInSlice] = [0, 0, 0, 0]
  const clock = { monotonicMs: () => nowMs }
  const scheduler = {
    soon(task: () => void) {
      visits = 0
      setImmediate(task)
    },
  }
  const slice = { extraMs: 0 }
  const rounds = new RoundLookups<object>({
    clock,
    lengthenSlice(extraMs) {
      slice.extraMs = extraMs
    },
  })
  const chunk = {}
  const askGame = () => {
    nowMs += hoppers * LOOKUP_MS_FOR_EACH + (++lookups === pausedAt ? 50 : 0)
    return {}
  }
  const visit = () => {
    rounds.of(chunk, askGame)
    nowMs += VISIT_MS
    mostInSlice = Math.max(mostInSlice, ++visits)
  }
  const pacing = { clock, scheduler } as unknown as Parameters<typeof inSlices>[0]
  await inSlices(pacing, Array(hoppers).keys(), visit, undefined, slice)
  return { lookups, mostInSlice }
}

t.test('a round needs no more slices, and so look-ups, in a larger chunk', async (t) => {
  t.equal((await round(200)).lookups, 3)
  t.equal((await round(2_000)).lookups, 3)
})

t.test('a pause within a look-up does not lengthen the slice', async (t) => {
  t.ok((await round(200, 2)).mostInSlice <= (await round(200)).mostInSlice)
})
