import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Run } from '../run/run.js'
import { cutBetween } from './cut-between.js'
import { onOwnItems } from './on-own-items.js'
import { ask, type Kind, wishOf, withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'

const PACE = { firstMs: 1_000, meanPauseMs: 1_000 } as const
/** Time until the others have seen a deposit, with the network and disks of these runs. */
const SEEN_MS = 150
const MOST_TAKERS = 3
const AMOUNT = { least: 3, most: 9 } as const

/**
 * The workload of withdrawals, and in addition overdraws, repeatedly on an item of its own. One server deposits. Others
 * are cut off from all servers, and each takes all that it sees, in one withdrawal or in several. When the cut is over,
 * some of these withdrawals must be compensated.
 */
export const overdrawHunt: Workload = {
  ...withdrawals,
  name: 'overdraw-hunt',
  begin(run) {
    withdrawals.begin(run)
    const random = run.cluster.kernel.random.fork('overdraw-hunt')
    onOwnItems(run, random, PACE, (item, draw) => hunt(run, item, draw))
  },
}

function hunt(run: Run, item: string, draw: SeededRandom): void {
  const { servers } = run.cluster
  const [depositor, ...others] = draw.shuffle([...servers])
  const place = run.places.find(({ world }) => world === undefined)!
  const wish = (server: (typeof servers)[number], kind: Kind, amount: number) => {
    const by = `hunt-${run.named.size}`
    const common = { server, kind, item, amount: BigInt(amount), draw, by, operationId: undefined }
    ask(run, wishOf(run, { ...common, place, target: place }))
  }
  const total = draw.integer(AMOUNT.least, AMOUNT.most)
  wish(depositor!, 'deposit', total)
  run.cluster.after(SEEN_MS, () => {
    for (const taker of others.slice(0, draw.integer(1, MOST_TAKERS))) {
      const heal = cutBetween(
        run,
        [taker],
        servers.filter((server) => server !== taker),
      )
      run.cluster.after(draw.integer(200, 2_000), heal)
      for (let left = total; left > 0; ) {
        const amount = draw.integer(1, left)
        wish(taker, 'optimistic', amount)
        left -= amount
      }
    }
    if (others.length < 2) wish(depositor!, 'optimistic', total)
  })
}
