import fc from 'fast-check'
import t from 'tap'
import { Dealer } from '../../../../../src/items/withdrawals/core/rationing/dealer.js'

const sum = (amounts: readonly number[]) => amounts.reduce((all, each) => all + each, 0)
const handOf = (fields: { weight?: number; batch?: number; room?: number }) => ({
  turn: { served: 0, credit: 0 },
  weight: 1,
  batch: 1,
  held: 0,
  room: 1_000_000,
  ...fields,
})

/** Weighted max-min shares by the definition: one item at a time to whoever has had least. */
function naiveShares(hands: readonly { weight: number; room: number }[], amount: number): number[] {
  const shares = hands.map(() => 0)
  for (let left = amount; left > 0; left--) {
    const open = [...hands.keys()].filter((place) => shares[place]! < hands[place]!.room)
    const [next] = open.sort(
      (one, other) => shares[one]! / hands[one]!.weight - shares[other]! / hands[other]!.weight,
    )
    if (next !== undefined) shares[next]! += 1
  }
  return shares
}

t.test('a deal hands out all that there is room for, and nobody gets more than its room', async (t) => {
  const hand = fc.record({
    weight: fc.integer({ min: 1, max: 9 }),
    batch: fc.constantFrom(1, 1, 5, 64),
    room: fc.integer({ min: -5, max: 300 }),
  })
  const isExact = fc.property(
    fc.array(hand, { maxLength: 8 }),
    fc.array(fc.nat(500), { minLength: 1 }),
    fc.nat(900),
    (fields, amounts, round) => {
      const [dealer, hands] = [new Dealer(), fields.map(handOf)]
      const rooms = hands.map(({ room }) => Math.max(0, room))
      return amounts.every((amount) => {
        const deal = dealer.deal(hands, amount, round)
        const isWithinRooms = deal.every(
          (given, place) => Number.isInteger(given) && given >= 0 && given <= rooms[place]!,
        )
        return isWithinRooms && sum(deal) === Math.min(amount, sum(rooms))
      })
    },
  )
  t.doesNotThrow(() => fc.assert(isExact))
})

t.test('many small deals add up to the weighted max-min shares', async (t) => {
  const hand = fc.record({ weight: fc.integer({ min: 1, max: 4 }), room: fc.integer({ min: 1, max: 600 }) })
  const isFair = fc.property(
    fc.array(hand, { minLength: 1, maxLength: 6 }),
    fc.integer({ min: 1, max: 10 }),
    (fields, amount) => {
      const [dealer, hands] = [new Dealer(), fields.map(handOf)]
      for (let deals = 0; deals < 100; deals++)
        for (const [place, given] of dealer.deal(hands, amount, 3 * amount).entries())
          hands[place]!.room -= given
      const expected = naiveShares(fields, 100 * amount)
      return hands.every(
        ({ room }, place) => Math.abs(fields[place]!.room - room - expected[place]!) <= 3 * amount + 4,
      )
    },
  )
  t.doesNotThrow(() => fc.assert(isFair, { numRuns: 50 }))
})

t.test('a pause earns nothing', async (t) => {
  const [dealer, steady, pausing] = [new Dealer(), handOf({}), handOf({ room: 0 })]
  dealer.deal([steady, pausing], 10_000)
  pausing.room = 1_000_000
  const deals = Array.from({ length: 10 }, () => dealer.deal([steady, pausing], 10, 30))
  t.equal(sum(deals.map(([given]) => given!)), 50)
})

t.test(
  'only one batch of a size is incomplete at a time, and hands without a batch do not wait for it',
  async (t) => {
    const dealer = new Dealer()
    const hands = [handOf({ batch: 64 }), handOf({ batch: 64 }), handOf({ batch: 64 }), handOf({})]
    for (let deals = 1; deals <= 64; deals++) {
      for (const [place, given] of dealer.deal(hands, 8).entries()) hands[place]!.held += given
      t.ok(hands.slice(0, 3).filter(({ held }) => held % 64 !== 0).length <= 1)
      t.equal(hands[3]!.held, 2 * deals)
    }
    t.strictSame(
      hands.map(({ held }) => held),
      [128, 128, 128, 128],
    )
  },
)
