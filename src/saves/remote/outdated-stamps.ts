import { SaveOwnerUnavailableError } from '../../base/model/errors.js'
import { type MarkFacts, parseMark } from '../../durable/checkpoints/mark.js'
import {
  type Doubt,
  describeTakeBack,
  judgeBySession,
  listDoubts,
  type MoveLine,
  type NetMove,
  netMoves,
  takeBack,
  undoneSince,
} from '../../items/checkpoints/core/lacked-moves.js'
import { type LackedLines, readLackedLines } from '../../items/checkpoints/lacked-lines.js'
import type { FinishedHandover } from '../core/handover.js'
import type { DatedSave } from '../core/remote-save.js'
import type { SaveCorrection } from '../core/save-correction.js'
import { CONFIRMED_POSITION, makeSaveMark, type SaveMark } from '../core/save-mark.js'
import type { SaveNumber } from '../core/save-number.js'
import { describeChange } from '../handover/corrections.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import type { SaveParts } from '../save-parts.js'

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
   * @throws DiskError, and what `handOver` throws
   */
  async lackedBy(
    save: DatedSave,
    handOver: (session: SaveMark) => Promise<FinishedHandover | undefined>,
  ): Promise<LackedLines> {
    const { mark, number } = save
    const { checkpoint, owner } = mark
    const lacks = judgeBySession({ ...mark, ...number })
    const readLines = () =>
      readLackedLines(this.parts, {
        checkpoint,
        owner,
        sinceMs: number.openedMs,
        lacks,
        mayBeAbandoned: undoneSince(number.openedMs),
      })
    const read = async () => this.withDoubtsOfSiblings(save, await readLines())
    const before = await read()
    const sessions = this.latestSessions(checkpoint.scope, before.lines)
    if (before.doubts.length > 0 || sessions.length === 0) return before
    for (const session of sessions) {
      if ((await handOver(session))?.state !== 'reconciled') continue
      // The lines have its corrections too, so no save has to store them first.
      void this.channel.ask({ step: 'release', mark: session, offset: 0 })
    }
    return read()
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
    const { left, taken } = takeBack(moves, held)
    const { probe } = this.parts.host.environment
    probe?.outdatedSaveCorrected?.({ scope, left: left.reduce((sum, { amount }) => sum + amount, 0n) })
    const message = `an outdated save of ${scope} ${describeTakeBack({ left, taken })}`
    const fields = { scope, left: left.map((move) => ({ ...move, amount: String(move.amount) })) }
    if (left.length > 0) this.parts.outdated.report('doubled', fields, message)
    else if (taken.length > 0) this.parts.logger.warn({ scope }, message)
    const corrections = taken.map((move) =>
      describeChange(this.parts, { ...move, amount: -move.amount, by: undefined }),
    )
    return { corrections, isExact: left.length === 0 }
  }

  /**
   * A session that began from the same save on another server may have been handed over before this one began. The save then
   * has its moves that could not be undone as corrections, which no line shows.
   */
  private withDoubtsOfSiblings({ mark, number }: DatedSave, lacked: LackedLines): LackedLines {
    const earlier = lacked.lines.filter(
      ({ place, serverId, timeMs, undoes }) =>
        serverId !== mark.owner &&
        place!.session === number.number &&
        Math.floor(undoes?.timeMs ?? timeMs) <= number.openedMs,
    )
    if (netMoves(earlier, this.parts.itemHistory()).length === 0) return lacked
    const { serverId } = earlier[0]!
    const message = `server ${serverId} has earlier moves for which the save may have been corrected already`
    return { ...lacked, doubts: [...lacked.doubts, { serverId, message }] }
  }

  /** One for each server. That of this server comes from its log, which also has the moves that have no line yet. */
  private latestSessions(scope: string, lines: readonly MoveLine[]): SaveMark[] {
    const { log, serverId } = this.parts
    const ordered = lines.toSorted((left, right) => left.place!.session - right.place!.session)
    const latest = new Map(ordered.map((line) => [line.serverId, line.marks![0]!]))
    if (log.hasOpenMoves(scope)) latest.set(serverId, log.newestMark(scope)!.text)
    else latest.delete(serverId)
    return [...latest].map(([owner, text]) =>
      makeSaveMark({
        kind: 'remote',
        owner,
        checkpoint: parseMark(text)!.facts,
        position: CONFIRMED_POSITION,
        isClean: false,
      }),
    )
  }
}
