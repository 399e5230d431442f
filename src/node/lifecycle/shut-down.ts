import type { MeshAuditor } from '../../audit/mesh-auditor.js'
import type { BackendDriver } from '../../backends/driver/backend-driver.js'
import { NotRunningError } from '../../base/model/errors.js'
import { NUMBERING_MS } from '../../base/model/timings.js'
import type { Coalesced } from '../../base/util/coalesced.js'
import { pause } from '../../base/util/deadline.js'
import type { GroupGuard } from '../../consensus/group/group-guard.js'
import type { StoreFreshness } from '../../consensus/group/store-freshness.js'
import type { StoreMigrator } from '../../consensus/home/store-migrator.js'
import type { CheckpointScope } from '../../durable/checkpoints/scope.js'
import type { DiskWatch } from '../../durable/health/disk-watch.js'
import type { LineSender } from '../../history/line-sender.js'
import type { Keepers } from '../../items/keepers/keepers.js'
import type { Consistency } from '../../items/levels/consistency.js'
import type { DuplicateWatch } from '../../items/retries/duplicate-watch.js'
import type { LedgerRecorder } from '../../items/storage/ledger-recorder.js'
import type { TransferRunner } from '../../items/transfers/transfer-runner.js'
import type { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { DepartedNames } from '../../mesh/membership/departed-names.js'
import type { DisposableServers } from '../../mesh/membership/disposable-servers.js'
import type { Presence } from '../../mesh/membership/presence.js'
import type { Replacements } from '../../mesh/membership/replacements.js'
import type { Retirements } from '../../mesh/membership/retirements.js'
import type { StartupCheck } from '../../mesh/membership/startup-check.js'
import type { WriterIdentity } from '../../mesh/membership/writer-identity.js'
import type { Overlay } from '../../mesh/overlay/overlay.js'
import { CellKind } from '../../state/model/cell.js'
import type { EventParts } from '../assembly/create-events.js'
import type { GarbageCollector } from '../assembly/create-garbage-collector.js'
import type { NodeTrust } from '../assembly/node-trust.js'
import type { LossReports } from '../health/loss-reports.js'
import { awaitHolder, handOverWorlds, type LeavingParts, leaveMesh } from './leaving.js'
import type { Readiness } from './readiness.js'
import type { ReturnedServer } from './returned-server.js'
import type { StandingReport } from './standing-report.js'

const LOOK_EVERY_MS = 10

/** The parts of a node that `shutDown` stops, in addition to those needed for leaving. */
export interface ShutDownParts extends LeavingParts {
  readonly auditor: MeshAuditor
  readonly backends: readonly BackendDriver[]
  readonly consistency: Consistency
  readonly departedNames: DepartedNames
  readonly disk: Pick<DiskWatch, 'isAside'>
  readonly disposableServers: DisposableServers
  readonly replacements: Replacements
  readonly losses: LossReports
  readonly duplicates: DuplicateWatch
  readonly events: EventParts
  readonly freshness: StoreFreshness
  readonly garbageCollector: GarbageCollector
  readonly groups: GroupGuard
  readonly home: StoreMigrator
  readonly keepers: Keepers
  readonly keepsRightsAtStop: boolean
  readonly lineSender: LineSender | undefined
  readonly membershipError: Error | undefined
  readonly presence: Presence
  readonly reachable: Coalesced
  readonly readiness: Readiness
  readonly recorder: LedgerRecorder | undefined
  readonly retirements: Retirements
  readonly returned: ReturnedServer
  readonly settlements: WithdrawalDrivers
  readonly standingReport: StandingReport
  readonly startupCheck: StartupCheck
  readonly overlay: Overlay
  readonly transfers: TransferRunner
  readonly trust: NodeTrust
  readonly writerIdentity: WriterIdentity
  droppedWrites: number
  announceStopped(): void
}

export interface ShutDownOptions {
  readonly depart?: boolean
  readonly keepRights?: boolean
  /** Why a departure has become a plain stop. */
  readonly staysBecause?: string | undefined
  /** Whether a session has not written its last save, so that only this directory can undo its moves. */
  readonly hasLostSaves?: boolean
}

/** What `MeshNode.stop()` resolves with. */
export interface StopReport {
  /** The players and chunks whose last save is not stored. They lose what has happened since their previous one. */
  readonly unsaved: readonly CheckpointScope[]
  /**
   * On a disposable server, set if it could not undo all unsaved moves: the players and chunks whose saves the next load corrects.
   * Those moves are in a write that may still land, or their items have gone elsewhere.
   */
  readonly notUndone?: readonly CheckpointScope[]
  /** Whether the server has kept rights because no keeper could take them, which keeps their items out of reach until it returns. */
  readonly keptRights: boolean
  /** With `depart`, why the server has stopped without leaving, and the remedy. Undefined if it has left. */
  readonly notLeft: string | undefined
  /** With `depart`, set if ledger lines leave the mesh with this server: why no keeper holds them. */
  readonly lostLines?: string
}

/** Stops the parts of a node in order, each before the parts that it depends on. Returns why it has not left the mesh, unless it has. */
export async function shutDown(core: ShutDownParts, options: ShutDownOptions): Promise<string | undefined> {
  const { keepRights = core.keepsRightsAtStop, staysBecause } = options
  const { consistency, durableState, gossip, groups, links, presence, reachable, retirements } = core
  const { settlements, startupCheck, overlay, transfers, garbageCollector } = core
  // The hand-over to keepers comes first, because players notice it. Packing gets the time that remains.
  const beganMs = core.environment.clock.monotonicMs()
  if (core.keepers.isStopAnnounced && !keepRights) await core.keepers.awaitOtherStops()
  const mayGive = !keepRights && !core.membershipError && !core.standingReport.mayStand
  const mayHandOver = mayGive && core.view.hasOtherKeepers()
  if (awaitsNumbering(core, mayHandOver)) await untilNumbering(core, mayHandOver)
  if (core.duplicates.isSettling) await core.duplicates.settle()
  const isForGood =
    (options.depart === true && staysBecause === undefined) || core.config.dataDir === undefined
  if (isForGood && !durableState.committer.numberingHeld && !core.disk.isAside && !core.membershipError)
    durableState.checkpoints.tallies?.clearUnused(durableState.partitions.byName.values())
  let unfinished = staysBecause
  if (options.depart && unfinished === undefined && durableState.partitions.worlds().length > 0)
    unfinished = await handOverWorlds(core)
  const depart = options.depart === true && unfinished === undefined
  for (const part of [
    startupCheck,
    garbageCollector,
    groups,
    presence,
    overlay,
    reachable,
    transfers,
    retirements,
  ])
    part.stop()
  for (const part of [
    core.trust.upkeep,
    core.freshness,
    core.departedNames,
    core.disposableServers,
    core.replacements,
    core.duplicates,
    core.writerIdentity,
    core.keepers,
  ])
    part.stop()
  consistency.stopReads()
  gossip.replicator.rounds?.end()
  core.home.stop()
  await Promise.all([core.registry.stop(), gossip.copier.stop()])
  const isLeaving = depart || core.config.dataDir === undefined
  const handOver = async () => {
    // Announce the departure, or servers that leave together would keep handing their rights to each other.
    const others = links.links.size > 0 ? consistency.waiters : undefined
    await Promise.all([isLeaving && presence.depart(others), settlements.stop(isLeaving)])
    const mayGrant = !core.membershipError && !core.config.observer
    if (!isLeaving && !keepRights && mayGrant) await core.keepers.handOverAtStop()
    await core.lineSender?.finish(isLeaving)
    const unheld = core.lineSender?.whyLost
    if (unheld && isLeaving)
      core.config.logger[depart || core.view.hasOtherKeepers() ? 'warn' : 'info'](
        {},
        `the mesh loses ledger lines with this server, because ${unheld}`,
      )
  }
  const leavesGroup = depart && durableState.raftDisk.belongsTo !== ''
  const leavesReport = !isLeaving && core.standingReport.isDue
  core.standingReport.warnIfOutdated()
  // Both of these need the Raft group after the hand-over.
  if (leavesGroup || leavesReport) await handOver()
  if (leavesGroup) unfinished = await leaveMesh(core)
  if (leavesReport) await core.standingReport.leave()
  await core.strong.stop()
  // No Raft message can be delayed any more, whereas a write that does not leave now may never arrive.
  links.stopPacing()
  if (!leavesGroup && !leavesReport) await handOver()
  if (depart && !leavesGroup) unfinished = await awaitHolder(core)
  if (unfinished) core.config.logger.warn({}, `this server stops without having left the mesh: ${unfinished}`)
  // The others would say that it has shut down cleanly, and an operator might then retire it or delete its directory.
  if (isLeaving || (staysBecause === undefined && !options.hasLostSaves)) gossip.announceLeave()
  // Let writes become durable and replicate before the links close. `close` reports a disk that refuses them.
  await durableState.committer.whenIdle()
  for (const part of [core.auditor, gossip]) part.stop()
  await links.stop()
  if (core.config.dataDir === undefined) reportDropped(core)
  await core.trust.parts.ring.saved
  await core.returned.recorded
  await core.losses.flush()
  await core.events.stop()
  core.recorder?.writeSums()
  await core.recorder?.containerLines?.close()
  const failure = await durableState.close(beganMs, depart && !unfinished).catch((error: unknown) => error)
  consistency.stop()
  core.readiness.fail(new NotRunningError('the node stopped before it was ready'), true)
  core.announceStopped()
  if (failure) throw failure
  return options.depart ? unfinished : 'it was already stopping. Start it again, and repeat `silo-mesh leave`'
}

/** A write without a number cannot be sent. A memory-only server has no next start that could number it, and a hand-over cannot wait for one. */
function awaitsNumbering({ config, durableState, links }: ShutDownParts, mayHandOver: boolean): boolean {
  const isNeeded = config.dataDir === undefined || mayHandOver
  return isNeeded && durableState.committer.numberingHeld && links.links.size > 0
}

/** Numbering begins at the latest when the grace time for absent peers is over. */
async function untilNumbering(core: ShutDownParts, mayHandOver: boolean): Promise<void> {
  const { clock, scheduler } = core.environment
  const waitMs = NUMBERING_MS + (mayHandOver || unnumberedWrites(core) > 0 ? core.config.rejoinGraceMs : 0)
  const endMs = clock.monotonicMs() + waitMs
  while (awaitsNumbering(core, mayHandOver) && clock.monotonicMs() < endMs)
    await pause(scheduler, LOOK_EVERY_MS)
}

function reportDropped(core: ShutDownParts): void {
  const entries = unnumberedWrites(core) + (core.backends.length > 0 ? unheldWrites(core) : 0)
  core.droppedWrites = entries
  if (entries > 0)
    core.config.logger.warn({ entries }, 'this memory-only server stops with writes that it could not send')
}

/** Counts the numbered writes that neither a backend nor another server is known to hold, except for the member cell. */
function unheldWrites({ backends, config, durableState, gossip }: ShutDownParts): number {
  const { acknowledgements } = gossip.replicator
  const others = [...acknowledgements.servers()].filter((server) => server !== config.serverId)
  let count = 0
  for (const partition of durableState.partitions.byName.values()) {
    const { name, ownReplica, table } = partition
    const heldUpTo = Math.max(
      ...backends.map((backend) => backend.holdsOwnUpTo(partition)),
      ...others.map((server) => acknowledgements.get(server, name, ownReplica.replica)),
    )
    ownReplica.log.forEachAfter(heldUpTo, (_, cell) => {
      if (table.namespaceOf(table.entryOf(cell)).kind !== CellKind.member) count += 1
      return true
    })
  }
  return count
}

/** Counts the unnumbered writes, except for the member cell that every server writes at start-up. */
function unnumberedWrites({ durableState: { committer, partitions } }: ShutDownParts): number {
  return [...partitions.byName.values()].flatMap((partition) =>
    [...partition.generationsUnderWay(), ...committer.unnumberedGenerations(partition)]
      .flat()
      .filter(({ entry }) => partition.table.namespaceOf(entry).kind !== CellKind.member),
  ).length
}
