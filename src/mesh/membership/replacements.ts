import { NotRunningError, RetirementRefusedError, SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { PeerProcesses } from '../link/peer-processes.js'
import type { Successors } from '../link/successors.js'
import { obstacleToReplacement, type ReplacementFacts } from './core/replacement.js'
import type { MemberDirectory } from './members.js'
import { type RetireParts, retire } from './retire.js'
import type { Retirements } from './retirements.js'

export interface ReplacementsOptions extends RetireParts {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly directory: MemberDirectory
  readonly processes: PeerProcesses
  readonly successors: Successors
  readonly retirements: Pick<Retirements, 'status'>
  /** The time since a server's last heartbeat, also one that others have relayed. */
  readonly silentMs: (server: string) => number | undefined
  readonly canWrite: () => boolean
  /** Whether this server is lasting, and has loaded the world. */
  readonly keepsWorld: (world: string) => boolean
  /** See `ReplacementFacts`. */
  readonly leastSteadyMs: number
}

const LOOK_EVERY_MS = 1_000
const RETIRE_TIMEOUT_MS = 5_000
/** The first release in which a stopped member holds up no retirement, and whose servers name their machines. */
const FIRST_REPLACING_RELEASE = '1.1.0'

/**
 * Retires a member whose server has returned with an empty data directory, which frees its name and its items. Any server that has
 * witnessed the end of the former process does so, because the leader may have had no link to it.
 */
export class Replacements {
  private readonly timers: TimerScope
  private isLooking = false
  /** Why the latest retirement has failed. It is forgotten once no successor waits. */
  private failure: string | undefined

  constructor(private readonly options: ReplacementsOptions) {
    this.timers = new TimerScope(options.environment.scheduler)
    options.successors.onSeen = () => this.lookSoon()
  }

  stop(): void {
    this.timers.stop()
  }

  /** The members whose successors wait, each with the reason why this server has not retired it. */
  obstacles(): Map<string, string> {
    const underWay = this.failure ?? 'its retirement is under way'
    return new Map(this.succeeded().map((server) => [server, this.obstacleTo(server) ?? underWay]))
  }

  /**
   * The servers whose disks may be gone, which any that has crashed may turn out to be. Two disks that are lost together may have had the
   * only copies of a loan.
   */
  missingDisks(): string[] {
    const { retirements, view } = this.options
    const unaccounted = view
      .otherServers()
      .filter((server) => view.isLasting(server) && !view.isHeard(server) && !view.standingReportOf(server))
    const fenced = retirements.status().flatMap(({ phase, serverId }) => (phase === 'fenced' ? serverId : []))
    return [...new Set([...this.succeeded(), ...unaccounted, ...fenced])]
  }

  private succeeded(): string[] {
    const { directory, successors, view } = this.options
    return [...successors.waiting().keys()].filter(
      (server) => directory.isMember(server) && view.isLasting(server),
    )
  }

  private lookSoon(): void {
    if (this.isLooking) return
    this.isLooking = true
    this.timers.after(LOOK_EVERY_MS, async () => {
      const due = this.succeeded().find((server) => this.obstacleTo(server) === undefined)
      if (due !== undefined && this.options.canWrite()) await this.replace(due)
      this.isLooking = false
      if (this.succeeded().length > 0) this.lookSoon()
      else this.failure = undefined
    })
  }

  private async replace(server: string): Promise<void> {
    const { logger, processes } = this.options
    const requireEvidence = () => {
      const obstacle = this.obstacleTo(server)
      if (obstacle !== undefined) throw new RetirementRefusedError(server, 'alive', obstacle)
    }
    try {
      await processes.lookAgain(server)
      requireEvidence()
      await retire(this.options, [server], { timeoutMs: RETIRE_TIMEOUT_MS }, requireEvidence)
      logger.warn(
        { server },
        'a server has returned with an empty data directory, so its former self is retired',
      )
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      // The facts have changed meanwhile, most often because another witness was faster.
      if (error instanceof RetirementRefusedError || error instanceof NotRunningError) return
      if (this.failure === undefined)
        logger.warn({ server, error }, 'a server that has returned empty cannot be retired yet')
      this.failure = `its retirement has failed (${error.message})`
    }
  }

  private obstacleTo(server: string): string | undefined {
    const facts = this.factsOf(server)
    return facts ? obstacleToReplacement(facts) : 'no new server asks for its name'
  }

  private factsOf(server: string): ReplacementFacts | undefined {
    const { directory, keepsWorld, leastSteadyMs, processes, silentMs, successors, view } = this.options
    const successor = successors.waiting().get(server)
    const record = directory.members().get(server)
    if (!successor || !record) return undefined
    return {
      successor,
      isHeard: view.isHeard(server),
      end: processes.witnessedEnd(server, record.publicKey, silentMs(server) ?? 0),
      otherMissing: this.missingDisks().filter((other) => other !== server),
      leastSteadyMs,
      foreignWorlds: record.worlds.filter((world) => !keepsWorld(world)),
      olderMembers: view.membersBefore(FIRST_REPLACING_RELEASE),
    }
  }
}
