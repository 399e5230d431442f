import type { Container, PreparedItem } from '../../src/index.js'

const STACK = 64

export function range(length: number): number[] {
  return [...Array(length).keys()]
}

export function plainItem(number: number): string {
  return `minecraft:block_${number}`
}

/** A box of 27 stacks, a third of them named and enchanted tools: about 2,700 characters. */
export function filledBox(number: number): string {
  const tool = (slot: number) =>
    `id:"minecraft:netherite_axe",count:1,components:{custom_name:"Axe ${number}-${slot}",damage:${slot},` +
    'enchantments:{"minecraft:sharpness":5,"minecraft:mending":1,"minecraft:unbreaking":3}}'
  const slots = range(27).map(
    (slot) => `{slot:${slot},item:{${slot % 3 === 0 ? tool(slot) : `id:"${plainItem(slot)}",count:64`}}}`,
  )
  return `minecraft:shulker_box{container:[${slots.join()}]}`
}

/** An inventory with one stack of each kind, which names its items by text as the manual does. */
export class Stacks implements Container {
  readonly amounts = new Map<string, number>()

  constructor(private readonly slots: number) {}

  get total(): number {
    return this.contents().reduce((sum, { amount }) => sum + amount, 0)
  }

  fill(items: readonly string[], amount: number): this {
    for (const item of items) this.amounts.set(item, amount)
    return this
  }

  contents(): { item: string; amount: number }[] {
    return [...this.amounts].map(([item, amount]) => ({ item, amount }))
  }

  spaceFor({ text }: PreparedItem): number {
    const held = this.amounts.get(text)
    return held === undefined && this.amounts.size >= this.slots ? 0 : STACK - (held ?? 0)
  }

  insert(item: PreparedItem, most: number): number {
    return this.add(item, Math.min(most, this.spaceFor(item)))
  }

  extract(item: PreparedItem, most: number): number {
    return this.add(item, -Math.min(most, this.amounts.get(item.text) ?? 0))
  }

  private add({ text }: PreparedItem, change: number): number {
    const amount = (this.amounts.get(text) ?? 0) + change
    if (amount === 0) this.amounts.delete(text)
    else this.amounts.set(text, amount)
    return Math.abs(change)
  }
}
