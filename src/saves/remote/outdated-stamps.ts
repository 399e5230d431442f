import { SaveOwnerUnavailableError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { type MarkFacts, parseMark } from '../../durable/checkpoints/mark.js'
import type { Mark } from '../../durable/checkpoints/scope-marks.js'
import {
  type Doubt,
  judgeBySession,
  listDoubts,
  type MoveLine,
  type NetMove,
  netMoves,
  undoneSince,
} from '../../items/checkpoints/core/lacked-moves.js'
import { type LackedLines, readLackedLines } from '../../items/checkpoints/lacked-lines.js'
import { descendsFrom } from '../core/ancestry.js'
import type { FinishedHandover } from '../core/handover.js'
import type { DatedSave } from '../core/remote-save.js'
import type { SaveCorrection } from '../core/save-correction.js'
import { CONFIRMED_POSITION, makeSaveMark, type SaveMark } from '../core/save-mark.js'
import type { SaveNumber } from '../core/save-number.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import type { EngineSession } from '../handover/save-numbers.js'
import { reportTakenBack, takeBackFrom } from '../handover/take-back.js'
import type { SaveParts } from '../save-parts.js'

const LEARN_NUMBERS_MS = 5_000
/** A game that is running polls its node several times within these attempts. */
const PLAYED_ATTEMPTS = 20
const PLAYED_PAUSE_MS = 100

/** Hands a session over at the position in its mark, which ends it and undoes its later moves. */
export type EndSession = (session: SaveMark) => Promise<FinishedHandover | undefined>

/**
 * Finds and corrects the outdated saves of engines. A refusal would come too late for those, because the engine has loaded
 * the items before it asks.
 */
export class OutdatedStamps {
  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
  ) {}

  /** Whether the owner of a closed save has since loaded or handed over another. An owner that is silent counts as a no. */
  async isKnownToOwner(mark: SaveMark): Promise<boolean> {
    const answer = await this.channel.ask({ step: 'fence', mark, offset: 0 })
    return answer?.status === 'unverifiable' && answer.isOutdated === true
  }

  /**
   * Reads what the save lacks. Unless that is in doubt, it first ends the sessions that have made those moves, so that they make
   * no more, and so that their unconfirmed ones are undone exactly.
   * @throws DiskError, and what `end` throws
   */
  async lackedBy(save: DatedSave, end: EndSession): Promise<LackedLines> {
    const { mark, number } = save
    const readLines = () =>
      readLackedLines(this.parts, {
        checkpoint: mark.checkpoint,
        owner: mark.owner,
        sinceMs: number.openedMs,
        lacks: judgeBySession({ ...mark, ...number }),
        mayBeAbandoned: undoneSince(number.openedMs),
        isOfSession: true,
      })
    const read = async () => this.withDoubtsOfSiblings(save, await readLines())
    // The corrected session has to outnumber those that have no line too, or it would itself count as outdated.
    const [before] = await Promise.all([read(), this.parts.learnNumbers(LEARN_NUMBERS_MS)])
    const sessions = this.sessionsToEnd(save, before)
    if (before.doubts.length > 0 || sessions.length === 0) return before
    await this.endAll(sessions, end)
    return read()
  }

  /** Ends the later sessions of a save that is accepted in spite of doubts. It must not wait for a server that is away. */
  async endReachable(save: DatedSave, lacked: LackedLines, end: EndSession): Promise<void> {
    const sessions = this.sessionsToEnd(save, lacked)
    await this.endAll(
      sessions.filter(({ owner }) => this.canReach(owner)),
      end,
      save.mark,
    )
  }

  /**
   * Returns the number that a save without a stamp follows while first sessions of its player are open elsewhere. Nobody is reset while
   * playing, so beside a game that is heard from after this login, the save is a copy and its session a twin. If those sessions are over, as after
   * a crash, the save ends and outnumbers them, and gives nothing up.
   * @throws SaveOwnerUnavailableError while it is not known which of these holds, and what `end` throws
   */
  async numberBeside(firsts: readonly EngineSession[], end: EndSession): Promise<SaveNumber> {
    const { line } = firsts[0]!
    const { host, membershipOf } = this.parts
    const sessions = firsts
      .map(({ checkpoint }) => atConfirmedPosition(checkpoint))
      .filter(({ owner }) => membershipOf(owner) !== 'departed')
    for (let attempt = 1; ; attempt++) {
      const answers = await Promise.all(
        sessions.map((mark) => this.channel.ask({ step: 'is-played', mark, offset: 0 })),
      )
      if (answers.some((answer) => answer?.status === 'in-use')) return { line, number: 0 }
      const silent = sessions.find((_, index) => answers[index]?.status !== 'done')
      if (!silent) break
      const isUnreachable = answers.includes(undefined)
      if (isUnreachable || attempt === PLAYED_ATTEMPTS)
        throw new SaveOwnerUnavailableError(
          { scope: silent.checkpoint.scope, serverId: silent.owner, mark: silent.text },
          isUnreachable ? 'unreachable' : 'busy',
          'it has no stamp, although a first session has just begun there and may still be played; try again for about three minutes',
        )
      await pause(host.environment.scheduler, PLAYED_PAUSE_MS)
    }
    await this.endAll(sessions, end)
    return { line, number: 1 }
  }

  /**
   * This server's *stray* session, which has an earlier number of the save's line, but is no ancestor of the save. It is the first of
   * those that have resumed each other, and counts only if unconfirmed moves have followed its mark. Without the evidence of the
   * ancestry or of a twin, this server has merely missed a logout, and the save contains the moves.
   */
  strayOf({ mark, number }: DatedSave): SaveMark | undefined {
    const { log, numbers, serverId } = this.parts
    const { scope } = mark.checkpoint
    if (mark.owner === serverId || !log.hasOpenMoves(scope)) return undefined
    const mayBeAncestor = ({ madeMs, saveNumber, text }: Mark) =>
      saveNumber?.line !== number.line ||
      (descendsFrom(number.ancestry, { checkpoint: text, number: saveNumber.number }) ??
        !numbers.hasTwin({ madeMs, scope, text }, saveNumber))
    const marks = log.keptMarks(scope)
    const stray = marks[marks.findLastIndex(mayBeAncestor) + 1]
    if (!stray || stray.saveNumber!.number >= number.number || !log.hasOpenMoves(scope, stray))
      return undefined
    return atConfirmedPosition(stray.text)
  }

  /** The first save of the next session would otherwise make the stray's moves final. */
  async endStray(save: DatedSave, end: EndSession): Promise<void> {
    const stray = this.strayOf(save)
    if (!stray) return
    const outcome = await end(stray)
    if (outcome?.state === 'reconciled') this.release(stray)
    const { scope } = stray.checkpoint
    const isUndone = outcome?.state === 'reconciled' && outcome.corrections.length === 0
    const finding = isUndone
      ? "That session's unconfirmed moves have been undone. Unless the save was reset on purpose, its confirmed deposits may exist twice"
      : 'Not all moves of that session could be undone, so items may be doubled or lost'
    const message = `the save of ${scope} does not descend from the last session on this server. ${finding}`
    this.parts.outdated.reportLoss(isUndone ? 'outdated' : 'doubled', { scope }, message)
  }

  /**
   * A save without a stamp is a new one or a copy from before the first session, which only an operator can tell apart. That
   * also goes for one that has become a twin, and a client that stores no number escapes its correction.
   */
  reportUnstamped(scope: string, given: SaveNumber): void {
    const recorded = this.parts.numbers.of(scope)
    if (recorded.length === 0) return
    const finding = recorded.some(({ line, number }) => line === given.line && number === given.number)
      ? 'while its first session was open on another server. It counts as a second login, so its session ends, and its save has to give up what the first one has deposited'
      : 'although a save with one has been stored. Unless it was reset on purpose, this is a copy from before its first session, and what it has deposited since may exist twice'
    this.parts.outdated.reportLoss('outdated', { scope }, `${scope} was opened without a stamp, ${finding}`)
  }

  /**
   * A game takes a refusal as final, so a save waits if the return of some servers may settle every doubt. That includes what a
   * keeper's copy of their ledgers lacks.
   * @throws SaveOwnerUnavailableError
   */
  requireNobodyAwaited(mark: SaveMark, doubts: readonly Doubt[]): void {
    const away = doubts.filter(({ isAway }) => isAway).map(({ serverId }) => serverId)
    if (!doubts.every(({ serverId }) => away.includes(serverId))) return
    this.parts.outdated.waits(mark, away[0]!)
    throw new SaveOwnerUnavailableError(
      { scope: mark.checkpoint.scope, serverId: away[0]!, mark: mark.text },
      'unreachable',
      `it is an outdated copy, and its correction needs all ledgers: ${listDoubts(doubts)}`,
    )
  }

  /** The highest number of the save's line so far. The corrected save is level with all of those sessions, and has to follow them. */
  latestNumber({ mark, number }: DatedSave, lines: readonly MoveLine[]): SaveNumber {
    const known = this.parts.numbers.of(mark.checkpoint.scope).filter(({ line }) => line === number.line)
    const all = [...known.map((each) => each.number), ...lines.map(({ place }) => place!.session)]
    return { line: number.line, number: all.reduce((most, each) => Math.max(most, each), number.number) }
  }

  /** Returns what the save has to give up, and tells the operator of that and of the rest. */
  correct(
    { scope }: MarkFacts,
    moves: readonly NetMove[],
    held: ReadonlyMap<string, bigint>,
  ): { readonly corrections: SaveCorrection[]; readonly isExact: boolean } {
    const takenBack = takeBackFrom(this.parts, scope, moves, held)
    reportTakenBack(this.parts, scope, takenBack)
    return { corrections: takenBack.corrections, isExact: takenBack.uncorrected.length === 0 }
  }

  /**
   * A session that began from the same save on another server may have been handed over before this one began. The save then
   * has its moves that could not be undone as corrections, which no line shows.
   */
  private withDoubtsOfSiblings({ mark, number }: DatedSave, lacked: LackedLines): LackedLines {
    // A session that has stored a save has not been handed over at an earlier one.
    const stored = this.parts.numbers.rivalsOf(mark.checkpoint, number).map(({ checkpoint }) => checkpoint)
    const earlier = lacked.lines.filter(
      ({ marks, mayPrecede, place, serverId }) =>
        serverId !== mark.owner &&
        place!.session === number.number &&
        mayPrecede &&
        !stored.includes(marks![0]!),
    )
    if (netMoves(earlier, this.parts.itemHistory()).length === 0) return lacked
    const { serverId } = earlier[0]!
    const message = `server ${serverId} has earlier moves for which the save may have been corrected already`
    return { ...lacked, doubts: [...lacked.doubts, { serverId, message }] }
  }

  /**
   * The confirmation of a twin's save has been refused, and that of another may have been lost with its server. Only a handover at
   * the position of such a save keeps the moves that it contains, so that comes first. It changes nothing if a later position is confirmed.
   */
  private sessionsToEnd(save: DatedSave, lacked: LackedLines): SaveMark[] {
    const { mark, number } = save
    const latest = this.latestSessions(save, lacked)
    const mayBeUnconfirmed =
      this.parts.numbers.isContested(mark, number) ||
      latest.some(({ checkpoint }) => checkpoint.text === mark.checkpoint.text)
    if (!mayBeUnconfirmed || !this.canReach(mark.owner)) return latest
    return [makeSaveMark({ ...mark, isClean: false }), ...latest]
  }

  /**
   * The checkpoint of this server's session with unconfirmed moves, unless it precedes the save. A session of another line counts as
   * earlier unless there is a doubt, which it raises if it has moved since the save.
   */
  private openRival({ mark, number }: DatedSave, isInDoubt: boolean): string | undefined {
    const { log } = this.parts
    const { scope } = mark.checkpoint
    const own = log.hasOpenMoves(scope) ? log.newestMark(scope) : undefined
    if (!own?.saveNumber) return undefined
    const isRival = own.saveNumber.line === number.line ? own.saveNumber.number >= number.number : isInDoubt
    return isRival ? own.text : undefined
  }

  private canReach(server: string): boolean {
    return server === this.parts.serverId || this.parts.linkTo(server) !== undefined
  }

  /** An `accepted` save is not corrected by lines, so its own session keeps its corrections for the load that follows. */
  private async endAll(sessions: readonly SaveMark[], end: EndSession, accepted?: SaveMark): Promise<void> {
    for (const session of sessions) {
      if ((await end(session))?.state !== 'reconciled') continue
      if (session.checkpoint.text === accepted?.checkpoint.text) continue
      // The lines have its corrections too, so no save has to store them first.
      this.release(session)
    }
  }

  private release(session: SaveMark): void {
    void this.channel.ask({ step: 'release', mark: session, offset: 0 })
  }

  /**
   * One for each server. A session without a move is known only by its number. That of this server comes from its log, which also has
   * the moves that have no line yet.
   */
  private latestSessions(save: DatedSave, { doubts, lines }: LackedLines): SaveMark[] {
    const { linkTo, numbers, serverId } = this.parts
    const { mark, number } = save
    const moved = lines.map((line) => ({
      owner: line.serverId,
      checkpoint: line.marks![0]!,
      number: line.place!.session,
    }))
    const stored = numbers
      .rivalsOf(mark.checkpoint, number)
      .map((rival) => ({ ...rival, owner: parseMark(rival.checkpoint)!.serverId }))
      .filter(({ owner }) => linkTo(owner))
    const ordered = [...moved, ...stored].sort((left, right) => left.number - right.number)
    const latest = new Map(ordered.map(({ checkpoint, owner }) => [owner, checkpoint]))
    const own = this.openRival(save, doubts.length > 0)
    if (own) latest.set(serverId, own)
    else latest.delete(serverId)
    return [...latest.values()].map(atConfirmedPosition)
  }
}

function atConfirmedPosition(checkpoint: string): SaveMark {
  const { facts, serverId } = parseMark(checkpoint)!
  return makeSaveMark({
    kind: 'remote',
    owner: serverId,
    checkpoint: facts,
    position: CONFIRMED_POSITION,
    isClean: false,
  })
}
