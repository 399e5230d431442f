/**
 * A snapshot becomes a save when it gets a *mark*, its position in the undo log of its player or chunk (the *scope*). A
 * *fenced* scope refuses operations. A *cut* stores the saves of several sessions atomically, after a *deal* has moved
 * items between them.
 */

import { InvalidArgumentError } from '../../base/model/errors.js'
import { contentHash } from '../../base/util/content-hash.js'
import { isThenable } from '../../base/util/host-callback.js'
import { strictJson } from '../../base/util/strict-json.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import type { CheckpointScope } from '../../durable/checkpoints/scope.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { beginMark } from '../../items/checkpoints/marking.js'
import { IF_FIELD_IS_NEW, termsOf } from '../core/game-terms.js'
import {
  lostInsertionsField,
  type SaveDebt,
  type SaveEnvelope,
  takeOverFactsOf,
  wrapState,
} from '../core/save-envelope.js'
import { makeSaveMark, parseSaveMark, type SaveMark } from '../core/save-mark.js'
import type { SavePolicy } from '../core/save-policy.js'
import { isOver, type SessionState } from '../core/session-machine.js'
import { PlayerDeals } from '../groups/player-deals.js'
import type { InheritedMarks } from '../handover/inherited-marks.js'
import { type Holdings, reportOutflow } from '../inventory/outflow.js'
import { describeOverdraft, newOverdraft } from '../inventory/overdrafts.js'
import type { SavedStock } from '../inventory/saved-stock.js'
import type { SessionInventory } from '../inventory/session-inventory.js'
import type { CheckedSaveOptions, RequestedCopy, SaveMoment } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { CapturedSave } from '../writing/save-writer.js'
import type { MarkWait } from './mark-wait.js'
import type { StandIns } from './stand-ins.js'
import { SupportNotes } from './support-notes.js'

/** The most saves that can be under way at once: an ordinary one, that of a backup, two cuts and a logout. */
const MAX_UNCONFIRMED = 5

type MarkedSave = Pick<CapturedSave, 'holdings' | 'mark'>

/** The game's state at one moment. It needs a mark before the scope's next operation. */
export interface Snapshot {
  /** The state in its envelope as JSON. */
  readonly json: string
  readonly holdings: Holdings
  readonly moment: SaveMoment
  /**
   * Whether all provisional withdrawals are finished. Otherwise a compensation could still be logged later, even in a
   * fenced scope.
   */
  readonly isSettled: boolean
  /** Whether this is a last snapshot that any server may load without asking this one. */
  readonly isClean: boolean
}

/** A snapshot with its mark. */
export interface Capture extends CapturedSave {
  readonly json: string
  readonly durable: () => Promise<void>
}

/** The session whose state is captured. */
export interface CapturedSession {
  readonly id: string
  readonly key: string
  readonly scope: CheckpointScope
  readonly policy: SavePolicy
  readonly state: SessionState
  readonly inherited: InheritedMarks
  readonly inventory: SessionInventory
  readonly markWait: MarkWait
  readonly standIns: StandIns
}

/**
 * Turns a last snapshot into an open one for a cut. Another server could load a clean save without asking, and its
 * first write would make a retry of the cut fail, which ends all the cut's sessions.
 */
export function leftOpen(last: Snapshot): Snapshot {
  return last.isClean ? { ...last, isClean: false, moment: { ...last.moment, isLast: false } } : last
}

/** Takes the snapshots of one session, gives them their marks, and compares the live state with the stored one. */
export class SessionSnapshots {
  readonly notes: SupportNotes
  /** The latest save that is known to be stored. */
  stored: MarkedSave | undefined
  /** The last `MAX_UNCONFIRMED` saves that have followed it, any of which may be the stored one by now. */
  unconfirmed: readonly MarkedSave[] = []
  /** Whether the game's `snapshot` is running. */
  isTaking = false
  /** The JSON of the latest snapshot once that is stored, which lets an autosave see that nothing has changed. */
  private savedJson: string | undefined
  /** The game's state and the content of its inventory at the previous capture. */
  private previous: { readonly state: string; readonly stock: SavedStock } | undefined
  private deals: PlayerDeals | undefined
  private hasReportedOverdraft = false
  /** The version under which the state is stored. */
  version: number | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly session: CapturedSession,
    private readonly options: CheckedSaveOptions,
  ) {
    this.version = options.version
    const player = 'player' in session.scope ? { identityComponent: options.identityComponent } : undefined
    this.notes = new SupportNotes(parts, session.id, player)
  }

  /** Returns the recorder of the session's deals for the ledger, or undefined unless this is a player. */
  countDeals(): PlayerDeals | undefined {
    const { notes, parts, session } = this
    if (!('player' in session.scope) || !parts.recorder) return undefined
    this.deals ??= new PlayerDeals(parts, parts.recorder.deals, {
      key: session.key,
      inventory: session.inventory,
      hasEnded: () => isOver(session.state),
      miscounted: () => notes.missedDeal(),
    })
    return this.deals
  }

  /** Takes a snapshot. A last one also fences the scope. @throws what the game's `snapshot` throws; InvalidArgumentError */
  take(occasion: Omit<SaveMoment, 'timeMs'>): Snapshot {
    const { freedIds, host, log, unfinishedWithdrawals } = this.parts
    const { inventory, key, scope } = this.session
    const { isLast } = occasion
    inventory.settle()
    // A provisional withdrawal may still be compensated, and then the next server has to hear of it.
    const isSettled = unfinishedWithdrawals(key).length === 0
    if (isLast && isSettled) this.notes.ended()
    const { json, state } = this.serialise()
    this.savedJson = undefined
    const stock = this.requireInventoryIn(state, inventory)
    if (isLast) log.fence.close(key, scope)
    if (isLast) this.parts.spreadMoves()
    // Every save asks about the freed ids, so that the answer is up to date for the last one.
    const isClean = freedIds.areKnownEverywhere(key) && isSettled && isLast
    const holdings = this.holdings(stock)
    const checkedTime = this.parts.checkedClock.checkedTime()
    const moment = { timeMs: host.environment.clock.wallMs(), checkedTime, ...occasion }
    return { json, holdings, moment, isSettled, isClean }
  }

  /** @throws as `beginMark` */
  mark({ holdings, isClean, json, moment }: Snapshot): Capture {
    const save = this.marked(JSON.parse(json), isClean)
    if (isClean) this.announceLogout(save.mark)
    this.unconfirmed = [...this.unconfirmed.slice(1 - MAX_UNCONFIRMED), { holdings, mark: save.mark }]
    return { ...save, json, holdings, moment }
  }

  /**
   * Lets the next login claim the save, and tells one that finds an earlier save to wait for this server. A save that carries marks needs their
   * handover first.
   */
  private announceLogout(mark: SaveMark): void {
    const isOfUse = this.options.claim !== undefined || this.needsLogoutKnown
    if (!isOfUse || this.session.inherited.carried.length > 0) return
    this.parts.numbers.recordLogout({ mark, gameVersion: this.version ?? 0 })
    this.parts.spreadMoves()
  }

  /** A take-over does not ask this server, so only the mesh can tell it that a failover has lost the logout. */
  private get needsLogoutKnown(): boolean {
    return this.session.policy.allowsTakeOver && this.options.onlyMeshStore === true
  }

  /** Nobody may claim a save that carries marks, so its logout is recorded under an open mark. */
  private confirmLogout({ mark, state }: CapturedSave): void {
    const isClaimable = takeOverFactsOf(state, this.session.key).carried.length === 0
    const logout = {
      mark: isClaimable ? mark : this.saveMarkOf(mark.checkpoint, false),
      gameVersion: this.version ?? 0,
    }
    this.parts.numbers.recordLogout(logout, { isStored: true })
  }

  /** As `mark`, without the journal. */
  standIn({ holdings, isClean, json, moment }: Snapshot): Capture {
    const { standIns } = this.session
    const copies = moment.copies?.map((copy) =>
      standIns.isAfterAnchor(parseSaveMark(copy.mark)!.checkpoint)
        ? { ...copy, mark: this.aliasMark().text }
        : copy,
    )
    const mark = this.aliasMark(isClean)
    this.unconfirmed = [...this.unconfirmed.slice(1 - MAX_UNCONFIRMED), { holdings, mark }]
    return {
      state: JSON.parse(json),
      json,
      mark,
      durable: () => Promise.resolve(),
      outcomes: this.session.inherited.unsaved,
      holdings,
      moment: { ...moment, ...(copies && { copies }) },
      isStandIn: true,
    }
  }

  confirmed(save: CapturedSave): void {
    const { holdings, mark } = save
    if (mark.isClean && !save.isStandIn && this.needsLogoutKnown) this.confirmLogout(save)
    this.reportOverdraft(this.stored?.holdings, holdings)
    this.stored = { holdings, mark }
    this.unconfirmed = this.unconfirmed.slice(this.unconfirmed.findIndex((each) => each.mark === mark) + 1)
  }

  /** Outside a deal such a count is saved, because rolling back only the payer would create what the payee has got. */
  private reportOverdraft(before: Holdings | undefined, after: Holdings | undefined): void {
    if (this.hasReportedOverdraft || !before || !after) return
    const overdraft = newOverdraft(before.stock.tallies, after.stock.tallies)
    if (!overdraft) return
    const { key } = this.session
    this.hasReportedOverdraft = true
    this.parts.alert(
      { scope: key, item: overdraft.item },
      `${describeOverdraft(key, overdraft)}, and is saved like that. If that has paid for something, the game has created items; check a count before you subtract from it`,
    )
  }

  /** Gives a mark of this session to the save that it has loaded. @throws as `beginMark` */
  claimOf(state: unknown, debts: readonly SaveDebt[], version: number): Omit<Capture, 'json'> {
    return this.marked(this.envelope(state, debts, version), false)
  }

  /**
   * Takes a snapshot for `keepCopy()`. Its mark only orders the ledger's lines, is never committed, and is durable
   * before the next save's.
   */
  copy(): Omit<RequestedCopy, 'reason'> {
    const copied: unknown = JSON.parse(this.serialise().json)
    const mark = this.session.standIns.areDue ? this.aliasMark() : this.marked(copied, false).mark
    return { state: copied, mark: mark.text, timeMs: this.parts.host.environment.clock.wallMs() }
  }

  /** The bytes that a save would have now. @throws as `take` */
  measure(): number {
    const { json } = this.serialise()
    // A save also fails if its containers cannot be counted, or are shared.
    this.session.inventory.stock()
    return Buffer.byteLength(json)
  }

  /** The game's state alone, without the checks of a save. @throws what the game's `snapshot` throws */
  stateAsJson(): string | undefined {
    this.isTaking = true
    try {
      return JSON.stringify(this.options.snapshot())
    } finally {
      this.isTaking = false
    }
  }

  /** Records that this save is stored, and that no later snapshot has been taken. */
  caughtUp({ json }: Capture): void {
    this.savedJson = json
  }

  /** Whether the stored save is known to equal the live state. */
  isUnchanged(): boolean {
    const { savedJson, stored } = this
    if (savedJson === undefined || !stored) return false
    try {
      // Once the disk works, an ordinary save replaces a stand-in, which cannot be told from earlier ones.
      const hasNoMove =
        this.parts.log.isUnchangedSince(stored.mark.checkpoint) || this.isStoredAtAnchor(stored)
      return hasNoMove && this.serialise().json === savedJson
    } catch {
      // The save that follows fails in the same way, and reports it.
      return false
    }
  }

  private isStoredAtAnchor({ mark }: MarkedSave): boolean {
    const { standIns } = this.session
    return standIns.areDue && standIns.isAnchor(mark.checkpoint)
  }

  /** Whether the operation inserts items that the stored save may lack. */
  isUncovered(operation: ScopedOperation): boolean {
    if (!this.previous) return false
    const isStored = this.savedJson !== undefined
    return isStored
      ? !this.previous.stock.covers(operation)
      : operation.changes.some(({ deposited }) => deposited > 0)
  }

  /** `loaded` is the save with which the player goes on. It is compared with the `last` snapshot, or else with the live inventory. */
  reportOutflow(why: string, last: Snapshot | undefined, loaded = this.stored): void {
    const { inventory } = this.session
    if (!loaded?.holdings) return
    try {
      reportOutflow(
        this.parts,
        loaded.mark,
        loaded.holdings,
        last?.holdings ?? this.holdings(inventory.lastStock()),
        why,
      )
    } catch (error) {
      this.parts.alert(
        { scope: this.session.key, error },
        `${why}, and the inventory of ${this.session.key} cannot be compared with it`,
      )
    }
  }

  private holdings(stock: SavedStock): Holdings {
    return { stock, debts: this.session.inventory.debts(), outcomes: this.session.inherited.unsaved }
  }

  private marked(state: unknown, isClean: boolean): Omit<Capture, 'json'> {
    const { parts, session } = this
    // Each retry would otherwise add a record to the queue of a journal that hangs.
    parts.disk.requireNotStuck()
    const writeDeals = this.deals?.beforeMark()
    const { durable, facts } = beginMark(parts, session.key, 'managed')
    return {
      state,
      mark: this.saveMarkOf(facts, isClean),
      durable: () => session.markWait.until(facts, durable(writeDeals)),
      outcomes: session.inherited.unsaved,
    }
  }

  private aliasMark(isClean = false): SaveMark {
    return this.saveMarkOf(this.session.standIns.nextMark(isClean), isClean)
  }

  private saveMarkOf(checkpoint: MarkFacts, isClean: boolean): SaveMark {
    const { serverId: owner } = this.parts
    return makeSaveMark({ kind: 'embedded', owner, session: this.session.id, isClean, checkpoint })
  }

  private envelope(
    state: unknown,
    debts: readonly SaveDebt[],
    version = this.version,
  ): SaveEnvelope<unknown> {
    // A take-over would not wait for operation ids that the undo of an earlier session has freed, so all hosts must
    // know of that first.
    const mayBeTakenOver =
      this.session.policy.allowsTakeOver && this.parts.freedIds.areKnownEverywhere(this.session.key)
    const { carried, lostInsertions } = this.session.inherited
    return {
      ...wrapState(state, debts, { mayBeTakenOver, carried }, this.notes.currentFacts(), version),
      ...lostInsertionsField(lostInsertions, debts),
    }
  }

  /** The state is serialised at once, so that a game which returns its live objects is safe too. */
  private serialise(): { readonly state: unknown; readonly json: string } {
    const { inventory } = this.session
    this.isTaking = true
    try {
      const state = this.options.snapshot()
      if (state === undefined || isThenable(state))
        throw new InvalidArgumentError('saves.open: snapshot() must return the state synchronously')
      const hints = this.options.isDescribed
        ? { ofNaN: IF_FIELD_IS_NEW, rebuilder: 'revive()' }
        : { rebuilder: 'apply()' }
      return { state, json: strictJson(this.envelope(state, inventory.debts()), hints) }
    } finally {
      this.isTaking = false
    }
  }

  /**
   * Returns the stock. Throws if the inventory has changed and the state has not, because saving such a state would make only the storages' side
   * of its moves final.
   */
  private requireInventoryIn(state: unknown, inventory: SessionInventory): SavedStock {
    const now = { state: contentHash(JSON.stringify(state)), stock: inventory.stock() }
    if (now.state === this.previous?.state && now.stock.differsFrom(this.previous.stock))
      throw new InvalidArgumentError(
        `not saved, because the inventory of ${this.session.key} has changed and ${termsOf(this.options).snapshot} has not; ${termsOf(this.options).remedyOfIgnoredItems}`,
      )
    // A probe costs two serialisations for each container, which is too much for the hundreds in a chunk.
    const ignored =
      'player' in this.session.scope &&
      inventory.findIgnored(now.stock, { state, asJson: () => this.stateAsJson() })
    if (ignored)
      throw new InvalidArgumentError(
        `not saved, because ${termsOf(this.options).snapshot} of ${this.session.key} lacks the items of the inventory ${JSON.stringify(ignored)}; ${termsOf(this.options).remedyOfIgnoredItems}`,
      )
    this.previous = now
    return now.stock
  }
}
