import { pause } from '../../base/util/deadline.js'
import { findSettingSkews } from '../config/mesh-settings.js'
import { diskFactsOf } from '../health/disk-checks.js'
import type { HealthFacts, PeerFacts } from '../health/health-facts.js'
import { type WorldFile, worldFiles } from '../lifecycle/lost-worlds.js'
import { olderServersOf } from '../lifecycle/older-servers.js'
import type { NodeCore } from '../node-core.js'
import { type Census, takeCensus } from './census.js'
import { type MemberStatus, membersOf } from './member-status.js'
import { describeRaft, statusOf } from './status.js'
import { SupplyWatch } from './supply-watch.js'
import { WriteHistory } from './write-history.js'

const TICK_MS = 100
const TICKS_A_SAMPLE = 10
/** The event loop's delay is reported as the worst of this many seconds. */
const DELAY_SECONDS = 30
const SURVEY_EVERY_MS = 5_000
/** A survey of a large state is followed by a pause this many times as long, which caps its share of a core. */
const SURVEY_REST = 30
const CENSUS_WAIT_MS = 500
const FILES_WAIT_MS = 500
const CLOCK_TIMEOUT_MS = 900

/** Measures in the background what is too slow to measure for each request. It exists only while a node is served or asked. */
export class Monitor {
  readonly writes: WriteHistory
  readonly supply: SupplyWatch
  private readonly stopped = new AbortController()
  private readonly delaysMs: number[] = [0]
  /** One for each linked server. Each survey replaces them. */
  private clockOffsets: ReadonlyMap<string, number> = new Map()
  private census: Census | undefined
  private censusMs = 0
  private inspecting: Promise<void> | undefined
  private worldFiles: readonly WorldFile[] = []
  private counting: Promise<void> | undefined
  private surveying: Promise<void> | undefined

  constructor(private readonly core: NodeCore) {
    this.writes = new WriteHistory(core)
    this.writes.sample()
    this.supply = new SupplyWatch(core, this.stopped.signal)
    void this.tick()
    void this.surveyRegularly()
  }

  stop(): void {
    this.stopped.abort()
    if (this.core.monitor === this) this.core.monitor = undefined
  }

  /**
   * Measures clocks, disk and storages now. A count of storages that takes long goes on in the background, and the previous
   * one serves meanwhile. Concurrent callers share one survey.
   */
  survey(): Promise<void> {
    this.surveying ??= this.measure()
      .catch((error: unknown) => this.core.config.logger.warn({ error }, 'the health survey failed'))
      .finally(() => {
        this.surveying = undefined
      })
    return this.surveying
  }

  get isCounting(): boolean {
    return this.counting !== undefined
  }

  /** The cost of this call does not depend on the number of storages. */
  facts(): HealthFacts {
    const { core } = this
    const nowMs = core.environment.clock.wallMs()
    const open = core.settlements.open().filter(({ state }) => state !== 'parked')
    const oldestMs = open.reduce((oldest, { madeAtMs }) => Math.min(oldest, madeAtMs), nowMs)
    return {
      status: statusOf(core),
      writesRefused: core.membershipError?.message,
      isRetired: core.returned.error !== undefined,
      foundingRemedy: core.groups.foundingRemedy,
      hasLostGroup: core.groups.hasLostGroup,
      serversWithoutGroup: core.groups.serversWithoutGroup,
      awaitsMajority: core.standingReport.mayStand && !core.stopping,
      notDisposed: whyNotDisposed(core),
      orphanedWorlds: core.readiness.reached ? core.disposable?.orphanedWorlds() : undefined,
      worldFiles: this.worldFiles,
      unfinishedJournals: core.returned.unfinishedJournals(),
      unwatchable: core.links.processes.unwatchable(),
      refusals: core.links.refusals.current(),
      hasLoaded: core.hasLoaded,
      replacements: core.replacements.obstacles(),
      olderServers: olderServersOf(core),
      blockedByNat: core.swarm.blockedByNat(core.links.links.values()),
      settingSkews: findSettingSkews(core.directory.members()),
      locked: this.census?.locked ?? new Map(),
      servers: this.servers(),
      raft: describeRaft(core.strong.status()),
      disk: core.disk.health.space,
      diskHealth: diskFactsOf(core.disk),
      loopDelayMs: Math.round(Math.max(...this.delaysMs)),
      load: {
        backlogShare: core.links.turns.backlogShare,
        isHub: [...core.gossip.replicator.peers.values()].some(
          ({ stance }) => stance.tier === 'edge' && stance.ask !== 'nothing',
        ),
        usesRounds: core.config.rounds,
      },
      withdrawals: {
        open: open.length,
        oldestMs: Math.round(nowMs - oldestMs),
        conflicts: core.settlements.conflicts().length,
        compensations: core.settlements.compensations().length,
      },
      warnings: [...core.config.warnings, ...core.backends.flatMap(({ warnings }) => warnings)],
      packFaults: core.durableState.dormancy?.faults() ?? [],
      saves: core.saves.status.backlog(),
      chunksBesideRestored: core.saves.stores.chunksBesideRestored?.place,
      unreachedDatabase: core.saves.status.unreachedDatabase,
      lockedInsertions: core.saves.insertionRelease.locked,
      strandedSaves: core.saves.remote.stranded.neglected,
      failingLoads: core.saves.logins.failingLoads.problems,
      refusedStores: core.saves.admission.refusals,
      duplicates: core.duplicates.list().filter(({ state }) => state === 'unresolved').length,
      storages: this.census?.storages,
      items: this.census?.items,
      inTransit: this.census?.inTransit,
    }
  }

  private servers(): PeerFacts[] {
    const { gossip, links, view } = this.core
    const lags = this.writes.lags()
    const counted = new Set(view.holders())
    const members = membersOf(this.core).filter(({ serverId }) => counted.has(serverId))
    const ownLinks = members.flatMap(({ linked, serverId }) => (linked ? [serverId] : []))
    return members.map((member) => {
      const { linked, self, serverId } = member
      const reported = linked ? gossip.replicator.peers.get(serverId)?.linked : undefined
      return {
        ...member,
        lag: lags.get(serverId),
        clockOffsetMs: linked ? this.clockOffsets.get(serverId) : undefined,
        outOfReach: this.canReach(member) ? 0n : (this.census?.outOfReach.get(serverId) ?? 0n),
        hasSilentLink: !linked && links.links.has(serverId),
        ...(view.isDisposable(serverId) && { isDisposable: true }),
        ...(view.isKnownToBeOff(serverId) && { hasStandingReport: true }),
        ...(!self && this.core.directory.get(serverId)?.mayHaveReport && { mayHaveReport: true }),
        linkedWith: self ? ownLinks : reported && [...reported],
      }
    })
  }

  /** A route outlasts its server until the failure detector notices, so only a live server counts. */
  private canReach({ linked, self, serverId, status }: MemberStatus): boolean {
    return linked || (!self && status === 'alive' && this.core.gossip.linkTo(serverId) !== undefined)
  }

  private async tick(): Promise<void> {
    const { clock, scheduler } = this.core.environment
    const { signal } = this.stopped
    for (let ticks = 1; !signal.aborted; ticks++) {
      const dueMs = clock.monotonicMs() + TICK_MS
      await pause(scheduler, TICK_MS, signal)
      this.delaysMs[0] = Math.max(this.delaysMs[0]!, clock.monotonicMs() - dueMs)
      if (ticks % TICKS_A_SAMPLE !== 0) continue
      this.delaysMs.unshift(0)
      this.delaysMs.splice(DELAY_SECONDS)
      this.writes.sample()
    }
  }

  private async surveyRegularly(): Promise<void> {
    const { scheduler } = this.core.environment
    const { signal } = this.stopped
    while (!signal.aborted) {
      await this.survey()
      await this.counting
      await pause(scheduler, Math.max(SURVEY_EVERY_MS, SURVEY_REST * this.censusMs), signal)
    }
  }

  private async measure(): Promise<void> {
    const others = membersOf(this.core).filter(({ self }) => !self)
    const linked = others.flatMap(({ linked, serverId }) => (linked ? [serverId] : []))
    const unreachable = others.flatMap((member) => (this.canReach(member) ? [] : [member.serverId]))
    this.clockOffsets = new Map((await Promise.all(linked.map((server) => this.readClock(server)))).flat())
    // `doctor` must not wait for the disk that it is to report.
    this.inspecting ??= this.inspectFiles().finally(() => {
      this.inspecting = undefined
    })
    await this.briefly(this.inspecting, FILES_WAIT_MS)
    this.counting ??= this.count(new Set(unreachable))
    await this.briefly(this.counting, CENSUS_WAIT_MS)
  }

  private async briefly(work: Promise<void>, limitMs: number): Promise<void> {
    const over = new AbortController()
    await Promise.race([work, pause(this.core.environment.scheduler, limitMs, over.signal)]).finally(() =>
      over.abort(),
    )
  }

  private async inspectFiles(): Promise<void> {
    const { config, disk, durableState, environment } = this.core
    if (config.dataDir === undefined || disk.health.waitedMs > 0) return
    await disk.measureSpace()
    await durableState.dormancy?.findDeleted()
    this.worldFiles = await worldFiles(environment.disk, config.dataDir)
  }

  private async count(unreachable: ReadonlySet<string>): Promise<void> {
    const { config, environment } = this.core
    const startMs = environment.clock.monotonicMs()
    try {
      this.census = await takeCensus(this.core, unreachable, this.stopped.signal)
    } catch (error) {
      config.logger.warn({ error }, 'counting the storages failed')
    }
    this.censusMs = environment.clock.monotonicMs() - startMs
    this.counting = undefined
  }

  /** Cristian's method: the peer read its clock at the middle of the round trip, give or take half of it. */
  private async readClock(server: string): Promise<[string, number][]> {
    const { auditor, environment } = this.core
    const sentMs = environment.clock.wallMs()
    const limit = { timeoutMs: CLOCK_TIMEOUT_MS, signal: this.stopped.signal }
    const reply = await auditor.reportRequests.ask(server, { type: 'clock' }, limit)
    return reply ? [[server, Math.round(reply.wallMs - (sentMs + environment.clock.wallMs()) / 2)]] : []
  }
}

function whyNotDisposed({ config, strong }: NodeCore): string | undefined {
  if (!config.disposable) return undefined
  const isInBackend = strong.status() === undefined && config.backend !== undefined
  return isInBackend ? 'it is in no Raft group, as when the strong keys are in a backend' : undefined
}
