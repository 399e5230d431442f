/** Java and Lua run the same cases. A slot holds ten items of one kind, and a quirk is a fault of `insert`. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import type { PreparedItem } from '../../src/index.js'
import { nonEmpty } from '../non-empty.js'
import { Bag, carrierOnTwoServers, type Items } from './carrier.js'

interface Balance {
  readonly holds: Items
  readonly owed: Items
}

interface Case extends Balance {
  readonly name: string
  readonly slots: number
  readonly quirk?: 'throws-before' | 'throws-after' | 'impossible-result'
  readonly ends: Balance
}

const STACK = 10
const cases: Case[] = JSON.parse(
  readFileSync(new URL('../../../integrations/debt-cases.json', import.meta.url), 'utf8'),
)
const keyed = (items: Items): Items =>
  Object.fromEntries(Object.entries(items).map(([id, amount]) => [`minecraft:${id}`, amount]))

class Slots extends Bag {
  constructor(private readonly given: Case) {
    super()
  }

  override insert(item: PreparedItem, most: number): number {
    const { quirk, slots } = this.given
    if (quirk === 'throws-before') throw new Error(quirk)
    const { [item.text]: held = 0, ...others } = this.items
    const free = Object.values(others).reduce((left, amount) => left - Math.ceil(amount / STACK), slots)
    const added = this.add(item, Math.min(most, free * STACK - held))
    if (quirk === 'throws-after') throw new Error(quirk)
    return quirk === 'impossible-result' ? -1 : added
  }
}

t.test('debts are settled as in every language', async (t) => {
  await using world = await carrierOnTwoServers()
  for (const each of nonEmpty(cases)) {
    const debts = Object.entries(keyed(each.owed)).map(([text, amount]) => ({ text, amount: String(amount) }))
    world.row.stored = { state: { siloMeshSave: 1, state: keyed(each.holds), debts }, mark: null }
    const { bag, session } = await world.login(world.game, {}, new Slots(each))
    const owed = Object.fromEntries(session.debts.map(({ amount, text }) => [text, Number(amount)]))
    t.strictSame([bag.items, owed], [keyed(each.ends.holds), keyed(each.ends.owed)], each.name)
    await world.mesh.passUntil(session.close())
  }
})
