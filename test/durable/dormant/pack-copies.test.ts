import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { PackCopies } from '../../../src/durable/dormant/pack-copies.js'
import { SYNC_BYTES } from '../../../src/durable/dormant/pack-file.js'

const CHUNK_BYTES = 64 * 1024
const CHUNKS = 300

/** Receives a pack onto a disk that takes so many turns for an append, while the source takes one for a chunk. */
async function receive({ diskTurns = 0, failingAppend = -1, failingChunk = -1 }) {
  const seen = { written: [] as number[], ahead: 0, overlaps: 0, isDurable: false, isClosed: false }
  let [appends, isBusy] = [0, false]
  const file = {
    size: 0,
    async append(chunks: Buffer[], { durable }: { durable: boolean }) {
      if (isBusy || seen.isClosed) seen.overlaps += 1
      isBusy = true
      for (let turn = 0; turn < diskTurns; turn++) await nextTurn()
      isBusy = false
      if (appends++ === failingAppend) throw new Error('disk')
      seen.written.push(...chunks.map((chunk) => chunk.readUInt32LE()))
      seen.isDurable = durable
    },
    async close() {
      if (isBusy) seen.overlaps += 1
      seen.isClosed = true
    },
  }
  const copies = new PackCopies({ disk: { openAppend: async () => file } } as never, '/data')
  const receiving = copies.receive(1, async function* () {
    for (let number = 0; number < CHUNKS; number++) {
      await nextTurn()
      if (number === failingChunk) throw new Error('source')
      seen.ahead = Math.max(seen.ahead, (number - seen.written.length) * CHUNK_BYTES)
      const chunk = Buffer.alloc(CHUNK_BYTES)
      chunk.writeUInt32LE(number)
      yield chunk
    }
  })
  const failure = await receiving.catch((error: Error) => error.message)
  return { ...seen, failure }
}

const firstNumbers = (length: number) => Array.from({ length }, (_, number) => number)

t.test('a slow disk holds the source up only once two syncs are waiting', async (t) => {
  const { ahead, ...seen } = await receive({ diskTurns: 200 })
  const written = firstNumbers(CHUNKS)
  t.strictSame(seen, { written, overlaps: 0, isDurable: true, isClosed: true, failure: undefined })
  t.ok(ahead > SYNC_BYTES && ahead <= 2 * SYNC_BYTES, `${ahead} bytes were ahead of the disk`)
})

t.test('a failure leaves a prefix of the pack, from which the copy can resume', async (t) => {
  for (const diskTurns of [0, 10, 200]) {
    for (const fault of [{ failingAppend: 0 }, { failingAppend: 2 }, { failingChunk: 100 }]) {
      const { failure, isClosed, overlaps, written } = await receive({ diskTurns, ...fault })
      const cause = 'failingChunk' in fault ? 'source' : 'disk'
      t.strictSame([failure, isClosed, overlaps, written], [cause, true, 0, firstNumbers(written.length)])
    }
  }
})
