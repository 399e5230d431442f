import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { AlteredDeposit } from '../run/alterations.js'
import type { Run } from '../run/run.js'
import { counters, deposit } from './counters.js'
import { cutBetween } from './cut-between.js'
import { onOwnItems } from './on-own-items.js'
import type { Workload } from './workload.js'

const PACE = { firstMs: 1_500, meanPauseMs: 2_500 } as const
/** Time until the others have seen a deposit, with the network and disks of these runs. */
const SEEN_MS = 1_500
/** A scan, an exchange of checksums and a repair, each a few times, on links that faults have disturbed. */
const REPAIRED_WITHIN_INTERVALS = 12

/**
 * Deposits and withdrawals, while memory alters single cells. A cell of another server is altered with the checksum
 * that fits or without, while its writer is linked or cut off. A cell of the writer itself is altered without its
 * checksum. Each is reported and repaired within a few rounds, and no other server takes it (invariant S1).
 */
export const alteredCells: Workload = {
  ...counters,
  name: 'altered-cells',
  begin(run) {
    counters.begin(run)
    const random = run.cluster.kernel.random.fork('altered-cells')
    onOwnItems(run, random, PACE, (item, draw) => play(run, item, draw))
  },
  finish(run) {
    const [server] = run.members
    const repaired = new Promise<void>((resolve) => {
      const untilUs = run.nowUs + run.options.node.checksumIntervalMs * REPAIRED_WITHIN_INTERVALS * 1_000
      const look = () => {
        const wrong = run.alterations.wrong()
        if (run.over || wrong === undefined) {
          run.checked('S1')
          resolve()
        } else if (run.nowUs > untilUs) run.fail('S1', `not repaired: ${wrong}`, undefined)
        else run.cluster.after(50, look)
      }
      look()
    })
    run.ask(server!, 'altered cells are repaired', repaired, () => {
      if (!run.alterations.isEmpty && run.alterations.reported === 0)
        run.fail('S1', 'cells were altered, and no server has reported it', undefined)
    })
  },
}

function play(run: Run, item: string, draw: SeededRandom): void {
  const [writer, other, ...rest] = draw.shuffle(run.members) as Server<MeshNode>[]
  if (writer?.node === undefined || other === undefined) return
  const amount = draw.integer(1, 64)
  const { replica } = coreOf(writer.node).partition('')!.ownReplica
  const isOwn = draw.chance(0.3)
  const altered: AlteredDeposit = { server: isOwn ? writer : other, replica, item, amount }
  const withChecksum = !isOwn && draw.chance(0.5)
  deposit(run, writer, { place: run.places[0]!, item, amount: BigInt(amount) }, draw)
  run.cluster.after(SEEN_MS, () => {
    // Alter one cell at a time, because with two altered copies the correct value may be undecidable.
    if (run.over || run.alterations.wrong() !== undefined) return
    const heal = draw.chance(0.4) ? cutBetween(run, [writer], [other, ...rest]) : () => undefined
    const happens = run.alterations.alter(altered, withChecksum)
    if (happens) run.coverage.count('fault', 'alter')
    run.cluster.after(draw.integer(500, 5_000), () => {
      const spread = run.alterations.spread()
      if (spread !== undefined) run.fail('S1', spread, undefined)
      heal()
    })
  })
}
