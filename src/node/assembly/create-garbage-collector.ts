import type { DuplicateWatch } from '../../items/retries/duplicate-watch.js'
import { CellGcDriver } from '../../mesh/gc/cell-gc-driver.js'
import { ExpiryDriver } from '../../mesh/gc/expiry-driver.js'
import { FoldDriver } from '../../mesh/gc/fold-driver.js'
import type { OperationPlace } from '../../state/operations/applications.js'
import type { NodeStatus } from '../status/status.js'
import type { NodeParts } from './node-parts.js'

/** The background tasks that keep a node's state from growing with its history. */
export interface GarbageCollector {
  start(): void
  stop(): void
  /** Lists the servers whose acknowledgements garbage collection is waiting for. */
  status(): Pick<NodeStatus, 'formersWaitFor' | 'freeingWaitsFor'>
}

/** Creates the drivers that fold former replicas, remove empty cells and expire old ones. */
export function createGarbageCollector(parts: NodeParts, duplicates: DuplicateWatch): GarbageCollector {
  const { canWrite, config, durableState, environment, gossip, view } = parts
  const { committer, partitions, runningTime } = durableState
  const common = {
    probe: environment.probe,
    partitions: partitions.byName,
    scheduler: environment.scheduler,
    meshTime: gossip.time,
    canWrite: () => canWrite() && !committer.numberingHeld,
    flush: durableState.groupOf.bind(durableState),
    // An observer can write no report, and would keep the cells for ever.
    mayForget: (place: OperationPlace) => config.observer || duplicates.mayForget(place),
  }
  const mesh = {
    serverId: config.serverId,
    acknowledgements: () => gossip.replicator.acknowledgements,
    knownServers: (partition: string) => view.holders(partition),
  }
  const folds = new FoldDriver({
    ...common,
    ...mesh,
    graceMs: config.formerGraceMs,
    formerWrites: view.formerWrites,
    standingReportOf: (server) => view.standingReportOf(server),
    clock: environment.clock,
    oldestStartMs: () => view.oldestStartMs(),
    reads: gossip.reads,
    succession: parts.succession,
  })
  const freeing = new CellGcDriver({
    passMs: parts.durableState.tuning.cellFreeingMs,
    ...common,
    ...mesh,
    unnumbered: (partition) => committer.unnumberedGenerations(partition),
  })
  const expiry = new ExpiryDriver({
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
      for (const part of [folds, expiry, freeing]) part.start()
    },
    stop: () => {
      for (const part of [folds, expiry, freeing]) part.stop()
    },
  }
}
