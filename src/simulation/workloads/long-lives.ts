import type { MeshNode } from '../../node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { guestsOf, lastingIn, takesNewNames } from '../run/guests.js'
import type { Run } from '../run/run.js'
import { withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'

/** How long a guest runs, and is away. */
const LIFE_MS = [60, 200] as const
/** The guest that keeps its name runs for so long in every twelfth life: enough to fold what it was before. */
const LONG_LIFE_MS = [2_500, 3_500] as const
const LONG_LIFE_EVERY = 12
const AWAY_MS = [5, 20] as const
const LOOK_MS = 10
/**
 * Share of the lives under a lasting name that end with a crash. Other names never return, so they must leave properly.
 */
const DEATH_SHARE = 0.3
/** The last lives end this long before the end, so that they can end properly. */
const LAST_MS = 3_000

/**
 * Deposits and withdrawals, while guests come and go hundreds of times. One guest keeps its name, the other one has a
 * new name each time.
 */
export const longLives: Workload = {
  ...withdrawals,
  name: 'long-lives',
  begin(run) {
    withdrawals.begin(run)
    for (const guest of guestsOf(run)) live(run, guest)
  },
}

function live(run: Run, guest: Server<MeshNode>): void {
  const draw = run.cluster.kernel.random.fork(`lives of ${guest.name}`)
  const untilUs = run.nowUs + (run.options.safetyMs - LAST_MS) * 1_000
  const lasting = new Set(run.options.names.slice(0, lastingIn(run.options)))
  let endsUs = 0
  let mustReturn = false
  const look = () => {
    if (run.over) return
    const isLast = run.nowUs > untilUs
    if (guest.state === 'down') {
      guest.heldDown = isLast && !mustReturn
      if (guest.heldDown) return
      run.cluster.after(draw.integer(...AWAY_MS), () => guest.start())
      const isLong = !takesNewNames(run.options, guest.number) && guest.generation % LONG_LIFE_EVERY === 0
      const [least, most] = isLong ? LONG_LIFE_MS : LIFE_MS
      endsUs = run.nowUs + draw.integer(least, most) * 1_000
      run.cluster.after(AWAY_MS[1] + LOOK_MS, look)
      return
    }
    // A guest must announce its departure to a lasting server, since the other guest may leave before it passes that on.
    const mayEnd =
      !isLast || guest.node?.members.list().some(({ linked, serverId }) => linked && lasting.has(serverId))
    if (guest.state === 'running' && run.nowUs >= endsUs && mayEnd) {
      const keepsName = !takesNewNames(run.options, guest.number)
      const dies = keepsName && !isLast && draw.chance(DEATH_SHARE)
      // Only the last life waits for a link. An earlier one may end unnoticed, and leave the name as that of a dead server.
      mustReturn = keepsName && !isLast
      if (dies) guest.kill()
      else guest.stop()
    }
    run.cluster.after(LOOK_MS, look)
  }
  look()
}
