/** The ways in which a game's own loop moves the items. */

import type { MachineOption, Storage } from '../../../src/index.js'
import type { Ingredient, Machine } from './floor.js'
import { depositHarvest, POOL, type Way } from './way.js'

/** Gives a machine what the pool has for it. The options name the machine. */
type Feed = (pool: Storage, machine: Machine, options: MachineOption) => Promise<void> | void

/** The machines are fed a tick after the farms have deposited. */
const TICK_MS = 17

function ownLoop(feed: Feed, feedsPerCycle = 1): Way {
  return async ({ mesh, options, site }) => {
    const node = await mesh.start(site.id, options)
    const pool = node.storage(POOL)
    const feedAfter = async (ms: number) => {
      await mesh.after(ms)
      const asking = site.machines.filter(({ isPaused }) => !isPaused)
      await Promise.all(asking.map((each) => feed(pool, each, { machine: each.name })))
    }
    const delays = Array.from(
      { length: feedsPerCycle },
      (_, n) => TICK_MS + (n * site.cycleMs) / feedsPerCycle,
    )
    return {
      node,
      async serve() {
        depositHarvest(node, site)
        await Promise.all(delays.map(feedAfter))
      },
    }
  }
}

/** One transaction for each machine and cycle, which takes the ingredients of whole crafts or nothing. */
export const byExtract: Way = ownLoop((pool, machine, options) => {
  const { box, recipe } = machine
  const fitting = Math.floor(Math.min(...recipe.map(({ amount, item }) => machine.spaceFor(item) / amount)))
  if (fitting === 0) return
  using transaction = pool.transaction(options)
  const start = transaction.savepoint()
  const extract = (crafts: number) =>
    recipe.map(({ amount, item }) => Number(transaction.extract(item, crafts * amount)) / amount)
  const found = extract(fitting)
  const crafts = Math.floor(Math.min(...found))
  if (crafts === 0) return
  if (found.some((each) => each > crafts)) {
    transaction.rollBack(start)
    extract(crafts)
  }
  transaction.commit()
  for (const { amount, item } of recipe) box.add(item, crafts * amount)
})

/** Four polls a cycle, each for all or none of what a cycle uses of an ingredient. */
export const byTryWithdraw: Way = ownLoop((pool, machine, options) => {
  for (const { amount, item } of machine.recipe) {
    const lot = amount * Math.ceil(machine.craftsPerCycle)
    if (machine.spaceFor(item) >= lot && pool.tryWithdraw(item, lot, options)) machine.box.add(item, lot)
  }
}, 4)

/** The machines that wait for a take. */
const waiting = new WeakSet<Machine>()

/** One take for each ingredient and cycle, unless the machine still waits for an earlier one. */
export const byTake: Way = ownLoop(async (pool, machine, options) => {
  if (waiting.has(machine)) return
  const fill = async ({ item }: Ingredient) => {
    const space = machine.spaceFor(item)
    if (space > 0) machine.box.add(item, Number((await pool.take(item, space, options)).amount))
  }
  waiting.add(machine)
  await Promise.all(machine.recipe.map(fill))
  waiting.delete(machine)
})
