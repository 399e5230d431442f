import t from 'tap'
import { ClockNotes } from '../../../src/save-stores/earlier/clock-notes.js'
import { memoryHistory } from '../../../src/save-stores/earlier/save-history.js'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const { signal } = new AbortController()

function storeWith(...days: number[]) {
  const history = memoryHistory()
  void history.add(
    days.map((day) => ({ saveId: 'ann', id: `${day}`, timeMs: day * DAY_MS, json: '{}' })),
    signal,
  )
  return {
    history,
    sweep: async () => new ClockNotes(history, await history.timeline(signal), signal),
    notes: async () => (await history.list(['silo-mesh:clocks'], signal)).get('silo-mesh:clocks')!,
  }
}

t.test('a stored note holds until a copy with a later date has expired', async (t) => {
  const { history, sweep } = storeWith(100, 103, 110)
  const stored = { saveId: 'silo-mesh:clocks', id: '0000337f9800', timeMs: 100 * DAY_MS, json: '{}' }
  await history.add([stored], signal)
  const notes = await sweep()
  t.equal(await notes.earliestPresentMs(110 * DAY_MS, 103 * DAY_MS), 10 * DAY_MS)
  t.equal(await notes.earliestPresentMs(111 * DAY_MS, 104 * DAY_MS), Number.POSITIVE_INFINITY)
  t.equal(await notes.earliestPresentMs(50 * DAY_MS, 43 * DAY_MS), Number.POSITIVE_INFINITY, 'in the future')
})

t.test('only a server that is behind leaves notes, and the 16 that spare the most stay', async (t) => {
  const { notes, sweep } = storeWith(100)
  await (await sweep()).noteIfBehind(100 * DAY_MS - HOUR_MS + 1)
  t.same(await notes(), [])
  for (let hour = 0; hour < 30; hour++) await (await sweep()).noteIfBehind(10 * DAY_MS + hour * HOUR_MS)
  t.equal((await notes()).length, 16)
  t.equal(await (await sweep()).earliestPresentMs(100 * DAY_MS, 93 * DAY_MS), 10 * DAY_MS)
  await (await sweep()).noteIfBehind(2 * DAY_MS)
  t.equal(await (await sweep()).earliestPresentMs(100 * DAY_MS, 93 * DAY_MS), 2 * DAY_MS, 'after a reboot')
})
