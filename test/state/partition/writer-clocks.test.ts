import fc from 'fast-check'
import t from 'tap'
import type { ReplicaId } from '../../../src/base/model/identity.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { clockToValue, witnessedToValue } from '../../../src/state/partition/writer-clocks.js'

const INCARNATIONS = 4

/** What a clock cell says, and who wrote it: a replica of server a, or of another server that counts on for it. */
const told = fc.record({
  replica: fc.integer({ min: 1, max: INCARNATIONS }),
  isOwn: fc.boolean(),
  timeMs: fc.nat(100),
  last: fc.nat(50),
})
type Told = typeof told extends fc.Arbitrary<infer T> ? T : never

function tell(partition: Partition, number: number, { isOwn, last, replica, timeMs }: Told): void {
  const writer: ReplicaId = isOwn ? `a@${replica}` : 'w@1'
  const value = isOwn ? clockToValue(timeMs, last) : witnessedToValue(timeMs, last)
  const cell = { kind: CellKind.clock, number, namespace: '', key: `a@${replica}`, value }
  const from = partition.known(writer)
  partition.merge({
    partition: '',
    replica: writer,
    from,
    to: number,
    horizon: number,
    repair: false,
    cells: [cell],
  })
}

/** As docs/internals/protocol.md says it. */
function timeOf(all: readonly Told[], replica: number, number: number): number {
  const latest = new Map(all.map((one) => [`${one.replica} ${one.isOwn}`, one]))
  const of = (wanted: number) => [...latest.values()].filter((one) => one.replica === wanted)
  const counting = of(replica).filter(({ isOwn, last }) => isOwn || number <= last)
  let timeMs = Math.max(0, ...counting.map((one) => one.timeMs))
  for (let later = replica + 1; later <= INCARNATIONS; later++) {
    const beganMs = of(later).find(({ isOwn }) => isOwn)?.last ?? 0
    timeMs += Math.max(0, ...of(later).map((one) => one.timeMs - beganMs))
  }
  return timeMs
}

t.test('running times are those of the protocol, in whatever order they come', async () => {
  fc.assert(
    fc.property(fc.array(told, { maxLength: 20 }), (all) => {
      const partition = new Partition('')
      for (const [index, one] of all.entries()) tell(partition, index + 1, one)
      for (let replica = 1; replica <= INCARNATIONS; replica++) {
        for (const number of [1, 25, 60]) {
          const expected = timeOf(all, replica, number)
          if (partition.clocks.timeOf(`a@${replica}`, number) !== expected) return false
          if (!partition.clocks.isPast(`a@${replica}`, number, expected)) return false
          if (partition.clocks.isPast(`a@${replica}`, number, expected + 1)) return false
        }
      }
      return true
    }),
  )
})
