import t, { type Test } from 'tap'
import { slotContainer } from '../../src/server.js'
import { TestMesh } from '../../src/testing.js'

type Slot = { item: string; amount: number }
type Chests = Record<string, Slot[]>

/** Counts the game's callbacks for a chunk, during some clicks in one turn and their save. */
async function callbacksOf(
  t: Test,
  { chests, clicks, hasDebt = false }: { chests: number; clicks: number; hasDebt?: boolean },
) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const calls = { lookups: 0, reads: 0, copies: 0 }
  const containerOf = (slots: Slot[]) =>
    slotContainer<Slot>(slots, {
      size: 27,
      read(slot) {
        calls.reads += 1
        return slot
      },
      make: ({ text }, amount) => ({ item: text, amount }),
      stackSize: () => 64,
    })
  const server = await mesh.startServer('zone', {
    player: { create: () => ({ 'game:coin': 0 }), inventory: (bag) => bag },
    chunk: {
      create: (): { chests: Chests } => ({
        chests: Object.fromEntries(
          Array.from({ length: chests }, (_, at) => [`chest:${at}`, [{ item: 'game:coin', amount: 64 }]]),
        ),
      }),
      inventories(state) {
        calls.lookups += 1
        return Object.fromEntries(
          Object.entries(state.chests).map(([name, slots]) => [name, containerOf(slots)]),
        )
      },
    },
  })
  const [ann, chunk] = await mesh.passUntil(Promise.all([server.logIn('ann'), server.loadChunk('room')]))
  if (hasDebt) chunk.session.correct([{ text: 'game:gem', amount: -1n, by: 'chest:0' }])
  Object.assign(chunk.state, { copies: { toJSON: () => ++calls.copies } })
  Object.assign(calls, { lookups: 0, reads: 0 })
  for (let click = 0; click < clicks; click++)
    server.together([ann.session, chunk.session], () => {
      chunk.state.chests['chest:0']![0]!.amount -= 1
      ann.state['game:coin'] += 1
    })
  await mesh.passUntil(ann.session.save())
  return { ...calls }
}

t.test('ten times the chests need ten times the reads, and no further look-up or copy', async (t) => {
  t.same(await callbacksOf(t, { chests: 30, clicks: 1 }), { lookups: 4, reads: 120, copies: 4 })
  t.same(await callbacksOf(t, { chests: 300, clicks: 1 }), { lookups: 4, reads: 1_200, copies: 4 })
})

t.test('a further click before the save serialises the chunk once, and counts it twice', async (t) => {
  const further = 19
  t.same(await callbacksOf(t, { chests: 30, clicks: 1 + further }), {
    lookups: 4 + 2 * further,
    reads: 120 + 60 * further,
    copies: 4 + further,
  })
})

t.test('an open debt searches all chests with one look-up', async (t) => {
  const few = await callbacksOf(t, { chests: 30, clicks: 1, hasDebt: true })
  const many = await callbacksOf(t, { chests: 300, clicks: 1, hasDebt: true })
  t.equal(many.lookups, few.lookups)
})
