import { addDataDirTo } from '../../base/model/advised-commands.js'
import {
  AbortedError,
  DisposableError,
  OverloadedError,
  SaveInUseError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { eitherSignal } from '../../base/util/abort.js'
import { pause } from '../../base/util/deadline.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import { judgeRival, type LoginStart, overtakenError } from '../core/login-order.js'
import type { SaveMark } from '../core/save-mark.js'
import { protectionsOfOptions, type SessionProtections } from '../core/session-protections.js'
import type { SaveGroups } from '../groups/save-groups.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import { type LoadedSave, requireNotAborted } from '../handover/save-loader.js'
import type { SaveOwner } from '../handover/save-owner.js'
import { type CheckedSaveOptions, checkSaveOptions, type SessionOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { Saves } from '../saves.js'
import { FailingLoads } from '../session/failing-loads.js'
import { SaveSession } from '../session/save-session.js'
import { SessionDriver } from '../session/session-driver.js'
import { SaveOutage } from '../writing/save-outage.js'
import { MAX_SESSIONS } from './session-registry.js'
import { SickDisk } from './sick-disk.js'

/** The interval at which a login polls for the end of an earlier session. */
const POLL_MS = 10
/** The interval at which a login looks whether this start has reached a majority. */
const MAJORITY_POLL_MS = 50
/** How often a login starts over, each time with a new timeout, because another has stored the save first. */
const MAX_RESTARTS = 3

/**
 * Admits the logins of players and chunks, one at a time for each save, of which the newest prevails. It remembers what they have shown of the game.
 * `../session/session-login.ts` loads the save, and `../saves.ts` explains the terms.
 */
export class Logins {
  readonly failingLoads: FailingLoads
  /** The protections that the latest login of a player has had. */
  lastLogin: SessionProtections | undefined
  /** The `identityComponent` that a player's session in this process has last been given. */
  identityComponent: string | undefined
  hasOpenedPlayer = false
  /** Undefined unless the server is disposable. */
  private readonly outage: SaveOutage | undefined
  private readonly sickDisk: SickDisk
  private loginsAwaitingMajority = 0
  private loginsBegun = 0
  private hasWarnedOfMemory = false

  constructor(
    private readonly parts: SaveParts,
    private readonly owner: SaveOwner,
    private readonly channel: HandoverChannel,
    private readonly groups: SaveGroups,
    private readonly saves: Pick<Saves, 'lent' | 'reconciler' | 'sessions' | 'insertionRelease' | 'stop'>,
  ) {
    this.failingLoads = new FailingLoads(parts.host.environment.clock)
    this.sickDisk = new SickDisk(parts, saves.sessions)
    this.outage = parts.heldByLasting && new SaveOutage(() => this.testStore())
  }

  /** As `Saves.open`. */
  async open<State>(scope: CheckpointScope, options: SessionOptions<State>): Promise<SaveSession> {
    const { lent, stop } = this.saves
    const key = scopeKey(scope)
    const start = { atMs: this.parts.host.environment.clock.monotonicMs(), number: this.loginsBegun++ }
    const checked = lent.complete(key, checkSaveOptions(scope, options))
    if (this.parts.heldByLasting && checked.takeOverAfterMs === undefined)
      throw new DisposableError(
        'open a session without take-over, whose save would need an operator once the server is gone',
        'Set takeOverAfterMs, such as 2000',
      )
    this.warnOfMemory()
    if ('player' in scope) {
      this.hasOpenedPlayer = true
      this.identityComponent = checked.identityComponent ?? this.identityComponent
    }
    const { lendingEnds, stopping } = stop.signals
    const { signal, release } = eitherSignal(checked.isLent ? lendingEnds : stopping, checked.signal)
    try {
      if (!this.parts.hasMetMesh()) await this.parts.awaitFirstLink(signal)
      if (this.parts.awaitsStrongKeys()) await this.awaitStrongKeys(key, checked.timeoutMs, signal)
      return await this.openInTurn(key, { ...checked, signal }, start)
    } catch (error) {
      if (!checked.isLent) this.parts.host.playerCounts.loginFailed(scope, error)
      const isStopped = error instanceof AbortedError && !checked.signal?.aborted && signal.aborted
      // The command that has asked for a lent session adds the directory as its user has typed it.
      if (error instanceof SiloMeshError && !checked.isLent) addDataDirTo(error, this.parts.dataDir)
      throw isStopped ? signal.reason : error
    } finally {
      release()
    }
  }

  /** Waits for the Raft group. Every restart has this wait, so the timeout begins only once the start is over (invariant F14). */
  private async awaitStrongKeys(
    key: string,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { awaitsStrongKeys, host, noStrongKeys, requireAccepted, startEndsMs } = this.parts
    const { clock } = host.environment
    const untilMs = Math.max(clock.monotonicMs(), startEndsMs) + timeoutMs
    if (this.loginsAwaitingMajority >= MAX_SESSIONS)
      throw new OverloadedError(
        `${MAX_SESSIONS} logins already wait for a majority of the Raft group; try again`,
      )
    this.loginsAwaitingMajority += 1
    try {
      while (awaitsStrongKeys()) {
        requireNotAborted(signal, key)
        host.requireWritable()
        requireAccepted()
        this.parts.disk.requireNotAside()
        const error = clock.monotonicMs() >= untilMs && noStrongKeys()
        if (error) throw error
        await pause(host.environment.scheduler, MAJORITY_POLL_MS, signal)
      }
    } finally {
      this.loginsAwaitingMajority -= 1
    }
  }

  /** Waits for the end of an earlier session of the scope on this server, and starts over if a login elsewhere stores the save first. */
  private async openInTurn(
    key: string,
    options: CheckedSaveOptions,
    start: LoginStart,
  ): Promise<SaveSession> {
    const { host, moveGate, serverId } = this.parts
    const { clock, scheduler } = host.environment
    let untilMs = clock.monotonicMs() + options.timeoutMs
    const lentUntilMs = clock.monotonicMs() + options.callbackTimeoutMs
    for (let restarts = 0; ; ) {
      if (moveGate.isClosing) untilMs += await moveGate.whenOpen(options.signal)
      requireNotAborted(options.signal, key)
      host.requireWritable()
      this.parts.requireAccepted()
      this.parts.disk.requireNotAside()
      const earlier = this.saves.sessions.all.get(key)
      if (!earlier && !this.owner.isReconciling(key)) {
        const session = await this.attempt(key, options, start, {
          untilMs,
          isLast: restarts === MAX_RESTARTS,
        })
        if (session) return session
        restarts += 1
        // A login that is out of time would end the other session, and then fail too.
        untilMs = clock.monotonicMs() + options.timeoutMs
        continue
      }
      const refusesIfInUse = options.ifOffline || (options.refuseOnline && !earlier?.isLent)
      if (refusesIfInUse && earlier?.isInUse) throw new SaveInUseError(key, serverId)
      const verdict = earlier && judgeRival(earlier.precedence, earlier.start.number > start.number)
      if (verdict === 'give-up') throw overtakenError(key, serverId)
      if (verdict === 'end-it' && !options.isLent) earlier?.closeForLogin(serverId)
      // The timeout is suspended while a lent session writes, for up to `callbackTimeoutMs`, since the player has not
      // caused that session.
      if (earlier?.isLent && !options.ifOffline && clock.monotonicMs() < lentUntilMs)
        untilMs = clock.monotonicMs() + options.timeoutMs
      if (clock.monotonicMs() >= untilMs)
        throw (
          earlier?.stalledError ??
          new OverloadedError(`an earlier session of ${key} on this server has not ended yet; try again`)
        )
      await pause(scheduler, POLL_MS, options.signal)
    }
  }

  /** Resolves with undefined if the login has to start over. The store knows nothing of ages, so its choice of two logins is not the last word. */
  private async attempt(
    key: string,
    options: CheckedSaveOptions,
    start: LoginStart,
    { isLast, untilMs }: { readonly untilMs: number; readonly isLast: boolean },
  ): Promise<SaveSession | undefined> {
    const { insertionRelease, reconciler, sessions, stop } = this.saves
    if (sessions.all.size >= MAX_SESSIONS)
      throw new OverloadedError(
        `${MAX_SESSIONS} save sessions are open; close those of players who have left`,
      )
    const driver: SessionDriver = new SessionDriver(this.parts, this.channel, key, options, start, {
      stopped: stop.signals.stopped,
      ended: () => {
        if (driver.writer.saved) reconciler.ended(key, options)
        sessions.ended(driver)
      },
      outage: this.outage,
      stalled: () => this.owner.noteStalled(key),
      storeLostSave: () => this.groups.storeLostSave(),
      needsStandIns: () => this.sickDisk.needsStandIn(driver),
      saveFailed: () => this.groups.saveFailed(driver),
      sending: (mark) => this.owner.noteSent(mark),
      overwritten: (mark) => this.undoOverwritten(mark),
      takenOver: (mark) => {
        sessions.takenOver(driver)
        this.owner.noteCarried(mark)
      },
    })
    sessions.add(driver)
    const kind = 'player' in driver.scope ? 'player' : 'world'
    let loaded: LoadedSave
    try {
      loaded = await driver.open(untilMs)
      this.failingLoads.succeeded(kind)
      insertionRelease.loaded(key)
    } catch (error) {
      if (driver.mayStartOver && !isLast) return undefined
      if (!options.isLent && !options.signal?.aborted) {
        this.failingLoads.failed(kind, error)
        insertionRelease.loadFailed(key, error)
      }
      // A session that got as far as being open is already writing its last save.
      if (driver.isOpening) driver.end(error)
      // A read that the signal has cut short rejects with the signal's own reason.
      if (error === options.signal?.reason) requireNotAborted(options.signal, key)
      throw error
    }
    // The stored save now names this server. A clean close spares the next server from asking it.
    if (options.signal?.aborted) await driver.close()
    requireNotAborted(options.signal, key)
    driver.inherited.loggedIn()
    if ('player' in driver.scope && !options.ifOffline)
      this.lastLogin = {
        ...protectionsOfOptions(options),
        earlierSaves: driver.stores?.at(-1)?.keepsEarlier,
      }
    sessions.loggedIn(driver)
    reconciler.opened(driver.scope, options)
    if (!options.isLent) this.parts.host.playerCounts.loggedIn(driver.scope, loaded)
    return new SaveSession(this.parts, driver)
  }

  /** Undoes the operations of a session whose save another server has overwritten, since nobody will ask for that. */
  private undoOverwritten(mark: SaveMark): void {
    const { logger, serverId } = this.parts
    const answer = this.owner.answer({ step: 'reconcile', mark, offset: 0 }, serverId)
    const fields = { scope: mark.checkpoint.scope, ...('detail' in answer && { here: answer.detail }) }
    logger.error(fields, 'two servers had one save open at once; items may be doubled or lost')
  }

  private testStore(): void {
    for (const session of this.saves.sessions.all.values()) if (session.failures.testStore()) return
  }

  private warnOfMemory(): void {
    if (this.parts.hasDisk || this.hasWarnedOfMemory) return
    this.hasWarnedOfMemory = true
    this.parts.alert(
      {},
      'this node has no dataDir, so a restart forgets the moves that the saves of its sessions rely on',
    )
  }
}
