import { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Benchmark } from './benchmark.js'
import { rounded } from './report.js'
import { VirtualFleet } from './virtual-fleet.js'

const SIZES = [3, 10, 30]
const ITEMS = 10
const IN_STOCK = 1_000_000
const LARGEST_AMOUNT = 64
const EVERY_MS = 500

/**
 * How well rights follow a demand that is spread thinly, beside a central store, which backs every withdrawal. All servers
 * take 1 to 64 of ten items at a time, for a minute of virtual time from a cold start.
 */
export const rights: Benchmark = {
  description:
    'the share of withdrawals that are backed at once, when each item is taken twice a second anywhere',
  defaultSeconds: 60,
  async run({ report, seconds }) {
    const shares = []
    for (const size of SIZES) shares.push(await backedShare(size, seconds))
    report.line(
      `${ITEMS} items, 1 to ${LARGEST_AMOUNT} at a time, ${seconds} s of virtual time from a cold start`,
    )
    report.rows(shares.map((share, index) => [`${SIZES[index]} servers`, `${(100 * share).toFixed(1)} %`]))
    return { servers: SIZES.at(-1)!, backed_ratio: rounded(shares.at(-1)!, 4) }
  },
}

/** All rights begin with the first server, and no server has taken anything before. */
async function backedShare(size: number, seconds: number): Promise<number> {
  using fleet = new VirtualFleet()
  const random = new SeededRandom(size)
  await fleet.grow(size)
  const items = Array.from({ length: ITEMS }, (_, number) => `item_${number}`)
  for (const item of items) fleet.servers[0]!.node.storage('vault').deposit(item, IN_STOCK)
  await fleet.pass(10_000)
  const total = Math.ceil((seconds * 1_000) / EVERY_MS) * ITEMS
  let backed = 0
  for (let made = 0; made < total; made++) {
    const storage = random.pick(fleet.servers).node.storage('vault')
    if (
      storage.withdrawNow(items[made % ITEMS]!, random.integer(1, LARGEST_AMOUNT), { mode: 'optimistic' })
        .kind === 'backed'
    )
      backed += 1
    await fleet.pass(EVERY_MS / ITEMS)
  }
  return backed / total
}
