import fc from 'fast-check'
import t from 'tap'
import { type Consent, decide } from '../../src/desk/core/decision.js'
import { objectionsTo, returningUniques } from '../../src/desk/core/objections.js'
import { propose } from '../../src/desk/core/proposal.js'
import { type Count, difference } from '../../src/desk/core/restoration.js'
import { UniqueItems, uniquesIn } from '../../src/desk/core/unique-items.js'

/** An item of the model. Swords and bags have an identity, and boxes and gems have none. */
interface Thing {
  readonly id: 'sword' | 'gem' | 'bag' | 'box'
  readonly uid?: number
  wear: number
  readonly inside: Thing[]
}

const uniques = new UniqueItems('uid', {})
const factsOf = (item: string) => uniques.factsOf(item)

function textOf({ id, inside, uid, wear }: Thing): string {
  const stacks = inside.map((thing) => `{count:1,id:${JSON.stringify(textOf(thing))}}`).sort()
  const fields = [stacks.length > 0 && `items:[${stacks}]`, uid && `uid:${uid}`, wear > 0 && `wear:${wear}`]
  return fields.some(Boolean) ? `a:${id}{${fields.filter(Boolean)}}` : `a:${id}`
}

const countsOf = (things: readonly Thing[]): Count[] =>
  things.map((each) => ({ item: textOf(each), amount: 1n }))

const ACTS = ['wear', 'pack', 'unpack', 'deposit', 'withdraw', 'hand over', 'get back', 'destroy'] as const
const others = ['thief wears', 'thief deposits', 'thief withdraws', 'thief packs'] as const
const act = fc.record({
  kind: fc.constantFrom(...ACTS, ...ACTS, ...others),
  which: fc.nat(9),
  into: fc.nat(9),
})
type Act = typeof act extends fc.Arbitrary<infer Each> ? Each : never

/** A player, a storage and a thief, among whom each unique item exists at most once. */
class World {
  readonly player: Thing[] = (['sword', 'sword', 'sword', 'bag', 'box', 'box', 'gem', 'gem'] as const).map(
    (id, index) => ({ id, ...((id === 'sword' || id === 'bag') && { uid: index + 1 }), wear: 0, inside: [] }),
  )
  readonly storage: Thing[] = []
  readonly thief: Thing[] = []
  /** The player's lines in the ledger. */
  taken: Count[] = []

  act({ into, kind, which }: Act): void {
    const { player, storage, thief } = this
    const at = (things: Thing[], index = which) => things[index % things.length]
    const move = (from: Thing[], to: Thing[], line = 0n) => {
      const [thing] = from.splice(which % from.length, 1)
      if (!thing) return
      to.push(thing)
      if (line !== 0n) this.taken.push({ item: textOf(thing), amount: line })
    }
    const owner = kind.startsWith('thief') ? thief : player
    const box = at(
      owner.filter(({ id }) => id === 'bag' || id === 'box'),
      into,
    )
    const thing = at(owner)
    if (kind.includes('wear') && thing?.id === 'sword') thing.wear += 1
    if (kind === 'unpack' && box) move(box.inside, player)
    if ((kind === 'pack' || kind === 'thief packs') && box && thing !== box) move(owner, box.inside)
    if (kind.includes('deposit')) move(owner, storage, owner === player ? -1n : 0n)
    if (kind.includes('withdraw')) move(storage, owner, owner === player ? 1n : 0n)
    if (kind === 'hand over') move(player, thief)
    if (kind === 'get back') move(thief, player)
    if (kind === 'destroy') move(player, [])
  }
}

interface Case {
  readonly earlier: readonly Count[]
  readonly current: readonly Count[]
  readonly taken?: readonly Count[]
  readonly elsewhere?: readonly Count[]
  readonly guesses?: ReadonlyMap<string, string>
  readonly pattern?: ((item: string) => boolean) | undefined
}

function restore(
  { current, earlier, elsewhere = [], guesses, pattern, taken = [] }: Case,
  consent: Consent = {},
) {
  const differInContents = (one: string, other: string) => uniques.differInContents(one, other)
  const knowledge = { factsOf, differInContents, hasText: () => true }
  const proposal = propose({ earlier, current, taken, putAway: [], uncounted: [] }, knowledge, pattern)
  const existing = uniquesIn([...current, ...elsewhere], factsOf)
  const found = returningUniques(proposal).map(
    (identity) => [identity, existing.get(identity) ? [{ where: 'somewhere' }] : []] as const,
  )
  const objections = objectionsTo(proposal, new Map(found), guesses ?? new Map())
  const decision = decide(proposal, { ...objections, gaps: [], replacesDamaged: false }, consent)
  return { ...decision, after: difference([], [...current, ...decision.made]) }
}

const cases = fc
  .record({
    before: fc.array(act, { maxLength: 8 }),
    since: fc.array(act, { minLength: 1, maxLength: 14, size: 'max' }),
    only: fc.constantFrom(undefined, undefined, 'sword', 'box'),
  })
  .map(({ before, only, since }): Case => {
    const world = new World()
    for (const each of before) world.act(each)
    const earlier = countsOf(world.player)
    world.taken = []
    for (const each of since) world.act(each)
    const elsewhere = countsOf([...world.storage, ...world.thief])
    const pattern = only && ((item: string) => item.includes(only))
    return { earlier, current: countsOf(world.player), taken: world.taken, elsewhere, pattern }
  })
const numRuns = 1_500

t.test('a restore that needs no consent doubles no unique item, and makes no debt', async (t) => {
  let returned = 0
  let withheld = 0
  fc.assert(
    fc.property(cases, (given) => {
      const result = restore(given)
      if (result.needsConsent) return true
      returned += Number([...uniquesIn(result.made, factsOf).values()].some((amount) => amount > 0n))
      withheld += Number(result.withheld.length > 0)
      const everywhere = uniquesIn([...result.after, ...given.elsewhere!], factsOf)
      return [...everywhere.values()].every((n) => n <= 1n) && result.after.every(({ amount }) => amount > 0n)
    }),
    { numRuns },
  )
  t.ok(Math.min(returned, withheld) > numRuns / 10, `${returned} returned one, and ${withheld} withheld one`)
})

t.test('acceptDoubling doubles no unique item either', async () => {
  fc.assert(
    fc.property(cases, (given) => {
      const { after } = restore(given, { acceptDoubling: true })
      return [...uniquesIn([...after, ...given.elsewhere!], factsOf).values()].every((n) => n <= 1n)
    }),
    { numRuns },
  )
})

t.test('a repetition changes nothing', async () => {
  fc.assert(
    fc.property(cases, (given) => {
      const first = restore(given)
      return first.needsConsent || restore({ ...given, current: first.after }).made.length === 0
    }),
    { numRuns },
  )
})

t.test('an item that somebody has and whose amount is in doubt shows both objections', async (t) => {
  const sword = [{ item: 'a:sword{uid:1}', amount: 1n }]
  const guesses = new Map([['a:sword{uid:1}', 'the clocks cannot tell']])
  const given = { earlier: sword, current: [], elsewhere: sword, guesses }
  for (const acceptDoubling of [false, true])
    t.match(restore(given, { acceptDoubling }), {
      made: [],
      withheld: [{ cause: 'held', reason: 'it is now somewhere; also, the clocks cannot tell' }],
    })
  t.match(restore(given, { acceptItems: ['a:sword{uid:1}'] }), {
    made: sword,
    uncovered: ['the clocks cannot tell'],
  })
})
