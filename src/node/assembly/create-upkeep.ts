import { CellFreeing } from '../../mesh/gc/cell-freeing.js'
import { Forgetting } from '../../mesh/gc/forgetting.js'
import { FormerFolds } from '../../mesh/gc/former-folds.js'
import type { NodeStatus } from '../status/status.js'
import type { NodeParts } from './node-parts.js'

/** What a node does so that its state does not grow with the past. */
export interface Upkeep {
  start(): void
  stop(): void
  /** Which servers are missing before it can go on. */
  status(): Pick<NodeStatus, 'formersWaitFor' | 'freeingWaitsFor'>
}

/** Folds the former replicas of a node's server, and forgets what has been kept for long enough. */
export function createUpkeep(parts: NodeParts): Upkeep {
  const { canWrite, config, durables, environment, gossip, view } = parts
  const { committer, partitions, runningTime } = durables
  const common = {
    probe: environment.probe,
    partitions: partitions.byName,
    scheduler: environment.scheduler,
    meshTime: gossip.time,
    canWrite: () => canWrite() && !committer.numberingHeld,
    flush: durables.groupOf.bind(durables),
  }
  const mesh = {
    serverId: config.serverId,
    acknowledgements: () => gossip.replicator.acknowledgements,
    knownServers: (partition: string) => view.holders(partition),
  }
  const folds = new FormerFolds({
    ...common,
    ...mesh,
    graceMs: config.formerGraceMs,
    formerWrites: view.formerWrites,
    clock: environment.clock,
    oldestStartMs: () => view.oldestStartMs(),
    succession: parts.succession,
  })
  const freeing = new CellFreeing({
    ...common,
    ...mesh,
    unnumbered: (partition) => committer.unnumberedGenerations(partition),
  })
  const forgetting = new Forgetting({
    ...common,
    runningTime,
    forgetUnnumbered: (partition, nowMs) => committer.held.forgetExpired(partition, nowMs),
    shortestRetentionMs: Math.min(config.retentionMs, config.operationRetentionMs),
    stateRetentionMs: config.retentionMs,
    paceOf: (replica, { name }) => view.paceOf(replica, name),
  })
  return {
    status: () => ({ formersWaitFor: folds.waitingFor(), freeingWaitsFor: freeing.waitingFor() }),
    start: () => {
      for (const part of [folds, forgetting, freeing]) part.start()
    },
    stop: () => {
      for (const part of [folds, forgetting, freeing]) part.stop()
    },
  }
}
