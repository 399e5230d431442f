import { ProcessFailure } from '../../platform/forked-program.js'
import type { Inventory } from '../core/history/plays.js'
import type { FinalRead, HistoryLine, RunFacts } from '../core/history/records.js'
import { areEqual } from '../processes/server-state.js'
import type { AddedKind, Scenario } from '../script.js'
import { readWitnessFile } from '../servers/witness.js'
import { awaitHubs } from './catch-up.js'
import type { ChaosServer } from './chaos-server.js'
import { PATIENCE_MS, type Stage } from './stage.js'

/** The last events may still be on their way when the states are already equal. */
const EVENTS_TIMEOUT_MS = 20_000

export interface Rest extends Pick<RunFacts, 'backlogMs'> {
  /** When the last operation ended. */
  readonly rested: number
  readonly inventories: readonly Inventory[]
}

export interface Ending extends Rest {
  /** Absent if the servers did not converge in time. */
  readonly converged?: number
  readonly reads: readonly FinalRead[]
}

/** Stops the workload on all servers, and reads the inventories. That comes last, since a login may still undo moves. */
export async function rest(stage: Stage): Promise<Rest> {
  await Promise.all([stage.players?.rest(), stage.all((server) => server.call('rest', undefined))])
  const backlogMs = await awaitHubs(stage)
  const inventories = (await stage.players?.count()) ?? []
  return { rested: stage.now(), ...(backlogMs !== undefined && { backlogMs }), inventories }
}

/** Waits until the resting servers have converged, and reads the final state of each. */
export async function converge(stage: Stage, atRest: Rest): Promise<Ending> {
  await stage.all((server) => server.call('conclude', undefined))
  let reads: FinalRead[] = []
  const hasConverged = await stage.becomes(PATIENCE_MS, async () => {
    if (!areEqual(await stage.all((server) => server.call('state', undefined)))) return false
    reads = await stage.all((server) => read(stage, server))
    // Raft followers learn of the last commit only with the next heartbeat, so the reads may still differ.
    return new Set(reads.map(({ at: _, server: __, ...shown }) => JSON.stringify(shown))).size === 1
  })
  const converged = stage.now()
  if (!hasConverged) reads = await stage.all((server) => read(stage, server))
  await stage.becomes(EVENTS_TIMEOUT_MS, async () => {
    const counts = await stage.all((server) => server.call('events', undefined))
    return new Set(counts).size === 1
  })
  return { ...atRest, ...(hasConverged && { converged }), reads }
}

/** Sorts the quantities, because servers hold the same items in different orders. */
async function read(stage: Stage, server: ChaosServer): Promise<FinalRead> {
  const { quantities, ...shown } = await server.call('read', undefined)
  const rows = [...quantities].sort((left, right) => (left.join() < right.join() ? -1 : 1))
  return { type: 'read', server: server.id, at: stage.now(), quantities: rows, ...shown }
}

/** Assembles the history of a run: its facts, its faults, the witness logs merged by time, and the final reads. */
export async function collectHistory(
  stage: Stage,
  { name, title }: Pick<Scenario, 'name' | 'title'>,
  { inventories, reads, ...times }: Ending,
): Promise<HistoryLine[]> {
  const { backend, seed, seconds } = stage.options
  const departed = stage.departed.map(({ id }) => id)
  const addedAs = (wanted: AddedKind) =>
    [...stage.added].flatMap(([server, kind]) => (kind === wanted ? [server] : []))
  const [disposable, standing] = [addedAs('disposable'), addedAs('member')]
  const facts: RunFacts = {
    type: 'run',
    scenario: name,
    title,
    seed,
    servers: [...departed, ...stage.servers.keys()],
    ...(departed.length > 0 && { departed }),
    ...(disposable.length > 0 && { disposable }),
    ...(standing.length > 0 && { standing }),
    seconds,
    ...(backend && { backend }),
    ...(stage.players && { keepers: stage.keepers, players: stage.players.facts }),
    ...times,
  }
  const logs = await Promise.all(
    [...stage.departed, ...stage.servers.values(), ...stage.clones].map(async ({ witnessLog }) => {
      const lines = await readWitnessFile(stage.environment.disk, witnessLog)
      if (!lines) throw new ProcessFailure(`${witnessLog} has been removed, so the run cannot be judged`)
      return lines
    }),
  )
  const timeOf = (line: HistoryLine) => ('at' in line ? line.at : 'start' in line ? line.start : 0)
  return [
    facts,
    ...stage.faults,
    ...stage.crashes,
    ...logs.flat().sort((left, right) => timeOf(left) - timeOf(right)),
    ...stage.recoveries,
    ...stage.backups,
    ...inventories,
    ...reads,
  ]
}
