import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { armLimit, pause } from '../../base/util/deadline.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { InFlight } from '../../items/gate/in-flight.js'
import type { MoveGate } from '../../items/gate/move-gate.js'
import type { Saves } from '../saves.js'
import { type HoldEvent, type HoldState, NO_HOLD, statusOf, stepHold } from './core/hold-machine.js'
import { type Finding, type HoldAnswer, type HoldRequest, MAX_NAMED } from './core/hold-messages.js'
import { aboutSaves } from './core/verdict.js'
import { type GameHoldReport, HeldGames } from './held-games.js'

const POLL_MS = 5
/** The fractions of a hold's time limit after which a server stops waiting for operations in flight, and for its stores. */
const DRAINING_FRACTION = 0.3
const STORING_FRACTION = 0.5

/** The argument of the node's event `hold`. */
export interface BackupHold {
  /** The time after which the hold ends at the latest, in milliseconds. */
  readonly limitMs: number
  /** Resolves when the hold has ended. */
  readonly released: Promise<void>
  /**
   * Delays the snapshots until a job that is under way has finished, for at most 30 % of `limitMs`. Call it before the
   * listener returns. The sessions' moves go on until then, but a login already waits for the release. If the job
   * rejects, the backup is not called consistent.
   */
  waitUntil(job: PromiseLike<unknown>): void
}

export interface ServerHoldParts {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly instanceId: string
  readonly gate: MoveGate
  /** @internal The published declarations of `Saves` lack these members. */
  readonly saves: Pick<
    Saves,
    'allowSnapshots' | 'snapshotAllForBackup' | 'status' | 'reconciler' | 'remote' | 'unreconciled'
  >
  readonly log: CheckpointLog
  /** The scopes with a provisional withdrawal that may yet have to be taken back. One without a scope is named by its id. */
  readonly scopesInDoubt: () => readonly string[]
  /** Resolves when a read at STRONG would find all writes of this server so far. */
  readonly publishWrites: () => Promise<void>
  readonly announce: (hold: BackupHold) => void
}

/** What a server keeps for the hold that is under way. */
interface ActiveHold {
  readonly id: string
  readonly games: HeldGames
  readonly timer: Timer
  readonly ending: AbortController
  /** Answers the latest request for this hold. */
  notify: () => void
}

/**
 * Performs this server's part of a *hold*, the pause in which a backup copies the mesh and the saves. It drives
 * `core/hold-machine.ts`: it lets operations finish, blocks further moves, stores all sessions' snapshots, and answers
 * the server that makes the backup.
 */
export class ServerHold {
  private state: HoldState = NO_HOLD
  private running: ActiveHold | undefined
  /** What has kept the latest hold from being consistent on this server. */
  private findings: readonly Finding[] = []
  private readonly stopping = new AbortController()

  constructor(private readonly parts: ServerHoldParts) {}

  /** Replies at once, except to a hold that is still pending. */
  answer({ id, limitMs, step }: HoldRequest, reply: (answer: HoldAnswer) => void): void {
    const { gate, instanceId: instance } = this.parts
    if (step === 'reconcile') {
      const { reconciler, remote } = this.parts.saves
      const count = this.stopping.signal.aborted ? 0 : reconciler.advance(id) + remote.stranded.advance(id)
      reply({ instance, status: count > 0 ? 'pending' : 'lasted', count, names: [], findings: [] })
      return
    }
    const notify = () => {
      const status = statusOf(this.state, id)!
      if (status === 'pending') return
      const { count, names } = status === 'lasted' ? gate.unheld : { count: 0, names: [] }
      reply({
        instance,
        status,
        count,
        names: [...names].slice(0, MAX_NAMED),
        findings: status === 'held' ? this.findings : [],
      })
    }
    const isWanted = step === 'hold' && !this.stopping.signal.aborted
    this.handle(isWanted ? { kind: 'asked', id, limitMs } : { kind: 'released', id })
    if (this.running?.id === id) this.running.notify = notify
    notify()
  }

  /** Takes the report of a game in another process, and returns the hold in which it should take part. */
  attend(client: string, report: GameHoldReport | undefined): { id: string; leftMs: number } | undefined {
    this.handle({ kind: 'time' })
    const { current } = this.state
    if (!current) return undefined
    if (report?.id === current.id) this.running!.games.reported(client, report)
    return { id: current.id, leftMs: Math.ceil(current.untilMs - this.nowMs()) }
  }

  /** Ends any hold and refuses new ones, because the last saves of a stopping server must not wait. */
  stop(): void {
    this.stopping.abort()
    this.handle({ kind: 'stopping' })
  }

  private handle(event: HoldEvent): void {
    this.state = stepHold(this.state, event, this.nowMs())
    const { current } = this.state
    if (this.running && this.running.id !== current?.id) this.end(this.running)
    if (current && !this.running) this.begin(current.id, current.untilMs)
  }

  private begin(id: string, untilMs: number): void {
    const { gate, log, logger, saves } = this.parts
    const beganMs = this.nowMs()
    const isOpen = (scope: string) => log.remoteMark(scope)?.stage === 'open'
    const running: ActiveHold = {
      id,
      games: new HeldGames(beganMs, () => saves.status.playedRemotely(), isOpen),
      timer: this.expireAt(untilMs),
      ending: new AbortController(),
      notify: () => {},
    }
    this.running = running
    const jobs = gate.beginClosing()
    this.prepare(running, jobs, beganMs, untilMs - beganMs).catch((error: unknown) => {
      logger.warn({ error }, 'this server could not hold its moves for a backup')
      this.handle({ kind: 'released', id })
    })
  }

  /** A timer may fire a fraction of a millisecond early by the clock. */
  private expireAt(untilMs: number): Timer {
    return this.parts.environment.scheduler.after(Math.ceil(untilMs - this.nowMs()) + POLL_MS, () =>
      this.handle({ kind: 'time' }),
    )
  }

  private end({ ending, id, notify, timer }: ActiveHold): void {
    this.running = undefined
    timer.cancel()
    ending.abort()
    this.parts.gate.open()
    if (statusOf(this.state, id) === 'lasted') return
    this.parts.logger.warn({}, 'the hold of a backup has ended before that backup was complete')
    notify()
  }

  private async prepare(
    running: ActiveHold,
    jobs: InFlight,
    beganMs: number,
    limitMs: number,
  ): Promise<void> {
    const { announce, environment, gate, logger, publishWrites, saves } = this.parts
    const { games, id } = running
    const { signal } = running.ending
    let jobFailure: string | undefined
    announce({
      limitMs: Math.round(limitMs),
      released: gate.whenOpen().then(() => undefined),
      waitUntil: (job) => {
        const entered = jobs.enter()
        job.then(
          () => entered[Symbol.dispose](),
          (error: unknown) => {
            entered[Symbol.dispose]()
            jobFailure ??= String(error)
            logger.warn({ error }, 'a job that the game has given to the hold of a backup has failed')
          },
        )
      },
    })
    const isDrained = () =>
      gate.isDrained && saves.allowSnapshots && games.haveFinishedReporting(this.nowMs())
    // The first pause is unconditional, because a call that has written in this turn is counted as in flight only after
    // its promise continues.
    do await pause(environment.scheduler, POLL_MS, signal)
    while (!signal.aborted && !isDrained() && this.nowMs() < beganMs + DRAINING_FRACTION * limitMs)
    this.handle({ kind: 'drained', id })
    if (signal.aborted) return

    // Nothing is awaited between the last look at the sessions and their snapshots.
    gate.close()
    const hasJobs = !gate.isDrained
    const missedGames = games.missed()
    const sessions = saves.snapshotAllForBackup()
    const unsaved = new Set(sessions.map(({ scope }) => scope))
    const storing = sessions.map(async ({ scope, stored }) => (await stored) && unsaved.delete(scope))
    await new Promise((resolve) => {
      const timeoutMs = Math.max(0, beganMs + STORING_FRACTION * limitMs - this.nowMs())
      const disarm = armLimit(environment.scheduler, { timeoutMs, signal }, resolve)
      void Promise.all(storing).finally(disarm).then(resolve)
    })
    if (signal.aborted) return

    const carrying = sessions.flatMap(({ carriesMarks, scope }) => (carriesMarks ? [scope] : []))
    this.findings = this.describe({ id, carrying, hasJobs, jobFailure, missedGames, unsaved: [...unsaved] })
    await publishWrites()
    this.handle({ kind: 'stored', id })
    if (!signal.aborted) running.notify()
  }

  private describe(found: {
    readonly id: string
    readonly carrying: readonly string[]
    readonly hasJobs: boolean
    readonly jobFailure: string | undefined
    readonly missedGames: readonly string[]
    readonly unsaved: readonly string[]
  }): Finding[] {
    const { log, scopesInDoubt } = this.parts
    const { reconciler, remote } = this.parts.saves
    const { missing } = reconciler
    const inDoubt = new Set(scopesInDoubt())
    const named = new Set([...found.unsaved, ...found.missedGames])
    const hasHadPass = reconciler.isLatestPass(found.id)
    const unreconciled = log
      .unreconciled()
      .filter((scope) => !named.has(scope) && !inDoubt.has(scope))
      .filter((scope) => (hasHadPass ? log.hasMovesForBackup(scope) : log.hasMoves(scope)))
    return [
      ...aboutSaves(
        'unsaved',
        found.unsaved,
        (names) =>
          `did not store the snapshots of ${names}, because a save failed or a session.run() was unfinished. Repeat the backup once saves succeed`,
      ),
      ...aboutSaves(
        'client',
        found.missedGames,
        (names) =>
          `has sessions of ${names} in another process that did not hold. Only live Java sessions with a store can`,
      ),
      ...aboutSaves(
        'unreconciled',
        unreconciled.filter((scope) => !missing.has(scope)),
        (names) =>
          `has moves that the saves of ${names} may lack. ${remote.stranded.remedy(unreconciled) ?? reconciler.remedy ?? 'Repeat the backup'}`,
      ),
      ...aboutSaves(
        'unreconciled',
        unreconciled.filter((scope) => missing.has(scope)),
        (names) =>
          `has moves that the saves of ${names} may lack, and the lent open finds no such saves. Let it use the store that has them, or let the game open and close them`,
      ),
      ...aboutSaves(
        'unsaved',
        log.manual().filter((scope) => log.hasMoves(scope)),
        (names) =>
          `has moves since the checkpoints of ${names}, which no session saves during a hold. Use save sessions, or let a Node.js game save them in its listener for the event hold`,
      ),
      ...aboutSaves(
        'unreconciled',
        [...inDoubt],
        (names) =>
          `has provisional withdrawals of ${names} that may yet be taken back. Repeat the backup once they are settled and acknowledged`,
      ),
      ...aboutSaves(
        'carried',
        found.carrying,
        (names) =>
          `has taken over the saves of ${names}, whose former servers have yet to reconcile them. Start those servers, or wait if they have just started, and repeat the backup. Retire only one that is gone for good`,
      ),
      ...(found.hasJobs
        ? [
            {
              kind: 'client',
              detail:
                'has a job of the game, a drain or a withdrawal that did not finish in time. Repeat the backup, raise --hold-ms, or let a Node.js game pause its withdrawals at the event hold',
            },
          ]
        : []),
      ...(found.jobFailure === undefined
        ? []
        : [
            {
              kind: 'client',
              detail: `has a job of the game that failed, and may be half done. Repeat the backup once it succeeds (${found.jobFailure})`,
            },
          ]),
    ]
  }

  private nowMs(): number {
    return this.parts.environment.clock.monotonicMs()
  }
}
