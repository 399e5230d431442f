import type { Run } from '../run/run.js'
import { attempt } from './attempt.js'

const WINDOWS = 6
const OPEN_MS = { least: 50, most: 5_000 } as const

/**
 * Beside the withdrawals in a mesh with keepers, players open windows that preload their storages. Such a window must keep no
 * rights from another server, and none from the keepers once it has closed (P1).
 */
export function openWindows(run: Run): void {
  const { cluster, options } = run
  if (!options.keepers || !['withdrawals', 'chests'].includes(options.workload)) return
  const random = cluster.kernel.random.fork('windows')
  for (let count = 0; count < WINDOWS; count++) {
    const [server, place] = [random.pick(run.members), random.pick(run.places)]
    const atMs = random.integer(0, options.safetyMs)
    const window = new AbortController()
    cluster.after(atMs, () => {
      if (run.hosts(server.number, place))
        attempt(run, server, 'preload', (node) => run.storage(node, place).preload({ signal: window.signal }))
    })
    cluster.after(atMs + random.integer(OPEN_MS.least, OPEN_MS.most), () => window.abort())
  }
}
