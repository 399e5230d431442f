import { createRequire } from 'node:module'
import type { Item } from 'prismarine-item'
import { itemFromNbt, itemToNbt, type MeshNode, type PreparedItem } from 'silo-mesh'
import type { Server } from './squid.js'

/** Converts between the game's stacks and the items of silo-mesh, through the NBT form in which the game saves them. */
export class Stacks {
  readonly Item: typeof Item

  constructor(
    readonly node: Pick<MeshNode, 'item'>,
    private readonly registry: Server['registry'],
  ) {
    this.Item = createRequire(import.meta.url)('prismarine-item')(registry)
  }

  itemOf({ name, nbt }: Item): PreparedItem {
    const id = { type: 'string', value: `minecraft:${name}` }
    return this.node.item(itemFromNbt({ type: 'compound', value: { id, ...(nbt && { tag: nbt }) } }))
  }

  /** Returns undefined for an item that this version of the game does not have. */
  stackOf(item: PreparedItem, count: number): Item | undefined {
    const type = this.registry.itemsByName[item.id.replace(/^minecraft:/, '')]
    const { tag } = itemToNbt(item, { notation: 'tag' }).value
    // Without the last argument, the constructor adds `Damage: 0` to tools, which would make them another item.
    return type && new this.Item(type.id, count, 0, tag && { ...tag, name: '' }, undefined, true)
  }
}
