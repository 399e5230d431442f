import { backends } from './backends.js'
import { hasCode } from './counters.js'
import type { Workload } from './workload.js'

const MOVE_EVERY_MS = 5_000
const TIMEOUT_MS = 8_000
/** Another operator came first, or something is away. */
const EXPECTED = new Set([
  'CONFLICT',
  'NO_QUORUM',
  'STORE_WENT_BACK',
  'OUTCOME_UNKNOWN',
  'NOT_RUNNING',
  'DISK_FULL',
  'DISK',
  'JOURNAL_FAILED',
])

/** Operators move the strong keys between the store and the mesh, sometimes two of them at once, while servers use the keys. */
export const moves: Workload = {
  ...backends,
  name: 'moves',
  begin(run) {
    backends.begin(run)
    const { cluster, options } = run
    const random = cluster.kernel.random.fork('workload-moves')
    for (let atMs = MOVE_EVERY_MS; atMs < options.safetyMs - MOVE_EVERY_MS; atMs += MOVE_EVERY_MS) {
      for (const server of random.shuffle(cluster.servers).slice(0, random.integer(1, 2))) {
        cluster.after(atMs + random.delay(5, 2_000), () =>
          cluster.within(server, ({ home }) => {
            const place = home.view().place === 'mesh' ? 'simulated' : 'mesh'
            home.move(place, { timeoutMs: TIMEOUT_MS }).then(
              () => run.checked('B3'),
              (error: unknown) => {
                if (!hasCode(error, EXPECTED)) run.fail('O2', `move: ${String(error)}`, server.number)
              },
            )
          }),
        )
      }
    }
  },
}
