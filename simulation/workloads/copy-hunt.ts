import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { counters } from './counters.js'
import { cutBetween } from './cut-between.js'
import type { Workload } from './workload.js'

/** How a second process comes to run on a copy of a server's disk. */
const STORIES = ['running', 'stopped', 'frozen'] as const
/** Share of copies with a cut of the network, in which original and copy reach different parts of the mesh. */
const CUT_SHARE = 0.6
/** Share of runs in which a backup from before the copy is put back on the original, while the copy runs. */
const RESTORE_SHARE = 0.2
/** How old that backup is. */
const BACKUP_AGE_MS = 1_500

/**
 * Deposits and withdrawals, while a second process starts from a copy of one server's disk. The original runs, or is
 * stopped and starts again, or is frozen and wakes up while its replacement runs.
 */
export const copyHunt: Workload = {
  ...counters,
  name: 'copy-hunt',
  begin(run) {
    counters.begin(run)
    const { copyOf, safetyMs } = run.options
    const draw = run.cluster.kernel.random.fork('copy-hunt')
    const original = run.cluster.servers[copyOf!]!
    const copy = run.cluster.servers[run.copy!]!
    run.cluster.after(draw.integer(2_000, Math.floor(safetyMs / 3)), () => {
      const story = draw.pick(STORIES)
      const heal = draw.chance(CUT_SHARE) ? apart(run, original, copy, draw) : () => undefined
      run.cluster.after(draw.integer(2_000, Math.floor(safetyMs / 2)), heal)
      if (draw.fork('restored').chance(RESTORE_SHARE)) restore(run, { original, copy, draw })
      else play(run, { story, original, copy, draw })
    })
  },
}

interface Cast {
  readonly story: (typeof STORIES)[number]
  readonly original: Server<MeshNode>
  readonly copy: Server<MeshNode>
  readonly draw: SeededRandom
}

/** The operator starts a copy elsewhere, and later puts a backup back on the first machine. */
function restore(run: Run, { original, copy, draw }: Omit<Cast, 'story'>): void {
  const { cluster } = run
  const takenUs = run.nowUs
  const backup = original.backUp()
  cluster.after(BACKUP_AGE_MS, () => {
    copy.replaceDisk(original.machine.disk.image())
    original.kill()
    copy.start()
    cluster.after(draw.integer(0, 5_000), () => {
      original.replaceDisk(backup)
      cluster.diskReplaced(original.number, takenUs)
      original.start()
    })
  })
}

function play(run: Run, { story, original, copy, draw }: Cast): void {
  const { cluster } = run
  const copyNow = () => copy.replaceDisk(original.machine.disk.image())
  const startCopy = () => copy.start()
  if (story === 'stopped') original.kill()
  if (story === 'frozen') {
    const forMs = draw.integer(3_000, Math.floor(run.options.safetyMs / 2))
    original.machine.process?.blockUntil(run.nowUs + forMs * 1_000)
  }
  copyNow()
  cluster.after(draw.integer(0, 3_000), startCopy)
  if (story === 'stopped') cluster.after(draw.integer(0, 3_000), () => original.start())
}

/** Leaves original and copy each connected to a part of the others. Returns a function that ends the cut. */
function apart(run: Run, original: Server<MeshNode>, copy: Server<MeshNode>, draw: SeededRandom): () => void {
  const others = draw.shuffle(run.members.filter((server) => server !== original))
  const half = draw.integer(0, others.length - 1)
  return cutBetween(run, [original, ...others.slice(0, half)], [copy, ...others.slice(half)])
}
