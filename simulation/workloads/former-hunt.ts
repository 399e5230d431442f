import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { counters, perform } from './counters.js'
import { cutBetween } from './cut-between.js'
import type { Workload } from './workload.js'

const RELIC = { storage: 'vault', world: undefined, item: 'sim:relic', amount: 5n }

/**
 * Deposits and withdrawals, and in addition a provisional withdrawal whose confirmation only the donor knows of. Its
 * server is put back to a backup in which it is still open, and gets the rights to cover it while the donor is cut off.
 * The new incarnation must not settle it again (W6).
 */
export const formerHunt: Workload = {
  ...counters,
  name: 'former-hunt',
  begin(run) {
    counters.begin(run)
    const steps = hunt(run, run.cluster.kernel.random.fork('former-hunt'))
    const next = () => {
      const { done, value: waitMs } = steps.next()
      if (!done) run.cluster.after(waitMs, next)
    }
    next()
  },
}

/** Yields the milliseconds to wait before each further step. */
function* hunt(run: Run, draw: SeededRandom): Generator<number, void> {
  const { cluster } = run
  const [taker, donor, ...others] = draw.shuffle([...run.members])
  if (!taker || !donor) return
  const write = (server: Server<MeshNode>, kind: 'deposit' | 'withdraw') =>
    cluster.within(server, (node) => perform(run, server, node, { kind, ...RELIC }, draw))

  yield 3_000
  write(donor, 'deposit')
  yield 500
  const healDonor = cutBetween(run, [donor], others)
  const healBorrowing = cutBetween(run, [donor], [taker])
  write(taker, 'withdraw')
  yield 200
  const backup = { image: taker.backUp(), takenUs: run.nowUs }
  // Later writes reach the others, which can then tell the restored server that it has lost some.
  yield 500
  const healTaker = cutBetween(run, [taker], others)
  healBorrowing()
  yield 2_000
  const healWitness = cutBetween(run, [donor], [taker])
  taker.replaceDisk(backup.image)
  cluster.diskReplaced(taker.number, backup.takenUs)
  healTaker()
  taker.start()
  yield 3_000
  write(taker, 'deposit')
  yield 3_000
  healWitness()
  healDonor()
}
