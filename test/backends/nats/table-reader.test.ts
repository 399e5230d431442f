import type { StoredMsg } from '@nats-io/jetstream'
import t from 'tap'
import { PieceTable } from '../../../src/backends/nats/core/piece-table.js'
import { encodeTable } from '../../../src/backends/nats/table-codec.js'
import { READS_OF_A_COPY, TableReader } from '../../../src/backends/nats/table-reader.js'

t.test('a table travels when it is newer, and an older one is noticed soon', async (t) => {
  let seq = 5
  let transfers = 0
  const last = async () => {
    transfers += 1
    return { seq, data: encodeTable(PieceTable.EMPTY) } as StoredMsg
  }
  const reader = new TableReader({ last, after: async (_, sequence) => (seq > sequence ? last() : null) })
  const read = async (times: number) => {
    for (let time = 1; time < times; time++) await reader.latest('table')
    return (await reader.latest('table')).sequence
  }
  t.same([await read(4), transfers], [5, 1])
  seq = 9
  t.same([await read(1), transfers], [9, 2])
  seq = 3
  t.equal(await read(READS_OF_A_COPY), 3)
})
