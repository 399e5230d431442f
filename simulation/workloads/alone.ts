import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { counters } from './counters.js'
import { cutBetween } from './cut-between.js'
import { LonePlayer } from './lone-player.js'
import type { Workload } from './workload.js'

/** Share of runs in which a backup from that time is put back after the server has met the others. */
const RESTORE_SHARE = 0.3
const LOOK_EVERY_MS = 5

/**
 * Deposits and withdrawals, while a server restarts that reaches none of the others. It takes writes as always, but gives
 * them no numbers until it hears its peers. It crashes meanwhile, and again while it numbers what has waited.
 */
export const alone: Workload = {
  ...counters,
  name: 'alone',
  begin(run) {
    counters.begin(run)
    const draw = run.cluster.kernel.random.fork('alone')
    const [server, ...others] = draw.shuffle(run.members) as Server<MeshNode>[]
    run.cluster.after(draw.integer(1_000, 3_000), () => play(run, server!, others, draw))
  },
}

function play(
  run: Run,
  server: Server<MeshNode>,
  others: readonly Server<MeshNode>[],
  draw: SeededRandom,
): void {
  const { cluster, options } = run
  const heal = cutBetween(run, [server], others)
  const aloneMs = draw.integer(3_000, Math.floor(options.safetyMs / 2))
  crash(server)
  const player = new LonePlayer(run, server, cluster.kernel.random.fork('lone-player'))
  player.play()
  for (let crashes = draw.integer(0, 2); crashes > 0; crashes--)
    cluster.after(draw.integer(500, aloneMs), () => crash(server))
  if (draw.chance(RESTORE_SHARE)) restoreLater(run, server, draw, aloneMs)
  cluster.after(aloneMs, () => {
    player.stop()
    heal()
    if (draw.chance(0.7))
      whenNumbering(run, server, () => cluster.after(draw.integer(0, 200), () => crash(server)))
  })
}

/** Once some of the writes that waited have a number, and others do not. */
function whenNumbering(run: Run, server: Server<MeshNode>, act: () => void): void {
  const status = server.node?.status()
  const isNumbering =
    status?.numberingHeld === false && status.partitions.some(({ unnumbered }) => unnumbered > 1)
  if (isNumbering) act()
  else if (!run.over && run.nowUs < run.options.safetyMs * 1_000)
    run.cluster.after(LOOK_EVERY_MS, () => whenNumbering(run, server, act))
}

function crash(server: Server<MeshNode>): void {
  server.losePower()
  server.start()
}

function restoreLater(run: Run, server: Server<MeshNode>, draw: SeededRandom, aloneMs: number): void {
  const { cluster } = run
  cluster.after(draw.integer(1_000, aloneMs), () => {
    const takenUs = run.nowUs
    const backup = server.backUp()
    cluster.after(aloneMs + draw.integer(0, 4_000), () => {
      server.replaceDisk(backup)
      cluster.diskReplaced(server.number, takenUs)
      server.start()
    })
  })
}
