import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Run } from '../run/run.js'
import { onOwnItems } from './on-own-items.js'
import { ask, type Kind, wishOf, withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'

const PACE = { firstMs: 500, meanPauseMs: 300 } as const
/** Time until the others have seen a deposit, in a mesh without faults. */
const SEEN_MS = 300
const MOST_TAKERS = 3

/**
 * The workload of withdrawals, and in addition kinds of items that come and go. One server deposits some, others take
 * them out, and now and then one deposits a few again while the cells are being freed. In the end nothing may be left of
 * kinds that are gone (M2, see run/freed.ts).
 */
export const freeing: Workload = {
  ...withdrawals,
  name: 'freeing',
  begin(run) {
    withdrawals.begin(run)
    const random = run.cluster.kernel.random.fork('freeing')
    onOwnItems(run, random, PACE, (item, draw) => play(run, item, draw))
  },
}

function play(run: Run, item: string, draw: SeededRandom): void {
  const place = run.places.find(({ world }) => world === undefined)!
  const wish = (kind: Kind, amount: number) => {
    const server = draw.pick(run.cluster.servers)
    const by = `freeing-${run.named.size}`
    const common = { server, kind, item, amount: BigInt(amount), draw, by, operationId: undefined }
    ask(run, wishOf(run, { ...common, place, target: place }))
  }
  let atMs = 0
  for (let round = draw.integer(1, 3); round > 0; round--) {
    const takers = draw.integer(1, MOST_TAKERS)
    run.cluster.after(atMs, () => wish('deposit', takers))
    for (let taker = 0; taker < takers; taker++)
      run.cluster.after(atMs + SEEN_MS + draw.integer(0, 500), () => wish('backed', 1))
    atMs += draw.integer(1_000, 4_000)
  }
}
