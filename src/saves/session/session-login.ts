import {
  ConflictError,
  InvalidArgumentError,
  NotFoundError,
  OverloadedError,
  SaveInUseError,
  SaveOwnerUnavailableError,
  SaveTooNewError,
} from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import { eitherSignal } from '../../base/util/abort.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { isSameCheckpoint } from '../../durable/checkpoints/mark.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import { correctionsOf, isOfOutdatedSave } from '../core/handover.js'
import { showsLogoutAfter } from '../core/openings.js'
import type { SaveCorrection } from '../core/save-correction.js'
import {
  gameVersionOf,
  openingsOf,
  openingsOfSave,
  type SaveDebt,
  takeOverFactsOf,
  unwrapState,
} from '../core/save-envelope.js'
import { isAcceptedBy, markOfStored, type SaveMark } from '../core/save-mark.js'
import { isBehind, numberOfOpenings, precedesLogout, type StoredLogout } from '../core/save-number.js'
import { isLoggingIn, type SessionEvent, type SessionState } from '../core/session-machine.js'
import { requireFirstSpelling } from '../core/spellings.js'
import { jointSaveOf } from '../groups/joint-store.js'
import { FailoverCheck, hasWitnesses, type LostMoves, mayFollowFailover } from '../handover/failover-check.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import type { InheritedMarks } from '../handover/inherited-marks.js'
import { requireNoOpenMoves } from '../handover/missing-save.js'
import { type LoadedSave, type LoadingGame, requireNotAborted, SaveLoader } from '../handover/save-loader.js'
import { takeBackFrom } from '../handover/take-back.js'
import type { SessionInventory } from '../inventory/session-inventory.js'
import type { CheckedSaveOptions, SaveApplyContext } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { SaveWriter } from '../writing/save-writer.js'
import type { GameCallbacks } from './game-callbacks.js'
import type { SessionSnapshots } from './session-snapshots.js'

/** How often a login tries to take over a save that its owner, which is only cut off, keeps replacing. */
const MAX_CLAIMS = 8
/** How often a login checks an outdated save for a failover while other logins keep changing it. */
const MAX_FAILOVER_CHECKS = 8

/** What a stored save holds for the game. */
interface Contents {
  readonly state: unknown
  readonly debts: readonly SaveDebt[]
  readonly version: number
}

/** The session that is logging in. */
export interface OpeningSession {
  readonly id: string
  readonly key: string
  readonly signal: AbortSignal
  readonly state: SessionState
  readonly game: GameCallbacks
  readonly closedClaim: Pick<GameCallbacks, 'read'>
  readonly inherited: InheritedMarks
  readonly inventory: SessionInventory
  readonly snapshots: SessionSnapshots
  readonly writer: SaveWriter
  step(event: SessionEvent): void
  requireNotEnded(): void
}

/**
 * Takes a session from 'loading' to 'opening', and hands the stored save to the game.
 *
 * The save's *mark* names its *owner*, the server that wrote it, which first undoes the moves that the save lacks. If
 * the owner is away, the login *takes over*, and the save *carries* the mark for later. A *lent* session is one that
 * the library opens for an offline player.
 */
export class SessionLogin {
  /** Why the outdated save that was read last cannot be corrected, if that was tried. */
  private whyUncorrected: string | undefined
  /** The logouts that were known before the latest read. One that arrives later may have been stored after it. */
  private logouts: readonly StoredLogout[] = []

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    private readonly session: OpeningSession,
    private readonly options: CheckedSaveOptions,
  ) {}

  /** @throws as `Saves.open` */
  async run(untilMs: number): Promise<LoadedSave> {
    const { options, parts } = this
    const { key } = this.session
    // Reading and applying are paced separately, because a store answers many reads at once.
    await parts.pacer.admit()
    const { contents, loaded } = await this.load(untilMs)
    await parts.pacer.admit()
    requireNotAborted(options.signal, key)
    // The later save that this server knows of may be that of the id's other spelling.
    if (loaded.mark?.isClean && !loaded.lost && parts.outdated.has(loaded.mark)) {
      const hasTwin = (await this.session.game.findOtherSpelling(options.signal)) !== undefined
      if (!hasTwin || parts.outdated.wasReplaced(loaded.mark)) this.admitOutdated(loaded.mark)
    }
    this.session.step('loaded')
    await this.apply(contents, correctionsOf(loaded.handover))
    if (loaded.lost) this.takeBack(loaded.mark!, loaded.lost)
    requireNotAborted(options.signal, key)
    return loaded
  }

  private async load(untilMs: number): Promise<{ loaded: LoadedSave; contents: Contents }> {
    const { channel, options, parts } = this
    const { game, key } = this.session
    const { release, signal } = eitherSignal(this.session.signal, options.signal)
    try {
      if (options.isGuessed && !(await this.isContinuedHere(signal)))
        throw new NotFoundError(
          `no store that a login has shown has the save of ${key} which this server's moves follow; it may be in another or a former one. Load that save, or let the game pass saves with an open() to serveAdmin`,
        )
      const waitedMs =
        options.isLent || channel.notices.has(key) ? await this.giveLoginsPrecedence(untilMs, signal) : 0
      const store = this.claimingStore()
      const loader = new SaveLoader(parts, channel, key, store, { ...options, signal }, untilMs + waitedMs)
      for (let claims = 1; ; claims++) {
        const loaded = await this.loadChecked(loader, signal)
        // The save is probably in another store. A first one here would free the moves that it lacks.
        if (options.isLent && !loaded.mark)
          throw new NotFoundError(
            `the lent open finds no save of ${key} that a session has written, and creates none`,
          )
        if (loaded.state === undefined) {
          const spelling = game.stores?.at(-1)?.spelling
          if (spelling) requireFirstSpelling(spelling.id, await game.findOtherSpelling(signal))
          requireNoOpenMoves(parts.log, key)
        } else if (parts.log.hasOpenMoves(key)) await this.requireNoMovesOfTwin(signal)
        if (loaded.mark?.isClean === false && !loaded.lost && parts.outdated.has(loaded.mark))
          this.refuseOutdated(loaded.mark)
        const contents = this.adopt(loaded)
        if (loaded.state === undefined) await this.nameLostFirstMoves(loader, signal)
        if (!loaded.isTakeOver || (await this.claim(contents, claims < MAX_CLAIMS)))
          return { loaded, contents }
      }
    } catch (error) {
      this.session.requireNotEnded()
      const staysElsewhere = error instanceof SaveInUseError || error instanceof SaveTooNewError
      const hasInsertions = parts.log.insertions?.has(key) === true
      // The owner may be waiting for a provisional withdrawal that only the insertions here can back.
      const mayWaitForThis = hasInsertions && error instanceof SaveOwnerUnavailableError
      if (mayWaitForThis || (staysElsewhere && (options.isLent || hasInsertions)))
        await this.checkIfSuperseded(signal)
      throw error
    } finally {
      release()
    }
  }

  /** Loads the save, and if that is outdated, finds out whether a failover explains it. */
  private async loadChecked(loader: SaveLoader, signal: AbortSignal): Promise<LoadedSave> {
    const { channel, options, parts } = this
    const { key } = this.session
    for (let checks = 0; checks < MAX_FAILOVER_CHECKS; checks++) {
      // A number that arrives during the read may be that of a save which was stored after it.
      const recorded = options.onlyMeshStore ? parts.numbers.of(key) : []
      const loaded = await loader.load()
      const { handover, mark } = loaded
      if (!mark) return loaded
      const number = numberOfOpenings(openingsOfSave(loaded))
      const isKnownToOwner = handover !== undefined && isOfOutdatedSave(handover)
      const hasLostLogout = !isKnownToOwner && precedesLogout(mark, number, this.logouts)
      if (hasLostLogout || isBehind(number, recorded)) parts.outdated.replaced(mark)
      if (!(isKnownToOwner || parts.outdated.has(mark))) return loaded
      if (!mayFollowFailover(parts, options, mark)) return loaded
      const verdict = await new FailoverCheck(parts, channel, loader, signal).run(loaded, mark)
      // The lines have the corrections of the owner's handover too.
      if (verdict.kind === 'lost')
        return { ...loaded, mark: verdict.mark, handover: undefined, lost: verdict.lost }
      if (verdict.kind === 'changed') continue
      this.whyUncorrected = verdict.why
      if (isKnownToOwner) this.refuseOutdated(verdict.mark)
      return { ...loaded, mark: verdict.mark }
    }
    throw new OverloadedError(`the outdated save of ${key} keeps changing while it is corrected; try again`)
  }

  /** Takes from the state what the storages have got in the lost saves. The game and the operator are told once that is stored. */
  private takeBack(mark: SaveMark, { moves }: LostMoves): void {
    const { inherited, inventory, key } = this.session
    const { logger, prepare, renamed } = this.parts
    const held = new Map<string, bigint>()
    const texts = new Map<string, string>()
    const add = (named: PreparedItem, amount: bigint) => {
      const { key: item, text } = renamed(named)
      held.set(item, (held.get(item) ?? 0n) + amount)
      texts.set(item, text)
    }
    for (const { kinds } of inventory.count().values())
      for (const { count = 0n, item } of kinds.values()) add(item, count)
    for (const { amount, text } of inventory.debts()) add(prepare(text), amount)
    const { corrections, uncorrected } = takeBackFrom(this.parts, key, moves, held)
    // This server lacks the text of a large item that has gone into a world which it does not host.
    for (const correction of corrections) inventory.owe({ ...correction, text: texts.get(correction.item)! })
    inherited.corrected({ state: 'reconciled', mark, corrections, undone: [], uncorrected })
    logger.info(
      { scope: key, commands: uncorrected.map(({ command }) => command) },
      'a failover has lost the latest saves of a player, who is loaded from the one before',
    )
  }

  /** A player of whom the mesh has no number is simply new, and costs no inquiry. */
  private async nameLostFirstMoves(loader: SaveLoader, signal: AbortSignal): Promise<void> {
    const { channel, options, parts } = this
    const { inherited, key } = this.session
    if (!hasWitnesses(options, key) || parts.numbers.of(key).length === 0) return
    const lost = await new FailoverCheck(parts, channel, loader, signal).findFirstMoves(key)
    if (!lost) return
    const named = takeBackFrom(parts, key, lost.moves, new Map())
    inherited.corrected({ ...named, state: 'reconciled', mark: lost.mark, undone: [], isAnew: true })
  }

  /** The game's store, whose reads claim a closed save where they can. */
  private claimingStore(): LoadingGame {
    const { closedClaim, game, key } = this.session
    let storedMark: unknown
    return {
      read: async (signal) => {
        if (this.options.onlyMeshStore) this.logouts = this.parts.numbers.storedLogouts(key)
        const stored = await closedClaim.read(signal)
        storedMark = stored?.mark
        return stored
      },
      // `loadChecked` decides about the save's own mark, but not about one that it carries.
      makesUpFor: (handover) =>
        isOfOutdatedSave(handover) &&
        handover.mark.text === storedMark &&
        mayFollowFailover(this.parts, this.options, handover.mark),
      stopped: game.stopped,
      swapMark: game.swapMark,
      get stores() {
        return game.stores
      },
    }
  }

  /** @throws ConflictError if this server's unsaved moves belong to the save under the other spelling of the id */
  private async requireNoMovesOfTwin(signal: AbortSignal): Promise<void> {
    const { game, key } = this.session
    if ((await game.findOtherSpelling(signal)) === undefined || (await this.isContinuedHere(signal))) return
    throw new ConflictError(
      `this server has unsaved moves of the save under the other Unicode spelling of ${key}; try again once that save has been loaded`,
    )
  }

  /** Loading any other save of the scope, such as a player's second character, would make moves final that the right one lacks. */
  private async isContinuedHere(signal: AbortSignal): Promise<boolean> {
    const { log, replica, serverId, storeLimiter } = this.parts
    const { game, key } = this.session
    const stored = await storeLimiter.take(() => game.read(signal), signal)
    const kept = log.keptMarks(key)
    const marks = [markOfStored(stored, key), ...takeOverFactsOf(stored?.state, key).carried]
    const hasKeptMark = marks.some(
      (mark) => mark?.owner === serverId && kept.some((each) => isSameCheckpoint(each, mark.checkpoint)),
    )
    // A crash may have hidden that the logout was stored, and the player has gone on elsewhere.
    const [move] = kept[0] ? log.since(key, kept[0]) : []
    return (
      hasKeptMark ||
      (move !== undefined && showsLogoutAfter(openingsOf(stored?.state), replica(), move.madeAtMs))
    )
  }

  /**
   * Finds out whether the stored save has no mark of this server, so that nobody will ask for the undo of its moves. That
   * happens when a crash hides that a logout was stored, and another server loads the save. For as long as the player stays
   * there, the unsaved insertions would otherwise stay out of reach, and no backup would be consistent.
   */
  private async checkIfSuperseded(signal: AbortSignal): Promise<void> {
    const { host, journal, log, serverId, storeLimiter } = this.parts
    const { game, key } = this.session
    if (!log.isUnreconciled(key) || !log.hasMoves(key) || log.remoteMark(key)) return
    const newest = log.newestMark(key)
    const stored = await storeLimiter
      .take(() => game.read(signal), signal)
      .finally(() => this.session.requireNotEnded())
    const mark = markOfStored(stored, key)
    // A game in another process keeps its carried marks outside the state.
    if (mark?.kind !== 'embedded' || log.newestMark(key) !== newest) return
    if ([mark, ...takeOverFactsOf(stored?.state, key).carried].some(({ owner }) => owner === serverId)) return
    // A failover may yet lose the save that was read, so the moves become final only if that frees an unsaved insertion.
    if (log.insertions?.has(key)) {
      host.requireWritable()
      changeMarks(journal, [log.settling(key)])
    }
    log.noteSuperseded(key)
  }

  /** Lets a login go before the sessions of a lent `open`, and returns how long that took. @throws SaveInUseError */
  private async giveLoginsPrecedence(untilMs: number, signal: AbortSignal): Promise<number> {
    const { notices } = this.channel
    const { clock } = this.parts.host.environment
    const sinceMs = clock.monotonicMs()
    if (this.options.isLent) await notices.broadcast(this.session.key, this.session.id, signal)
    else if (!this.options.ifOffline) await notices.endLentSessions(this.session.key, untilMs, signal)
    return clock.monotonicMs() - sinceMs
  }

  /** @throws SaveUnverifiableError */
  private refuseOutdated(mark: SaveMark): void {
    if (!isAcceptedBy(this.options.accept, mark)) this.parts.outdated.refuse(mark, this.whyUncorrected)
  }

  /** @throws SaveUnverifiableError */
  private admitOutdated(mark: SaveMark): void {
    this.refuseOutdated(mark)
    this.parts.outdated.loaded(mark)
    this.session.inherited.report({ serverId: mark.owner, outcome: 'outdated', undone: [], corrections: [] })
  }

  /** @throws SaveDamagedError, InvalidArgumentError */
  private adopt(loaded: LoadedSave): Contents {
    const { debts, state } = unwrapState(loaded.state, this.session.key)
    debts.push(...correctionsOf(loaded.returned))
    this.session.writer.handle({ kind: 'loaded', mark: loaded.mark, logsOutBlind: this.logsOutBlind() })
    this.session.inherited.adopt(loaded)
    this.session.snapshots.notes.loaded(loaded)
    const version = gameVersionOf(loaded.state)
    if (this.options.isOpaque) this.session.snapshots.version = version
    return { state, debts, version }
  }

  /**
   * Whether the logout may do without a read. Only a player's save lists its logouts. A write that passes through the game's own code
   * may lose saves, or be repeated, so that its error says nothing about an earlier attempt.
   */
  private logsOutBlind(): boolean {
    const { game, key } = this.session
    const store = jointSaveOf(this.options.write)?.store
    const isDirect = store !== undefined && !store.mayRepeatWrites
    return 'player' in scopeOfKey(key) && Boolean(game.stores?.length) && isDirect
  }

  /**
   * Fences an absent owner by writing its save back under a mark of this session. That precedes `apply`, which is called
   * only once, so that the login can start over if the owner has saved again. Returns false in that case.
   */
  private async claim({ debts, state, version }: Contents, mayRepeat: boolean): Promise<boolean> {
    this.session.step('take-over')
    const save = this.session.snapshots.claimOf(state, debts, version)
    await save.durable()
    try {
      await this.session.writer.write(save).catch(async (error: unknown) => {
        // A store may report a conflict like any other failure, so only a read tells the two apart.
        await this.session.writer.resolveDoubt()
        if (!this.session.writer.saved) throw error
      })
    } catch (error) {
      if (this.session.state === 'loading' && mayRepeat) return false
      this.parts.owners.resetWait(this.session.key)
      throw error
    }
    this.parts.logger.info(
      { scope: this.session.key, serverId: this.session.writer.loaded?.owner },
      'a save was taken over',
    )
    return true
  }

  private async apply({ debts, state }: Contents, corrections: readonly SaveCorrection[]): Promise<void> {
    const { options } = this
    const { game, inventory } = this.session
    const give: SaveApplyContext['give'] = (item, amount, by) => {
      if (!isLoggingIn(this.session.state)) throw new InvalidArgumentError('give() works only during apply()')
      inventory.give(item, amount, by)
    }
    // A game's own `apply` would overwrite the items of the other session, whereas a described state does not exist before it.
    if (!options.isDescribed) inventory.custody.claimAtLogin({ mustBeNew: false })
    await game.apply((context) => options.apply(state, { ...context, give }))
    inventory.custody.claimAtLogin({ mustBeNew: options.isDescribed === true })
    for (const debt of [...debts, ...corrections]) inventory.owe(debt)
  }
}
