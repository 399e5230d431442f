import { FrameError, SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import { BACKEND_CALL_MS } from '../../base/model/timings.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../base/ports/backend.js'
import type { Environment } from '../../base/ports/environment.js'
import { armLimit, pause } from '../../base/util/deadline.js'

/** How long the start of a node waits to hear whether the backend lets it in. */
const FIRST_ANSWER_MS = 2_000
/** First pause before connecting again, doubled each time up to the longest: well below `BEGIN_AFTER_MS`. */
const RECONNECT_MIN_MS = 100
const RECONNECT_MAX_MS = 1_500
/** A session that lasted this long resets the reconnection backoff. */
const STEADY_MS = 5_000
const MAX_WARNINGS = 16

/** A call to the backend has failed, whatever the backend's own error was. */
export class BackendCallError extends Error {}

export interface SessionKeeperOptions {
  readonly backend: Backend
  readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>
  readonly logger: Logger
  readonly clusterId: string
  readonly serverId: string
  /** The name of the mailbox while it is not `serverId`. If `admit` changes it, the keeper connects once more. */
  readonly alias?: () => string | undefined
  /** Called in a turn of its own. */
  readonly onNews: BackendConnectOptions['onNews']
  /** Whether this server may use the store. Rejects if not. */
  readonly admit: (session: BackendSession) => Promise<void>
  /** `wasAway`: an attempt to connect has failed since the last session. */
  readonly onUp: (session: BackendSession, wasAway: boolean) => void
  readonly onDown: () => void
}

/** Keeps one session with the backend, for as long as the node runs. A backend that fails, or does not answer, is away. */
export class SessionKeeper {
  private session: BackendSession | undefined
  private sinceMs: number
  /** Connection attempts since the last stable session. */
  private attempts = 0
  /**
   * Callbacks that fail the current session's calls. A hanging call would otherwise keep this server from restoring what
   * the backend has lost until the others had continued without it. Each is removed with its answer, or after
   * `BACKEND_CALL_MS`.
   */
  private readonly calls = new Set<(error: Error) => void>()
  /** The backend's latest warnings, which every new session repeats. */
  warned: readonly string[] = []
  private readonly stopping = new AbortController()

  constructor(private readonly options: SessionKeeperOptions) {
    this.sinceMs = options.environment.clock.monotonicMs()
  }

  get isUp(): boolean {
    return this.session !== undefined
  }

  /** The last connection attempt failed. False until the first attempt has ended. */
  isAway = false
  /** How long the current session, or the current outage, has lasted. */
  get forMs(): number {
    return this.options.environment.clock.monotonicMs() - this.sinceMs
  }

  /** What the store says of itself. */
  get store(): Pick<BackendSession, 'identity' | 'losesOnCrash'> {
    return this.session ?? {}
  }

  /** Why there is no session; undefined while there is one. */
  problem: Error | undefined

  /**
   * Resolves after the first attempt to connect, or after a moment. A backend that is away is no reason to fail.
   * @throws SiloMeshError when the backend cannot be used until an operator changes something
   */
  async start(): Promise<void> {
    const { scheduler } = this.options.environment
    await new Promise<void>((resolve) => {
      const disarm = armLimit(scheduler, { timeoutMs: FIRST_ANSWER_MS }, () => resolve())
      void this.connect(() => {
        disarm()
        resolve()
      })
    })
    if (this.problem instanceof SiloMeshError && !this.problem.retryable) throw this.problem
  }

  async stop(): Promise<void> {
    this.stopping.abort()
    const { session } = this
    this.session = undefined
    if (session) await this.limited(session.close()).catch(() => undefined)
  }

  /**
   * Runs `work` with the session, or does nothing while the backend is down. A backend error or unreadable data ends
   * the session. Any other error is a defect and is rethrown.
   */
  async use(work: (call: Call) => Promise<void>): Promise<void> {
    const { session } = this
    if (!session) return
    const call: Call = (method) => {
      if (this.session !== session) return Promise.reject(new BackendCallError('the session is over'))
      const answer = this.limited(method(session))
      return new Promise((resolve, reject) => {
        this.calls.add(reject)
        void answer.then(resolve, reject).then(() => this.calls.delete(reject))
      })
    }
    try {
      await work(call)
    } catch (error) {
      if (!(error instanceof BackendCallError || error instanceof FrameError)) throw error
      this.lost(session, error)
    }
  }

  /** Replaces the session, because the alias has changed. */
  reconnect(): void {
    if (this.session) this.replace(this.session)
  }

  private get mailbox(): string {
    return this.options.alias?.() ?? this.options.serverId
  }

  private async connect(onTried?: () => void): Promise<void> {
    const { admit, backend, clusterId, environment, logger, onNews, onUp } = this.options
    const { clock, scheduler } = environment
    const { signal } = this.stopping
    for (; !signal.aborted; this.attempts++) {
      if (this.attempts > 0) await pause(scheduler, this.pauseMs(), signal)
      if (signal.aborted) return
      const options: BackendConnectOptions = {
        clusterId,
        serverId: this.mailbox,
        onNews: (what) => scheduler.soon(() => onNews(what)),
      }
      let opened: BackendSession | undefined
      try {
        const session = await this.limited(Promise.resolve().then(() => backend.connect(options)))
        opened = session
        await this.limited(admit(session))
        if (signal.aborted) {
          await this.limited(session.close())
          return
        }
        if (options.serverId !== this.mailbox) {
          await this.limited(session.close())
          return this.connect(onTried)
        }
        logger.info({ backend: backend.name }, 'the backend is there')
        for (const warning of session.warnings ?? []) this.warnOnce(warning)
        this.session = session
        this.sinceMs = clock.monotonicMs()
        const wasAway = this.isAway
        this.isAway = false
        this.problem = undefined
        onUp(session, wasAway)
        onTried?.()
        return
      } catch (error) {
        if (!(error instanceof BackendCallError)) throw error
        this.limited(Promise.resolve(opened?.close())).catch(() => undefined)
        if (!this.isAway) logger.warn({ backend: backend.name, error: error.message }, 'the backend is away')
        this.isAway = true
        // Keep the backend's own error, whose class tells whether retrying can help.
        this.problem = error.cause instanceof Error ? error.cause : error
        onTried?.()
      }
    }
  }

  private warnOnce(warning: string): void {
    if (this.warned.includes(warning)) return
    this.warned = [...this.warned, warning].slice(-MAX_WARNINGS)
    this.options.logger.warn({ backend: this.options.backend.name }, warning)
  }

  private pauseMs(): number {
    const longestMs = Math.min(RECONNECT_MAX_MS, RECONNECT_MIN_MS * 2 ** Math.min(this.attempts - 1, 30))
    return longestMs * (0.5 + 0.5 * this.options.environment.random.uniform())
  }

  private lost(session: BackendSession, error: Error): void {
    if (this.session !== session) return
    const { backend, environment, logger } = this.options
    this.problem = error
    // Always pause before reconnecting, so that all servers do not hit a recovering store at once.
    const hasLasted = this.forMs >= STEADY_MS
    this.sinceMs = environment.clock.monotonicMs()
    this.attempts = hasLasted ? 1 : this.attempts + 1
    logger.warn({ backend: backend.name, error: error.message }, 'the backend is away')
    this.replace(session)
  }

  private replace(session: BackendSession): void {
    this.session = undefined
    this.options.onDown()
    for (const fail of this.calls) fail(new BackendCallError('the session is over'))
    this.limited(session.close()).catch(() => undefined)
    void this.connect()
  }

  private limited<Value>(promise: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const disarm = armLimit(this.options.environment.scheduler, { timeoutMs: BACKEND_CALL_MS }, () =>
        reject(new BackendCallError(`no answer within ${BACKEND_CALL_MS} ms`)),
      )
      promise.then(resolve, (error: unknown) =>
        reject(
          new BackendCallError(error instanceof Error ? error.message : String(error), { cause: error }),
        ),
      )
      promise.then(disarm, disarm)
    })
  }
}

/** Calls a method of the session. @throws BackendCallError */
export type Call = <Value>(method: (session: BackendSession) => Promise<Value>) => Promise<Value>
