import fc from 'fast-check'
import t from 'tap'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { deltaFromTuple } from '../../../src/state/codec/delta-codec.js'
import { encodeDelta } from '../../../src/state/codec/delta-encoder.js'
import { splitDelta } from '../../../src/state/codec/split-delta.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'

const WRITER = 'a@1'
const everything = (partition: Partition) => partition.deltaSince(WRITER, 0, Number.POSITIVE_INFINITY)!

t.test('both parts are valid deltas, and bring all cells with their batches', async (t) => {
  const batch = fc.uniqueArray(fc.nat(12), { minLength: 1, maxLength: 4 })
  let splits = 0
  fc.assert(
    fc.property(fc.array(batch, { minLength: 1 }), fc.integer({ min: 1, max: 6 }), (batches, count) => {
      const [writer, reader] = [new Partition(''), new Partition('')]
      writer.writeAs(WRITER)
      const { own, table } = writer
      const vault = table.namespace(CellKind.counter, 'vault')
      for (const items of batches) {
        own.batch(items.map((item) => ({ entry: table.entry(vault, `item${item}`), deposited: 1 })))
        writer.completeFlush(writer.prepareFlush(1000)!)
      }
      const parts = splitDelta(everything(writer), count)
      splits += parts.length - 1
      for (const part of parts) reader.merge(deltaFromTuple(decodeTuple(encodeDelta(part!))))
      return Buffer.compare(encodeDelta(everything(reader)), encodeDelta(everything(writer))) === 0
    }),
  )
  t.ok(splits > 0)
})
