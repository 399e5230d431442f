import { assertInvariant } from '../../base/model/errors.js'
import { armLimit } from '../../base/util/deadline.js'
import { callHost } from '../../base/util/host-callback.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { correctionsOf, type FinishedHandover, isOfOutdatedSave } from '../core/handover.js'
import type { SaveCorrection, SaveReconciliation } from '../core/save-correction.js'
import { type LostInsertion, lostInsertionsOf, type SaveDebt } from '../core/save-envelope.js'
import { isAcceptedBy, type SaveMark } from '../core/save-mark.js'
import type { CheckedSaveOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import { alertOfDropped, HandoverPauses, handOverCarried } from './carried-handover.js'
import type { HandoverChannel } from './handover-channel.js'
import type { LoadedSave } from './save-loader.js'
import { reportTakenBack } from './take-back.js'

/** How long a login or a take waits for the owners of carried marks that are linked again. */
const LOGIN_WAIT_MS = 500

/** The session whose save has inherited the marks. */
export interface InheritingSession {
  readonly key: string
  readonly signal: AbortSignal
  readonly inventory: { debts(): SaveDebt[] }
  /** Enters corrections into the live state, synchronously, and has it saved soon. */
  correctLate(corrections: readonly SaveCorrection[]): void
  /** See `undoByTake`. */
  undoByTake(insertion: LostInsertion): Promise<void>
  readonly queue: { save(): Promise<void> }
  closeUnattended(reason: Error): Promise<void>
}

/**
 * The marks of earlier sessions that a session is responsible for. A *mark* is a position in the undo log of its
 * *owner*, the server that wrote a save.
 *
 * After a take-over, every save *carries* the former mark until its owner has undone the moves that followed it. The
 * mark is dropped in the turn in which the owner's corrections enter the live state, so each save has exactly one of
 * the two (invariant U4). The owner and the game are told only once such a save is stored, because until then another
 * session could still inherit the same mark.
 */
export class InheritedMarks {
  /** At most `MAX_CARRIED_MARKS`. */
  carried: readonly SaveMark[] = []
  /** The outcomes that the live state contains and the stored save lacks. */
  unsaved: readonly FinishedHandover[] = []
  /** Those of `unsaved` that a store has been given. */
  private sent: readonly FinishedHandover[] = []
  /** The reports that wait for the end of the login, or undefined after that. */
  private deferredReports: SaveReconciliation[] | undefined = []
  /** Those of the loaded save, and of the corrections of its marks. */
  lostInsertions: readonly LostInsertion[] = []
  /** One for each carried mark whose handover is under way. */
  private readonly pauses = new Map<SaveMark, HandoverPauses>()
  /** The debts that each late correction has left, since `undoByTake` may pay them before a save is stored. */
  private readonly debtsAfter = new WeakMap<FinishedHandover, readonly SaveDebt[]>()

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    private readonly session: InheritingSession,
    private readonly options: Pick<CheckedSaveOptions, 'accept' | 'isLent' | 'onReconciled'>,
  ) {}

  adopt({ carried, handover, returned, state }: LoadedSave): void {
    assertInvariant(
      carried.every(({ owner }) => owner !== this.parts.serverId),
      'U4',
      'a server must reconcile its own carried mark before it makes a new one',
    )
    this.carried = carried
    this.unsaved = [returned, handover].filter((outcome) => outcome !== undefined)
    this.lostInsertions = [...lostInsertionsOf(state), ...this.unsaved.flatMap(insertionsOf)]
  }

  /** Adds an outcome that has entered the live state during the login. */
  corrected(outcome: FinishedHandover): void {
    this.unsaved = [...this.unsaved, outcome]
  }

  /**
   * Reconciles the carried marks in the background, which is safe once a stored save has fenced their owners. The promise
   * gives a moment to owners that are back, and to the tallies of those that are gone, so that the player cannot spend what is about to be corrected.
   */
  async reconcile(justTakenOver: SaveMark | undefined): Promise<void> {
    const { linkTo, membershipOf } = this.parts
    const expected = this.carried.flatMap((mark) => {
      const pauses = new HandoverPauses()
      this.pauses.set(mark, pauses)
      const reconciling = this.reconcileOne(mark, pauses).finally(() => {
        this.pauses.delete(mark)
        pauses.end()
      })
      const isAnswered = linkTo(mark.owner) || membershipOf(mark.owner) === 'departed'
      return mark !== justTakenOver && isAnswered ? [reconciling] : []
    })
    await this.awaitBriefly(expected)
  }

  /**
   * Asks at once for the corrections that may have become known, or returns undefined if none can have. A lost server's unsaved
   * insertions are no longer withheld, and come within reach when its tallies do. The player must not take them first.
   */
  catchUp(): Promise<void> | undefined {
    if (this.carried.length === 0) return undefined
    const { heardServers, membershipOf } = this.parts
    const asked = this.carried.flatMap((mark) => {
      const mayBeAnswered = membershipOf(mark.owner) === 'departed' || heardServers().includes(mark.owner)
      return (mayBeAnswered && this.pauses.get(mark)?.askNow()) || []
    })
    return asked.length === 0 ? undefined : this.awaitBriefly(asked)
  }

  private async awaitBriefly(work: readonly Promise<void>[]): Promise<void> {
    if (work.length === 0) return
    await new Promise((resolve) => {
      const disarm = armLimit(this.parts.host.environment.scheduler, { timeoutMs: LOGIN_WAIT_MS }, resolve)
      void Promise.all(work).finally(disarm).then(resolve)
    })
  }

  /** A store is about to get a save with these outcomes. */
  sending(outcomes: readonly FinishedHandover[]): void {
    this.sent = this.unsaved.filter((outcome) => outcomes.includes(outcome) || this.sent.includes(outcome))
  }

  /** A corrected save may be stored although no answer has said so, and no later login would then name its moves. */
  ended(): void {
    for (const outcome of this.sent) {
      if (!this.unsaved.includes(outcome) || outcome.state !== 'reconciled') continue
      const { corrections, isAnew = false, uncorrected } = outcome
      if (uncorrected?.length)
        reportTakenBack(
          this.parts,
          this.session.key,
          { corrections, uncorrected },
          { isAnew, isInDoubt: true },
        )
    }
  }

  /** Tells the owners and the game of these outcomes, now that a stored save contains them. */
  stored(outcomes: readonly FinishedHandover[]): void {
    const fresh = this.unsaved.filter((outcome) => outcomes.includes(outcome))
    this.unsaved = this.unsaved.filter((outcome) => !outcomes.includes(outcome))
    for (const outcome of fresh) {
      const debts = this.debtsAfter.get(outcome) ?? this.session.inventory.debts()
      this.channel.keptPayments.stored(outcome.mark, debts)
      void this.channel.ask({ step: 'release', mark: outcome.mark, offset: 0 })
      this.announce(outcome)
    }
  }

  /** Delivers the deferred reports, now that the game has a player to tell. */
  loggedIn(): void {
    const reports = this.deferredReports ?? []
    this.deferredReports = undefined
    for (const report of reports) this.report(report)
  }

  /** Goes on in the background. A login waits a moment for it, since a player could otherwise leave each time before it has ended. */
  undoLostInsertions(insertions = this.lostInsertions): Promise<void> {
    return this.awaitBriefly(
      this.options.isLent ? [] : insertions.map((each) => this.session.undoByTake(each)),
    )
  }

  private async reconcileOne(mark: SaveMark, pauses: HandoverPauses): Promise<void> {
    const { signal } = this.session
    const handover = await handOverCarried(this.parts, this.channel, mark, {
      accept: this.options.accept,
      pauses,
      signal,
    })
    // The owner also answers "outdated" if a later session has taken this save over and reconciled the mark. Saving
    // would then end this session.
    if (handover && isOfOutdatedSave(handover)) await this.session.queue.save().catch(() => undefined)
    if (!handover || signal.aborted) return
    const { accept, isLent } = this.options
    if (isLent && handover.state === 'owner-retired') return
    const refusal =
      isOfOutdatedSave(handover) && !isAcceptedBy(accept, mark) && this.parts.outdated.refusal(mark)
    // The save keeps the mark, so that every later login is refused too until somebody accepts it.
    if (refusal) return void this.session.closeUnattended(refusal)
    this.carried = this.carried.filter((other) => other !== mark)
    this.unsaved = [...this.unsaved, handover]
    const insertions = insertionsOf(handover)
    this.lostInsertions = [...this.lostInsertions, ...insertions]
    this.session.correctLate(correctionsOf(handover))
    this.debtsAfter.set(handover, this.session.inventory.debts())
    await this.undoLostInsertions(insertions)
  }

  private announce(outcome: FinishedHandover): void {
    const serverId = outcome.mark.owner
    if (outcome.state === 'reconciled') {
      const { corrections, isAnew = false, uncorrected, undone } = outcome
      if (uncorrected) reportTakenBack(this.parts, this.session.key, { corrections, uncorrected }, { isAnew })
      if (corrections.length + undone.length + (uncorrected?.length ?? 0) > 0)
        this.report({
          serverId,
          outcome: 'reconciled',
          undone,
          corrections,
          ...(uncorrected && { uncorrected }),
        })
      return
    }
    if (outcome.isOutdated) this.parts.outdated.loaded(outcome.mark)
    else if (!isAcceptedBy(this.options.accept, outcome.mark))
      alertOfDropped(this.parts, outcome.mark, outcome.detail)
    this.report({ serverId, outcome: outcome.state, undone: [], corrections: [] })
  }

  report(report: SaveReconciliation): void {
    const { onReconciled } = this.options
    const { alert, host } = this.parts
    const scope = this.session.key
    if (this.deferredReports) this.deferredReports.push(report)
    else if (onReconciled)
      host.environment.scheduler.soon(() =>
        callHost(onReconciled, [jsonSafe(report)], (error) =>
          alert({ scope, error }, `onReconciled() of ${scope} failed: ${String(error)}`),
        ),
      )
  }
}

function insertionsOf(outcome: FinishedHandover): LostInsertion[] {
  if (outcome.state !== 'reconciled' || !outcome.isTallied) return []
  return outcome.corrections
    .filter(({ amount }) => amount < 0n)
    .map(({ amount, by, storage, text, world }) => ({ text, amount: -amount, by, storage, world }))
}
