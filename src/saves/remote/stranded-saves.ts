import { holdsWithin } from '../../base/util/deadline.js'
import { remember } from '../../base/util/remember.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { MAX_SCOPES } from '../../durable/checkpoints/checkpoint-log.js'
import { readMark } from '../../durable/checkpoints/mark.js'
import { finalBelowOf } from '../../durable/checkpoints/scope-marks.js'
import { MAX_REQUEST_CLIENTS } from '../../durable/requests/request-log.js'
import type { Holder } from '../core/handover.js'
import { isClaimable, parseSaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'

/** The most saves that one answer names. */
const MAX_SAVES_PER_ANSWER = 32
/** A game that has not polled for this long no longer counts as a lender. */
const LENDER_TIMEOUT_MS = 30_000
/** A pass ends after this long without progress. That is longer than a game waits for a login that has claimed a save. */
const STALLED_MS = 45_000
/** The time that an engine gets to confirm the last save of a session before `doctor` names it. */
const LAST_SAVE_MS = 30_000
const POLL_MS = 100

/** Why a game has left a save as it is, and when it should look again. */
const RETRY_MS = {
  claimed: 1_000,
  'in-use': 5_000,
  failed: 30_000,
  unrelated: 30_000,
  missing: Number.POSITIVE_INFINITY,
}

export interface SkippedSave {
  /** The checkpoint by which the node has named the save. */
  readonly checkpoint: string
  readonly reason: keyof typeof RETRY_MS
  readonly problem?: string | undefined
  /** The mark of the session that has the save in use. */
  readonly session?: string | undefined
}

interface NamedSave {
  readonly scope: string
  readonly checkpoint: string
  /**
   * The checkpoints that this server still keeps. A save that does not descend from one of them may be in an old copy
   * of the store.
   */
  readonly expected: string[] | undefined
  /** The session that was reported as having the save in use, if its server has departed. */
  readonly ended: string | undefined
}

interface Lender {
  readonly instance: string
  readonly untilMs: number
  /** The saves that this game has left as they are, by scope, for as long as they are stranded. */
  readonly skipped: Map<string, SkippedSave & { readonly retryAtMs: number }>
}

interface SessionRegistry {
  isEmbedded(scope: string): boolean
  isReconciling(scope: string): boolean
}

/**
 * Tracks the *stranded* saves of games in other processes: their sessions seem to have ended without a last save, so
 * this server's undo log still has their *marks* (checkpoints) and the moves after them.
 *
 * The node cannot reach their store. It therefore names them to the *lenders*, the games that offer to reconcile saves
 * by opening and closing them. The journal does not record which game had a session, so after a restart every lender is
 * told of every such save, and decides by the game that the stored save names.
 */
export class StrandedSaves {
  /** By the name of the client. */
  private readonly lenders = new Map<string, Lender>()
  /** Set while a backup or a departure waits for the lenders to go through all saves. `fewest` is the lowest number left so far. */
  private pass: { readonly id: string | undefined; fewest: number; untilMs: number } | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly registry: SessionRegistry,
  ) {}

  has(scope: string): boolean {
    const { games, log } = this.parts
    if (!log.isUnreconciled(scope) || games.isPlayed(scope) || this.registry.isEmbedded(scope)) return false
    // A mark whose undo is complete (finalised) no longer shows what kind of session has made it.
    return log.remoteMark(scope) !== undefined || games.clientOf(scope) !== undefined || this.lenders.size > 0
  }

  /** Takes a lender's report, and returns the next saves that it should reconcile. @throws as `readMark` */
  async next({ client, instance }: Holder, reported: readonly SkippedSave[]): Promise<NamedSave[]> {
    const { isLogConfirmed, log, serverId } = this.parts
    const nowMs = this.nowMs()
    const before = this.lenders.get(client)
    // A restarted game may lend another store, or a repaired one.
    const skipped: Lender['skipped'] = before?.instance === instance ? before.skipped : new Map()
    remember(
      this.lenders,
      client,
      { instance, skipped, untilMs: nowMs + LENDER_TIMEOUT_MS },
      MAX_REQUEST_CLIENTS,
    )
    for (const skip of reported) {
      const { scope } = readMark(skip.checkpoint, serverId)
      remember(skipped, scope, { ...skip, retryAtMs: nowMs + RETRY_MS[skip.reason] }, MAX_SCOPES)
    }
    for (const [scope, { checkpoint, reason }] of skipped)
      if (
        !this.has(scope) ||
        (['missing', 'unrelated'].includes(reason) && log.newestMark(scope)?.text !== checkpoint)
      )
        skipped.delete(scope)

    const due = this.scopesOf(client).filter((scope) => {
      const skip = skipped.get(scope)
      return !skip || nowMs >= skip.retryAtMs || this.endedSession(skip) !== undefined
    })
    const movesFirst = new Set([
      ...due.filter((scope) => this.locksItems(scope)),
      ...due.filter((scope) => log.hasMoves(scope)),
      ...due,
    ])
    const named = [...movesFirst].slice(0, MAX_SAVES_PER_ANSWER).map((scope) => ({
      scope,
      checkpoint: log.newestMark(scope)!.text,
      expected: this.expectedOf(scope),
      ended: this.endedSession(skipped.get(scope)),
    }))
    return named.length > 0 && (await isLogConfirmed()) ? named : []
  }

  /**
   * Frees the marks up to a checkpoint that `next` has named, if the message that should have freed them was lost. The
   * game calls this after it has read a save of another server that descends from an `expected` checkpoint and needs
   * nothing from this one.
   * @throws as `readMark` and `changeMarks`
   */
  release(checkpoint: string): void {
    const { host, journal, log, serverId } = this.parts
    const { scope } = readMark(checkpoint, serverId)
    const newest = log.newestMark(scope)
    host.requireWritable()
    if (newest?.text !== checkpoint || !this.has(scope) || this.registry.isReconciling(scope)) return
    // Unlike a closed mark, a finalised one says nothing about the position at which its session has ended.
    changeMarks(journal, [
      { scope, marks: [{ ...newest, kind: 'finalised', stage: undefined, isKept: false }] },
    ])
  }

  /** Whether the save's unsaved insertions are withheld from others until it is reconciled. */
  locksItems(scope: string): boolean {
    return this.parts.log.insertions?.has(scope) === true
  }

  /** Whether the lenders should hurry. */
  get isAwaited(): boolean {
    return this.pass !== undefined && this.pass.fewest > 0 && this.nowMs() < this.pass.untilMs
  }

  /** Has the lenders look at every save once more, unless this id has had its pass. Returns how many saves are left. */
  advance(id?: string): number {
    if (id === undefined || this.pass?.id !== id) {
      for (const { skipped } of this.lenders.values())
        for (const [scope, { reason }] of skipped) if (reason !== 'missing') skipped.delete(scope)
      this.pass = { id, fewest: Number.POSITIVE_INFINITY, untilMs: 0 }
    }
    return this.left()
  }

  /** How many saves the present pass is still waiting for. */
  left(): number {
    const { size } = this.pending()
    if (this.pass && size < this.pass.fewest)
      Object.assign(this.pass, { fewest: size, untilMs: this.nowMs() + STALLED_MS })
    return this.isAwaited ? size : 0
  }

  /** Starts a pass, and waits until it ends or the time is up. */
  async reconcileWithin(timeoutMs: number): Promise<void> {
    this.advance()
    await holdsWithin(this.parts.host.environment, () => this.left() === 0, timeoutMs, POLL_MS)
  }

  /** The saves that may lack moves, and that no game is about to reconcile. */
  get neglected(): { readonly scopes: readonly string[]; readonly remedy: string } | undefined {
    const { games, log } = this.parts
    const pending = this.pending()
    const mayBeSaving = (scope: string) => {
      const game = games.clientOf(scope)
      return game?.hasEnded === true && this.nowMs() - game.heardMs < LAST_SAVE_MS
    }
    const scopes = this.all().filter(
      (scope) => log.hasOpenMoves(scope) && !pending.has(scope) && !mayBeSaving(scope),
    )
    return scopes.length === 0 ? undefined : { scopes, remedy: this.remedy(scopes)! }
  }

  /** What an operator can do about the stranded ones among these scopes, or undefined if there are none. */
  remedy(scopes: readonly string[] = this.all()): string | undefined {
    const stranded = scopes.filter((scope) => this.has(scope))
    if (stranded.length === 0) return undefined
    const lenders = this.activeLenders()
    const skips = lenders.flatMap(([, { skipped }]) => stranded.flatMap((scope) => skipped.get(scope) ?? []))
    const failed = skips.find(({ reason }) => reason === 'failed')
    if (failed) return `The game cannot reconcile them in its store: ${failed.problem ?? 'see its log'}`
    if (skips.some(({ reason }) => reason === 'unrelated'))
      return "The saves in the game's store show no trace of their last sessions here, so it may be an old copy. Start the game on the right store. If it has that, a client before 0.9.0 may have written them since, and settling them is safe"
    if (skips.some(({ reason }) => reason === 'in-use'))
      return 'Another game has some of them open, and reconciles those once it runs and reaches this server. If it is gone for good, retire its server, or let those players log in'
    if (this.pending().size > 0) return 'The game is reconciling them, which needs a majority of the voters'
    const ofEngine =
      'A save that the engine writes is reconciled only when its player logs in or its chunk is loaded'
    return lenders.length > 0
      ? `The store that the game has lent lacks them. ${ofEngine}`
      : `${ofEngine}. A Java game with a store reconciles its saves by itself while it runs, after its first login or lendStore`
  }

  /**
   * Returns `NamedSave.expected`, or undefined if any save will do: a first save may never have been stored, or an
   * operator has settled the moves.
   */
  private expectedOf(scope: string): string[] | undefined {
    const { log } = this.parts
    const marks = log.keptMarks(scope)
    const isSettled = finalBelowOf(marks) > 0 && !log.hasOpenMoves(scope)
    if (isSettled || marks.every(({ stage }) => stage === 'opening')) return undefined
    return marks.map(({ text }) => text)
  }

  private endedSession(skip: SkippedSave | undefined): string | undefined {
    const mark = parseSaveMark(skip?.session)
    return mark && this.parts.membershipOf(mark.owner) === 'departed' ? mark.text : undefined
  }

  private all(): string[] {
    return this.parts.log.unreconciled().filter((scope) => this.has(scope))
  }

  private scopesOf(client: string): string[] {
    return this.all().filter((scope) => {
      const game = this.parts.games.clientOf(scope)
      return !game || (game.client === client && isClaimable(game.mark))
    })
  }

  /** The saves that a lender has yet to look at, or will reconcile unless the login that has claimed them does. */
  private pending(): Set<string> {
    return new Set(
      this.activeLenders().flatMap(([client, { skipped }]) =>
        this.scopesOf(client).filter((scope) => {
          const skip = skipped.get(scope)
          return !skip || skip.reason === 'claimed' || this.endedSession(skip) !== undefined
        }),
      ),
    )
  }

  private activeLenders(): [string, Lender][] {
    return [...this.lenders].filter(
      ([client, { instance, untilMs }]) =>
        this.nowMs() < untilMs && !this.parts.games.isReplaced({ client, instance }),
    )
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
