import { randomBytes } from 'node:crypto'
import { MeshNode } from '../../src/index.js'
import type { Benchmark } from './benchmark.js'
import { milliseconds, rounded } from './report.js'
import { median } from './statistics.js'

const KINDS = 10_000
const PAGE = { sort: 'quantity', limit: 45 } as const
/** A few matches, most of the storage, and nothing. */
const SEARCHES = ['SWORD of 12', 'ore', 'no such item']

/**
 * What a player waits for after a keystroke in the search box, next to a filter over an array of ready-made names. It lists
 * 45 items of a storage with 10,000 kinds, a third of which have custom names.
 */
export const search: Benchmark = {
  description: `searching a storage of ${KINDS.toLocaleString('en')} kinds, a third of them with custom names`,
  defaultSeconds: 3,
  async run({ report, seconds }) {
    await using node = await MeshNode.start({
      clusterId: 'bench',
      serverId: 'alone',
      secret: randomBytes(32),
      durability: 'memory',
    })
    const storage = node.storage('vault')
    const rows = Array.from({ length: KINDS }, (_, number) => {
      const isNamed = number % 3 === 0
      const name = isNamed ? `Sword of ${number}` : `ore_${number}`
      const quantity = 1 + (number % 100)
      storage.deposit(
        isNamed ? `diamond_sword[custom_name='"${name}"',damage=${number % 7}]` : `mod:${name}`,
        quantity,
      )
      return { name: name.toLowerCase(), quantity }
    })
    await node.flush()

    const ours = (text: string) => storage.list({ ...PAGE, search: text })
    const plain = (text: string) =>
      rows
        .filter(({ name }) => name.includes(text.toLowerCase()))
        .sort((left, right) => right.quantity - left.quantity)
        .slice(0, PAGE.limit)
    const first = await timeOf(() => ours(SEARCHES[0]!))
    const times: number[] = []
    const plainTimes: number[] = []
    for (
      const endMs = performance.now() + seconds * 1_000;
      performance.now() < endMs || times.length === 0;
    ) {
      for (const text of SEARCHES) {
        times.push(await timeOf(() => ours(text)))
        plainTimes.push(await timeOf(() => plain(text)))
      }
    }
    const p99 = times.toSorted((left, right) => left - right)[Math.floor(times.length * 0.99)]!
    const ratio = median(times) / median(plainTimes)
    report.line(this.description)
    report.rows([
      ['the first search, which parses the names', milliseconds(first)],
      ['later searches, p50', milliseconds(median(times))],
      ['later searches, p99', milliseconds(p99)],
      ['an array of lower-case names, p50', milliseconds(median(plainTimes))],
      ['ours / the array', ratio.toFixed(1)],
    ])
    return {
      first_ms: rounded(first, 2),
      p50_ms: rounded(median(times), 2),
      p99_ms: rounded(p99, 2),
      time_ratio: rounded(ratio, 1),
    }
  },
}

async function timeOf(call: () => unknown): Promise<number> {
  const startMs = performance.now()
  await call()
  return performance.now() - startMs
}
