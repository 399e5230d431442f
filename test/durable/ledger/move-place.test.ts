import t from 'tap'
import type { StoredLine } from '../../../src/durable/ledger/entry.js'
import { decodeLine, encodeLines } from '../../../src/durable/ledger/lines.js'

// Ledgers hold this line, so it never changes.
const PLACE_1 =
  '{"type":"deposit","time_ms":1798884000000,"outcome":"durable","storage":"vault","item":"game:coin","amount":"10","group":0,"scopes":["player:ann"],"marks":["mark1:zone:k3f9:9f3a7c21b04e:player:ann","place1:0123456789ab:7:42"],"crc":243859881}'

t.test('the place of a move follows its mark, where a keeper of an earlier version copies it', async (t) => {
  const line = decodeLine(Buffer.from(PLACE_1)) as StoredLine
  t.strictSame(line.marks, ['mark1:zone:k3f9:9f3a7c21b04e:player:ann'])
  t.strictSame(line.place, { line: '0123456789ab', session: 7, operation: 42 })
  t.equal(Buffer.from(encodeLines([line])).toString(), `${PLACE_1}\n`)
})
