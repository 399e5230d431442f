import { LOG_SIZES, LogUpkeep } from '../../src/backends/driver/keys/log-upkeep.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { backends } from './backends.js'
import type { Workload } from './workload.js'

const BUSY_EVERY_MS = 50
const FAR_WRITES = 4
const PATIENT = { level: 'STRONG', timeoutMs: 30_000 } as const
const EXCUSED: ReadonlySet<string> = new Set([
  'CONFLICT',
  'NO_QUORUM',
  'NOT_RUNNING',
  'NOT_LOADED',
  'NOT_CONNECTED',
  'OUTCOME_UNKNOWN',
  'OVERLOADED',
  'STORE_WENT_BACK',
])

/**
 * The workload `backends` with one or two servers far from the store, and a near one that writes all the time, as does the second
 * far one. Their commands then go through another server, amid all faults. In the healed mesh the last server must get its writes in the default time (B6).
 */
export const distant: Workload = {
  ...backends,
  name: 'distant',
  begin(run) {
    backends.begin(run)
    const untilUs = run.nowUs + run.options.safetyMs * 1_000
    keepBusy(run, () => run.nowUs < untilUs)
  },
  finish(run) {
    backends.finish!(run)
    const far = run.cluster.servers.at(-1)!
    // Amid the faults the log may be cut every second, which is about as long as a far server needs to fetch a snapshot.
    run.override(LogUpkeep.prototype, 'appended', (original) => {
      return function (after, count) {
        this.sizes = LOG_SIZES
        original.call(this, after, count)
      }
    })
    let isOver = false
    keepBusy(run, () => !isOver)
    run.cluster.within(far, (node) =>
      run.ask(far, 'the writes of the far server', writeFromAfar(node), (error) => {
        isOver = true
        run.checked('B6')
        if (error !== undefined) run.fail('B6', `the far server ${far.name}: ${textOf(error)}`, far.number)
      }),
    )
  },
}

function keepBusy(run: Run, goesOn: () => boolean): void {
  const { servers } = run.cluster
  const busy: Server<MeshNode>[] = [servers[0]!, ...servers.slice(run.options.store!.far!.from, -1)]
  if (run.over || !goesOn()) return
  for (const server of busy)
    attempt(
      run,
      server,
      'a write of a busy server',
      // A distant server's writes overlap, and would conflict on one key.
      ({ provider }) =>
        provider.incrementCounter(`${server.name}-${Math.floor(run.nowUs / BUSY_EVERY_MS / 1_000) % 20}`, 1, {
          level: 'STRONG',
        }),
      EXCUSED,
    )
  run.cluster.after(BUSY_EVERY_MS, () => keepBusy(run, goesOn))
}

async function writeFromAfar(node: MeshNode): Promise<void> {
  // The first write may only find out that the store has another history, after which all servers pause.
  await node.provider.incrementCounter('far', 1, PATIENT).catch(() => pauseOf(node, 5_000))
  for (let write = 0; write < FAR_WRITES; write++)
    await node.provider.incrementCounter('far', 1, { level: 'STRONG' })
  await node.provider.executeAtomic('far', () => undefined)
}
