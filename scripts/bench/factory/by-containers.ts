/** The ways in which the node moves the items, by container transfers. */

import type { Container, MeshNode } from '../../../src/index.js'
import { boxOf, Farm, type Machine, type Site } from './floor.js'
import { createForEach, createPoolAnchor, placeOf, transferRate, type Way } from './way.js'

type Block = Farm | Machine

/** Containers that are never saved. */
export const byHoppers: Way = async ({ mesh, options, site }) => {
  const node = await mesh.start(site.id, options)
  return {
    node,
    async connect() {
      await createTransfers(node, site)
      for (const [number, block] of blocksOf(site).entries())
        node.containers.attach(containerOf(block), { ...placeOf(site, number), scope: null })
    },
  }
}

/** `startServer` with one chunk on each server. A farm's insertions are withheld until its chunk is saved. */
export const byChunks: Way = async ({ mesh, options, site }) => {
  const blocks = blocksOf(site)
  const server = await mesh.startServer(site.id, {
    ...options,
    player: { create: () => ({}), inventory: (bag) => bag },
    chunk: {
      create: () => Object.fromEntries(blocks.map((_, number) => [`b${number}`, {}])),
      inventories: (boxes: Record<string, Record<string, number>>) => boxes,
    },
  })
  return {
    node: server.node,
    async connect() {
      await createTransfers(server.node, site)
      const chunk = await server.loadChunk(`${site.id}/0,0`)
      for (const [number, block] of blocks.entries()) {
        block.box = boxOf(chunk.state[`b${number}`])
        await chunk.attach(`b${number}`, placeOf(site, number))
      }
    },
  }
}

function blocksOf({ farms, machines }: Site): Block[] {
  return [...farms, ...machines]
}

function itemsOf(block: Block): string[] {
  return block instanceof Farm ? [block.item] : block.recipe.map(({ item }) => item)
}

/** Each block has one transfer, which carries all of its items. */
async function createTransfers(node: MeshNode, site: Site): Promise<void> {
  const anchor = await createPoolAnchor(node, site)
  await createForEach(blocksOf(site), (block, number) =>
    node.containerTransfers.create({
      ...placeOf(site, number),
      anchor,
      items: itemsOf(block),
      ...(block instanceof Farm
        ? { direction: 'input', rate: transferRate(block.perCycle) }
        : { direction: 'output', rate: transferRate(block.itemsPerCycle), keepInContainer: block.size }),
    }),
  )
}

function containerOf(block: Block): Container {
  const { box } = block
  const items = itemsOf(block)
  const spaceFor = (item: string) => (block instanceof Farm ? Number.POSITIVE_INFINITY : block.spaceFor(item))
  return {
    contents: () =>
      items.map((item) => ({ item, amount: box.count(item) })).filter(({ amount }) => amount > 0),
    spaceFor: ({ key }) => spaceFor(key),
    insert({ key }, most) {
      const amount = Math.min(most, spaceFor(key))
      box.add(key, amount)
      return amount
    },
    extract({ key }, most) {
      const amount = Math.min(most, box.count(key))
      box.add(key, -amount)
      return amount
    },
  }
}
