import type { AttachedContainer, Position } from 'silo-mesh'
import { blockSlots, Inventory, type LooseItems, type SavedInventory } from './inventory.js'
import type { Plugin } from './plugin.js'

const BLOCK_SLOTS = { first: 0, last: 26 }

/** A block with slots. A container transfer at its position connects it to a storage. */
export interface Machine {
  readonly position: Position
  /** What it holds in a new world. */
  readonly stock: LooseItems
}

/** Loads the world's machines, and attaches each to the node while a player has its chunk loaded. */
export async function loadMachines(plugin: Plugin): Promise<void> {
  const { node, saves, server, stacks, world } = plugin
  const machines = plugin.machines.map((machine) => ({
    ...machine,
    by: `machine:${machine.position.x},${machine.position.y},${machine.position.z}`,
    inventory: new Inventory(stacks, blockSlots(), BLOCK_SLOTS),
    attached: undefined as AttachedContainer | undefined,
  }))
  const session = await saves.open<Record<string, SavedInventory>>(
    { world },
    {
      ...plugin.stores.of(`world-${world}`),
      refuseOutdated: true,
      autosaveMs: plugin.autosaveMs,
      inventory: new Map(machines.map(({ by, inventory }) => [by, inventory])),
      apply: (saved, { give }) => {
        for (const { by, inventory, stock } of machines)
          inventory.restore(saved?.[by] ?? { slots: [], loose: stock }, (text, amount) =>
            give(text, amount, by),
          )
      },
      snapshot: () => Object.fromEntries(machines.map(({ by, inventory }) => [by, inventory.snapshot()])),
    },
  )
  server.on('tick', () => {
    for (const machine of session.signal.aborted ? [] : machines) {
      const { inventory, position } = machine
      const chunk = `${position.x >> 4},${position.z >> 4}`
      if (server.players.some(({ loadedChunks }) => chunk in loadedChunks))
        machine.attached ??= node.containers.attach(inventory, { world, position, session })
      else machine.attached = void machine.attached?.detach()
    }
  })
}
