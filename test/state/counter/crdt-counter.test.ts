import { inspect } from 'node:util'
import fc from 'fast-check'
import t from 'tap'
import { COUNTER_LIMIT } from '../../../src/base/model/checks.js'
import { InvalidArgumentError } from '../../../src/base/model/errors.js'
import { MAX_COUNTER_COPY_BYTES } from '../../../src/state/counter/counter-json.js'
import { CrdtCounter } from '../../../src/state/counter/crdt-counter.js'

const SERVERS = ['a', 'b', 'c'] as const

/** What the servers of one mesh do: each changes its own copy, and merges those of others. */
type Step =
  | { readonly at: number; readonly kind: 'deposit' | 'withdraw'; readonly amount: bigint }
  | { readonly at: number; readonly kind: 'merge'; readonly from: number }

const place = fc.nat(SERVERS.length - 1)
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    at: place,
    kind: fc.constantFrom('deposit' as const, 'withdraw' as const),
    amount: fc.bigInt(1n, 2n ** 70n),
  }),
  fc.record({ at: place, kind: fc.constant('merge' as const), from: place }),
)

function play(steps: readonly Step[]): { copies: CrdtCounter[]; sum: bigint } {
  const copies = SERVERS.map(() => CrdtCounter.zero())
  let sum = 0n
  for (const { at, ...change } of steps) {
    const copy = copies[at]!
    if (change.kind === 'merge') copies[at] = copy.merge(copies[change.from]!)
    else {
      copies[at] = copy[change.kind](SERVERS[at]!, change.amount)
      sum += change.kind === 'deposit' ? change.amount : -change.amount
    }
  }
  return { copies, sum }
}

t.test('merging gives what was done, in any order and however often', async () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const { copies, sum } = play(steps)
      const [a, b, c] = copies as [CrdtCounter, CrdtCounter, CrdtCounter]
      const merged = a.merge(b).merge(c)
      return (
        merged.value === sum &&
        merged.equals(c.merge(b).merge(a)) &&
        merged.equals(a.merge(b.merge(c))) &&
        merged.equals(merged.merge(a).merge(merged)) &&
        a.merge(a).equals(a)
      )
    }),
  )
})

t.test('JSON and bytes give the same counter back', async () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
      return play(steps).copies.every(
        (copy) =>
          CrdtCounter.fromBytes(copy.toBytes()).equals(copy) &&
          CrdtCounter.fromJSON(JSON.parse(JSON.stringify(copy))).equals(copy),
      )
    }),
  )
})

t.test('a counter does not change, and shows what is in it', async (t) => {
  const empty = CrdtCounter.zero()
  const counter = empty.deposit('lobby', 100).withdraw('arena', 30n)
  t.equal(empty.value, 0n)
  t.equal(counter.value, 70n)
  t.equal(empty.withdraw('lobby', 5).value, -5n)
  t.same(counter.toJSON(), {
    format: 1,
    shares: {
      arena: { number: 1, deposits: '0', withdrawals: '30' },
      lobby: { number: 1, deposits: '100', withdrawals: '0' },
    },
  })
  t.match(inspect(counter), /CrdtCounter .*lobby/s)
  t.notOk(counter.equals(empty.deposit('lobby', 70)), 'the same value from other writers')
})

/** A counter as that of an item in a storage: replica → number of its last write, and what it has put in. */
function copyOf(shares: Record<string, [number: number, deposits: number]>, more: object = {}): CrdtCounter {
  const written = Object.entries(shares).map(([writer, [number, deposits]]) => {
    return [writer, { number, deposits: String(deposits), withdrawals: '0' }]
  })
  return CrdtCounter.fromJSON({ format: 1, shares: Object.fromEntries(written), ...more })
}

t.test('a share that is part of a later one, or gone, does not come back with an older copy', async (t) => {
  const older = copyOf({ 'a@01': [5, 10], 'a@02': [1, 3], 'b@01': [2, 1] })
  const cases: [string, CrdtCounter, bigint][] = [
    ['folded', copyOf({ 'a@02': [9, 13] }, { ended: ['a@01'] }), 14n],
    ['folded twice', copyOf({ 'a@03': [1, 13] }, { ended: ['a@02'] }), 14n],
    ['freed', copyOf({}, { seen: { 'a@01': 5, 'a@02': 9 } }), 1n],
    ['seen in part', copyOf({}, { seen: { 'a@01': 4, 'a@02': 1 } }), 11n],
  ]
  for (const [name, later, value] of cases) {
    const merged = older.merge(later)
    t.equal(merged.value, value, name)
    t.ok(later.merge(older).equals(merged), name)
    t.ok(merged.merge(older).merge(later).equals(merged), name)
    t.ok(CrdtCounter.fromBytes(merged.toBytes()).equals(merged), name)
  }
})

t.test('items on their way between two shares count once', async (t) => {
  const giver = 'a@01'
  const passed = CrdtCounter.fromJSON({
    format: 1,
    shares: {
      [giver]: { number: 4, deposits: '0', withdrawals: '0', passed: [{ giver, number: 4, amount: '10' }] },
    },
  })
  const taken = CrdtCounter.fromJSON({
    format: 1,
    shares: { 'b@01': { number: 7, deposits: '10', withdrawals: '0', taken: [{ giver, number: 4 }] } },
  })
  t.equal(passed.value, 10n)
  t.equal(passed.merge(taken).value, 10n)
  t.ok(CrdtCounter.fromBytes(passed.merge(taken).toBytes()).equals(taken.merge(passed)))
})

const read = (json: unknown) => CrdtCounter.fromJSON(json)
const withShare = (writer: string, share: object) => {
  return { format: 1, shares: { [writer]: { number: 1, deposits: '1', withdrawals: '0', ...share } } }
}

t.test('what is no counter is refused, and so is what goes beyond one', async (t) => {
  const most = CrdtCounter.zero().deposit('a', COUNTER_LIMIT)
  t.equal(most.value, COUNTER_LIMIT)
  const refused: [() => unknown, RegExp][] = [
    [() => most.deposit('b', 1), /beyond 2\^511/],
    [() => CrdtCounter.zero().withdraw('a', COUNTER_LIMIT + 1n), /beyond 2\^511/],
    [() => most.deposit('b', 0), /not positive/],
    [() => most.deposit('b', 0.5), /whole number/],
    [() => most.deposit('two words', 1), /two words/],
    [() => most.deposit('a@01', 1), /a@01/],
    [() => read(null), /an object expected/],
    [() => read({ format: 2, shares: {} }), /format 2/],
    [() => read({ format: 1, shares: [] }), /shares: an object/],
    [() => read(withShare('a', { deposits: '-1' })), /decimal/],
    [() => read(withShare('a', { deposits: 1 })), /decimal/],
    [() => read(withShare('a', { withdrawals: '9'.repeat(400) })), /decimal/],
    [() => read(withShare('a', { number: 0 })), /positive/],
    [() => read(withShare('a', { taken: 'all' })), /taken: a list/],
    [() => read(withShare('', {})), /empty/],
    [() => read(withShare('a@', {})), /"a@" is no replica/],
    [() => read({ format: 1, shares: {}, ended: ['a'] }), /"a" is no replica/],
    [() => read({ format: 1, shares: {}, seen: { a: 0.5 } }), /positive/],
    [() => CrdtCounter.fromBytes('text' as unknown as Uint8Array), /Uint8Array/],
    [() => CrdtCounter.fromBytes(new Uint8Array(MAX_COUNTER_COPY_BYTES + 1)), /at most/],
    [() => CrdtCounter.fromBytes(Uint8Array.of(0xff)), /no counter/],
    [() => CrdtCounter.fromBytes(most.toBytes().subarray(0, -1)), /no counter/],
  ]
  for (const [call, message] of refused) {
    t.throws(call, InvalidArgumentError, String(message))
    t.throws(call, { message }, String(message))
  }
  t.equal(most.value, COUNTER_LIMIT)
})

t.test('bytes from anywhere are read or refused, nothing else', async () => {
  fc.assert(
    fc.property(
      fc.oneof(
        fc.uint8Array({ maxLength: 60 }),
        fc.json().map((text) => new TextEncoder().encode(text)),
      ),
      (bytes) => {
        try {
          return CrdtCounter.fromBytes(bytes) instanceof CrdtCounter
        } catch (error) {
          return error instanceof InvalidArgumentError
        }
      },
    ),
  )
})

t.test('a new counter is empty', async (t) => {
  t.ok(new CrdtCounter().equals(CrdtCounter.zero()))
  t.equal(new CrdtCounter().deposit('a', 5).withdraw('b', 2).value, 3n)
})
