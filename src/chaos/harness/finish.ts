import { readTextFile } from '../../base/util/text-file.js'
import type { FinalRead, HistoryLine } from '../core/history/records.js'
import { readWitnessLog } from '../core/history/witness-log.js'
import { ProcessFailure } from '../processes/forked-program.js'
import { areEqual } from '../processes/server-state.js'
import type { ChaosServer } from './chaos-server.js'
import { PATIENCE_MS, type Stage } from './stage.js'

const MAX_LOG_BYTES = 512 * 1024 * 1024
/** The last events are on their way when everything else is equal. */
const EVENTS_TIMEOUT_MS = 20_000

export interface Ending {
  readonly rested: number
  readonly converged?: number
  readonly reads: readonly FinalRead[]
}

/** When everything is mended: the clients end what they began, the servers become equal, and each says what it has. */
export async function finish(stage: Stage): Promise<Ending> {
  const servers = [...stage.servers.values()]
  const all = <T>(work: (server: (typeof servers)[number]) => Promise<T>) =>
    stage.orEnd(Promise.all(servers.map(work)))
  await all((server) => server.call('rest', undefined))
  const rested = stage.now()
  let reads: FinalRead[] = []
  const hasConverged = await stage.becomes(PATIENCE_MS, async () => {
    if (!areEqual(await all((server) => server.call('state', undefined)))) return false
    reads = await all((server) => read(stage, server))
    // Followers learn within a heartbeat of the leader what is committed.
    return new Set(reads.map(({ at: _, server: __, ...shown }) => JSON.stringify(shown))).size === 1
  })
  const converged = stage.now()
  if (!hasConverged) reads = await all((server) => read(stage, server))
  await stage.becomes(EVENTS_TIMEOUT_MS, async () => {
    const counts = await all((server) => server.call('events', undefined))
    return new Set(counts).size === 1
  })
  return { rested, ...(hasConverged && { converged }), reads }
}

/** In a fixed order: servers hold the same in different ones. */
async function read(stage: Stage, server: ChaosServer): Promise<FinalRead> {
  const { quantities, ...shown } = await server.call('read', undefined)
  const rows = [...quantities].sort((left, right) => (left.join() < right.join() ? -1 : 1))
  return { type: 'read', server: server.id, at: stage.now(), quantities: rows, ...shown }
}

/** What the clients of all servers have written down, by time. */
export async function collectLogs(stage: Stage): Promise<HistoryLine[]> {
  const logs = await Promise.all(
    [...stage.servers.values(), ...stage.clones].map(async ({ witnessLog }) => {
      const text = await readTextFile(stage.environment.disk, witnessLog, MAX_LOG_BYTES)
      // Without its witness nothing can be judged.
      if (text === undefined) throw new ProcessFailure(`${witnessLog} is gone: somebody else has removed it`)
      return readWitnessLog(text)
    }),
  )
  const timeOf = (line: HistoryLine) => ('at' in line ? line.at : 'start' in line ? line.start : 0)
  return logs.flat().sort((left, right) => timeOf(left) - timeOf(right))
}
