import fc from 'fast-check'
import t from 'tap'
import { SeededRandom } from '../../src/base/util/seeded-random.js'
import {
  type Amount,
  type Container,
  formatDecimal,
  memorySaves,
  type PreparedItem,
} from '../../src/index.js'
import { GuardedContainer } from '../../src/items/containers/guarded-container.js'
import { ContainerCounter } from '../../src/items/containers/tally.js'
import { TestMesh } from '../../src/testing.js'
import { Bag } from './carrier.js'

const [CASH, PISTOL, ORE] = ['minecraft:cash', 'minecraft:pistol', 'minecraft:ore']
const IDS = [CASH, PISTOL, ORE]
const WALLETS = {
  whole: (cents: number) => cents,
  bigint: (cents: number) => BigInt(cents),
  huge: (cents: number) => 10n ** 30n + BigInt(cents),
  decimal: (cents: number) => `${formatDecimal(BigInt(cents), 2)}00`,
  dollars: (cents: number) => (cents / 100) * 100,
  fraction: (cents: number) => cents + 0.5,
}
const HABITS = [
  'stamps',
  'stamps-unreadably',
  'clamps',
  'hides-space',
  'overshoots',
  'ignores-data',
  'lies',
  'throws',
] as const
type Habit = (typeof HABITS)[number]
const idOf = (text: string) => text.split('{')[0]!

/** A wallet and a bag of `limit` items, with some of the habits that games have. */
class OddInventory implements Container<Amount> {
  cents = 100
  limit = 6
  stacks: Record<string, number> = {}
  private serial = 0

  constructor(
    private readonly wallet: keyof typeof WALLETS,
    private readonly habits: readonly Habit[] = [],
    private readonly random = new SeededRandom(1),
  ) {}

  contents() {
    const stacks = Object.entries(this.stacks).map(([item, amount]) => ({ item, amount }))
    return [{ item: CASH, amount: WALLETS[this.wallet](this.cents) }, ...stacks]
  }

  /** The truth, which the session never sees. */
  total(id: string) {
    const ofId = Object.entries(this.stacks).filter(([text]) => idOf(text) === id)
    return id === CASH ? this.cents : ofId.reduce((sum, [, amount]) => sum + amount, 0)
  }

  spaceFor({ id }: PreparedItem) {
    return id === CASH || this.habits.includes('hides-space') ? Number.POSITIVE_INFINITY : this.room
  }

  insert({ id, text }: PreparedItem, most: number) {
    if (id === CASH) return this.change(text, 1, most)
    // A bag that is over its limit cuts the stack down to it.
    const least = this.habits.includes('clamps') ? -(this.stacks[text] ?? 0) : 0
    const amount = Math.max(least, Math.min(this.sometimes('overshoots') ? most + 2 : most, this.room))
    if (id !== PISTOL || amount <= 0) return this.change(text, 1, amount)
    if (this.sometimes('stamps-unreadably')) return this.change(`${id}{${++this.serial}`, 1, amount)
    return this.change(this.habits.includes('stamps') ? `${id}{serial:${++this.serial}}` : text, 1, amount)
  }

  extract({ id, text }: PreparedItem, most: number) {
    if (id === CASH) return this.change(text, -1, most)
    const first = Object.keys(this.stacks).find((other) => idOf(other) === id)
    const stack = this.habits.includes('ignores-data') ? (first ?? text) : text
    const held = this.stacks[stack] ?? 0
    return this.change(stack, -1, this.sometimes('overshoots') ? held : Math.min(most, held))
  }

  private get room() {
    return this.limit - this.total(PISTOL) - this.total(ORE)
  }

  private change(text: string, direction: number, wanted: number) {
    const throws = this.sometimes('throws')
    const amount = throws ? Math.trunc(wanted / 2) : wanted
    if (text === CASH) this.cents += direction * amount
    else this.stacks[text] = (this.stacks[text] ?? 0) + direction * amount
    if (this.stacks[text] === 0) delete this.stacks[text]
    if (throws) throw new Error('jammed')
    return this.sometimes('lies') ? this.random.integer(0, 3) : amount
  }

  private sometimes(habit: Habit) {
    return this.habits.includes(habit) && this.random.chance(0.3)
  }
}

const mesh = new TestMesh()
const node = await mesh.start('city', { itemScales: { cash: 2 } })
t.teardown(() => mesh.stop())
let players = 0

/** A player with a shop of their own, which has 1,000 of everything. */
async function enter(inventory: OddInventory, gift = 0) {
  const player = `player-${++players}`
  for (const id of IDS) node.storage(player).deposit(id, 1_000)
  const session = await mesh.passUntil(
    node.saves.open(
      { player },
      {
        ...memorySaves().of(player),
        inventory,
        snapshot: () => [inventory.cents, inventory.stacks],
        apply: (_saved, { give }) => {
          for (const id of IDS) give(id, gift)
        },
      },
    ),
  )
  const stored = (id: string) =>
    [...node.storage(player).items()].reduce(
      (sum, { item, quantity }) => sum + (idOf(item) === id ? Number(quantity) : 0),
      0,
    )
  const owed = (id: string) =>
    session.debts.reduce((sum, { amount, text }) => sum + (idOf(text) === id ? Number(amount) : 0), 0)
  return { session, shop: session.storage(player), stored, owed }
}

t.test(
  'whatever an inventory does, moves, trades, debts and machines change both sides equally',
  async (t) => {
    const game = fc.record({
      wallet: fc.constantFrom(...(Object.keys(WALLETS) as (keyof typeof WALLETS)[])),
      habits: fc.subarray([...HABITS]),
      cents: fc.integer({ min: -400, max: 2_000 }),
      gift: fc.integer({ min: -3, max: 9 }),
      seed: fc.nat(),
    })
    const seen = { traded: 0, refused: 0, owed: 0, byMachines: 0 }
    const conserves = fc.asyncProperty(game, async ({ cents, gift, habits, seed, wallet }) => {
      const random = new SeededRandom(seed)
      const inventory = Object.assign(new OddInventory(wallet, habits, random.fork('habits')), { cents })
      const { owed, session, shop, stored } = await enter(inventory, gift)
      const requireSame = (found: unknown, wanted: unknown, what: string) => {
        if (String(found) !== String(wanted)) throw new Error(`${what}: ${found} in place of ${wanted}`)
      }
      const requireConserved = () =>
        requireSame(
          IDS.map((id) => inventory.total(id) + owed(id) + stored(id) - 1_000 - gift),
          [cents, 0, 0],
          'the count',
        )
      for (let step = 0; step < 30; step++) {
        inventory.limit = random.pick([0, 2, 6, 6, 20])
        const mine = random.pick([CASH, ...Object.keys(inventory.stacks)])
        const [theirs, amount] = [random.pick(IDS), random.integer(1, 7)]
        const before = {
          stored: IDS.map(stored),
          held: IDS.map((id) => inventory.total(id)),
          debts: session.debts,
        }
        const trade = async () => {
          try {
            await shop.trade([
              { item: mine, insert: random.integer(1, 3) },
              { item: theirs, take: amount },
            ])
            seen.traded += 1
          } catch (error) {
            const saysOwed = /is owed|owes/.test(String(error))
            seen[saysOwed ? 'owed' : 'refused'] += 1
            requireSame(IDS.map(stored), before.stored, 'the storage after a refused trade')
            if (!saysOwed && before.debts.length === 0)
              requireSame(
                IDS.map((id) => inventory.total(id)),
                before.held,
                'the inventory after a refused trade',
              )
          }
        }
        const move = async () => (random.chance(0.5) ? shop.insert(mine, amount) : shop.take(theirs, amount))
        await mesh.passUntil<unknown>(random.chance(0.5) ? trade() : move().catch(() => undefined))
        requireConserved()
      }
      const place = { world: 'w', position: { x: players, y: 1, z: 0 } }
      const anchor = await mesh.passUntil(
        node.anchors.create({ storage: shop.id, world: 'w', position: { x: players, y: 0, z: 0 } }),
      )
      const direction = random.pick(['input', 'output'] as const)
      await mesh.passUntil(
        node.containerTransfers.create({ ...place, anchor: anchor.id, direction, items: [random.pick(IDS)] }),
      )
      const attached = node.containers.attach(inventory, { ...place, session })
      await mesh.pass(1_300)
      seen.byMachines += Number(attached.progress()[0]!.moved)
      await mesh.passUntil(session.close())
      requireConserved()
    })
    await fc.assert(conserves, { numRuns: 150, endOnFailure: true })
    for (const [outcome, count] of Object.entries(seen)) t.ok(count > 50, `${outcome}: ${count}`)
  },
)

t.test(
  'negative, bigint and decimal balances are counted, and a fraction is refused with its entry',
  async (t) => {
    for (const wallet of ['whole', 'bigint', 'decimal'] as const) {
      const inventory = Object.assign(new OddInventory(wallet), { cents: -350 })
      const { shop } = await enter(inventory)
      const moved = [
        shop.insert(CASH, 1),
        await shop.take(CASH, '4.00'),
        shop.insert(CASH, Number.POSITIVE_INFINITY),
      ]
      t.same([...moved.map(({ amount }) => amount), inventory.cents], [0n, 400n, 50n, 0], wallet)
    }
    const inventory = new OddInventory('fraction')
    const { shop } = await enter(inventory)
    const rule = /has 100.5 of minecraft:cash.*safe integer or a bigint.*at most 2 decimals/
    await t.rejects(shop.take(CASH, 1), rule)
    t.throws(() => shop.insert(CASH, 1), rule)
    t.equal((await shop.take(ORE, 1)).amount, 1n, 'other items still move')
    const extractions = t.capture(inventory, 'extract', inventory.extract)
    await t.rejects(
      shop.trade([
        { item: ORE, insert: 1 },
        { item: CASH, take: 1 },
      ]),
      rule,
    )
    t.same([extractions(), inventory.cents], [[], 100], 'the payment was not touched')
  },
)

t.test('a refused trade takes stamped goods back, and names a payment that no longer fits', async (t) => {
  const inventory = Object.assign(new OddInventory('whole', ['stamps', 'hides-space']), { limit: 1 })
  const { session, shop } = await enter(inventory)
  await t.rejects(
    shop.trade([
      { item: CASH, insert: 20 },
      { item: PISTOL, take: 2 },
    ]),
    { code: 'TRADE_REFUSED', reason: 'inventory-full' },
  )
  t.same([inventory.cents, inventory.stacks, session.debts], [100, {}, []])
  inventory.stacks = { [ORE]: 9 }
  await t.rejects(
    shop.trade([
      { item: ORE, insert: 3 },
      { item: PISTOL, take: 1 },
    ]),
    {
      message: /is owed 3 minecraft:ore/,
      owed: [{ text: ORE, amount: 3n }],
    },
  )
})

t.test('a text is parsed once, and forgotten when its item has gone', async (t) => {
  const inventory = new OddInventory('whole')
  let parsed = 0
  const prepare = (item: Parameters<typeof node.item>[0]) => {
    parsed += 1
    return node.item(item)
  }
  const counter = new ContainerCounter(inventory, { prepare, itemScales: new Map() })
  for (const damage of [...Array(1_000).keys(), 0]) {
    inventory.stacks = { [ORE]: 1, [`${PISTOL}{damage:${damage}}`]: 1 }
    counter.count()
  }
  t.equal(parsed, 2 + 1_001)
})

t.test('the guard copes with calls that change further items', async (t) => {
  const [pistol, ore] = [node.item(PISTOL), node.item(ORE)]
  const reader = { prepare: node.item.bind(node), itemScales: new Map() }
  const owed: string[] = []
  const guard = (bag: Bag) =>
    new GuardedContainer(bag, reader, {
      during: (run) => run(),
      settle: () => undefined,
      stranded: ({ text }, amount) => owed.push(`${amount} ${text}`),
    })

  for (const roundsThatLeave of [0, 12]) {
    const bag: Bag = Object.assign(new Bag(), { items: { [ORE]: 12, [PISTOL]: 1 } })
    const change = (item: PreparedItem, amount: number, rounds: number) => {
      if (item.key === PISTOL) bag.add(ore, rounds)
      return Math.abs(bag.add(item, amount))
    }
    bag.insert = (item, most) => change(item, most, 12)
    bag.extract = (item, most) => change(item, -most, -roundsThatLeave)
    const guarded = guard(bag)
    const before = guarded.count()
    guarded.reverse(
      before,
      guarded.attempt({ method: 'extract', item: pistol, most: 1 }, before).after,
      [pistol],
      undefined,
    )
    t.same(
      [bag.items, owed],
      [{ [ORE]: 12, [PISTOL]: 1 }, []],
      'a gun that returns loaded brings no more rounds',
    )
  }

  const bag: Bag = Object.assign(new Bag(), { items: { [ORE]: 3 } })
  const guarded = guard(bag)
  const before = guarded.count()
  const takePistol = { method: 'insert', item: pistol, most: 1 } as const
  bag.insert = (_item, most) => bag.add({ text: 'pistol{owner:Ann Lee}' }, most)
  guarded.reverse(before, guarded.attempt(takePistol, before).after, [pistol, ore], undefined)
  t.same([bag.items[ORE], owed], [3, [`-1 ${PISTOL}`]], 'an unreadable arrival is owed as what it was')
  bag.insert = (item, most) => bag.add({ text: `${PISTOL}{quest:1}` }, 1) && bag.add(item, most)
  t.equal(guarded.attempt(takePistol, guarded.count()).amount, 1, 'a reward is not charged to the storage')

  const furnace: Bag = Object.assign(new Bag(), { items: { [ORE]: 0.5, coal: 5 }, extract: () => 0 })
  furnace.insert = (item, most) => {
    furnace.add(item, most)
    furnace.add({ text: 'coal' }, -1)
    throw new Error('a listener has failed')
  }
  const machine = new GuardedContainer(furnace, reader)
  t.equal(
    machine.exchange({ method: 'insert', item: ore, most: 10 }, machine.count(), () => undefined).amount,
    10,
  )
})

t.test('two counts differ if any inexact stack does, even where their rounded sums agree', async (t) => {
  const kindsOf = (...amounts: number[]) => {
    const container = { contents: () => amounts.map((amount) => ({ item: ORE, amount })) }
    const counter = new ContainerCounter(container as never, {
      prepare: (item) => node.item(item),
      itemScales: new Map(),
    })
    return [...counter.count().kinds.values()].map(({ inexactAmounts }) => inexactAmounts)
  }
  t.same(kindsOf(0.5, 0.5), kindsOf(0.5, 0.5))
  t.notSame(kindsOf(0.5, 0.5), kindsOf(0.5, 1.4))
})
