import { NotRunningError, SiloMeshError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { StrongStatus } from '../../consensus/group/strong-status.js'
import type { GoneServers } from '../../state/model/gone-servers.js'
import { Silences } from './core/silences.js'
import type { MemberDirectory } from './members.js'
import { MAX_RETIRED_AT_ONCE, planFences, type RetireParts } from './retire.js'
import { changeRecords } from './retirement-parts.js'

export interface DisposableServersOptions extends RetireParts {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly directory: MemberDirectory
  readonly gone: GoneServers
  /** Undefined while the strong keys are in a backend, or this server has yet to start its part in the group. */
  readonly group: () => StrongStatus | undefined
}

const LOOK_EVERY_MS = 1_000

/**
 * Retires disposable servers that have fallen silent. A silent server may still run, which is harmless only because a disposable
 * one saves nothing that the mesh lacks (`node/lifecycle/disposable.ts`). Only the leader of the Raft group does this.
 */
export class DisposableServers {
  private readonly silences = new Silences(2 * LOOK_EVERY_MS)
  private readonly timers: TimerScope
  private isRetiring = false

  constructor(private readonly options: DisposableServersOptions) {
    this.timers = new TimerScope(options.environment.scheduler)
  }

  start(): void {
    this.timers.poll(LOOK_EVERY_MS, () => {
      this.start()
      this.look()
    })
  }

  stop(): void {
    this.timers.stop()
  }

  private look(): void {
    const { environment, group } = this.options
    const status = group()
    const raft = status?.raft.role === 'leader' ? status.raft : undefined
    const voters = raft?.configuration.voters ?? []
    const heard = raft?.members.filter(
      ({ active, node }) => voters.includes(node) && (active || node === raft.id),
    )
    const due = this.silences.look({
      nowMs: environment.clock.monotonicMs(),
      reign: raft && `${status?.group.groupId} ${raft.term}`,
      hearsMajority: 2 * (heard?.length ?? 0) > voters.length,
      silent: raft ? this.silent() : new Map(),
    })
    if (due.length > 0 && !this.isRetiring) void this.retire(due.slice(0, MAX_RETIRED_AT_ONCE))
  }

  private silent(): Map<ReplicaId, number> {
    const { directory, gone, serverId, view } = this.options
    const silent = new Map<ReplicaId, number>()
    for (const [server, { replica, retireAfterMs }] of directory.all()) {
      if (retireAfterMs === undefined || server === serverId || gone.has(replica)) continue
      if (!view.isHeard(server)) silent.set(replica, retireAfterMs)
    }
    return silent
  }

  private async retire(replicas: readonly ReplicaId[]): Promise<void> {
    const { logger, serverId } = this.options
    let fenced: ReplicaId[] = []
    this.isRetiring = true
    try {
      const written = await changeRecords(this.options, 'retirement', {}, () => {
        // A server may be heard again between two attempts.
        const silent = this.silent()
        fenced = replicas.filter((replica) => silent.has(replica))
        return planFences(this.options, serverId, fenced)
      })
      if (written)
        logger.warn({ servers: fenced.map(serverOfReplica) }, 'silent disposable servers have been retired')
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      if (!(error instanceof NotRunningError))
        logger.warn({ error }, 'silent disposable servers could not be retired; the leader tries again')
    } finally {
      this.isRetiring = false
    }
  }
}
