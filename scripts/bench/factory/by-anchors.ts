import type { Storage } from '../../../src/index.js'
import type { Box } from './floor.js'
import { createForEach, createPoolAnchor, depositHarvest, placeOf, transferRate, type Way } from './way.js'

/** Each machine works from a small storage of its own world, which a transfer between anchors fills from the pool. */
export const byAnchors: Way = async ({ mesh, options, site }) => {
  const node = await mesh.start(site.id, options)
  return {
    node,
    async connect() {
      const from = await createPoolAnchor(node, site)
      await createForEach(site.machines, async (machine, number) => {
        const { itemsPerCycle, name, recipe, size } = machine
        await node.storages.create({ id: name, world: site.id, capacity: { perKind: size } })
        const anchor = await node.anchors.create({ storage: name, ownWorld: true, ...placeOf(site, number) })
        machine.box = boxIn(node.storageOf(anchor))
        const items = recipe.map(({ item }) => item)
        await node.transfers.create({ from, to: anchor.id, items, rate: transferRate(itemsPerCycle) })
      })
    },
    serve: () => depositHarvest(node, site),
  }
}

function boxIn(storage: Storage): Box {
  return {
    count: (item) => Number(storage.quantity(item)),
    add(item, amount) {
      if (amount > 0) storage.deposit(item, amount)
      else if (!storage.tryWithdraw(item, -amount))
        throw new Error(`the only host of storage ${storage.id} lacks the rights to its ${item}`)
    },
  }
}
