import { SaveOwnerUnavailableError } from '../../base/model/errors.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import {
  describeDoubts,
  listDoubts,
  type NetMove,
  type SaveToRead,
} from '../../items/checkpoints/core/lacked-moves.js'
import { type LackedLines, readLackedLines } from '../../items/checkpoints/lacked-lines.js'
import {
  isSameLoss,
  judgeByLostSaves,
  judgeFirstLoss,
  judgeLoss,
  type LossTimes,
  type LostSaves,
  type Testimony,
  timesOfLoss,
} from '../core/lost-saves.js'
import type { Openings } from '../core/openings.js'
import { openingsOfSave, takeOverFactsOf } from '../core/save-envelope.js'
import {
  fenced,
  isAcceptedBy,
  makeSaveMark,
  type SaveMark,
  SESSION_ID_BYTES,
  sessionId,
} from '../core/save-mark.js'
import { numberOfOpenings, type SaveNumber } from '../core/save-number.js'
import { shelfOf } from '../offline/lent-stores.js'
import type { CheckedSaveOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import type { HandoverChannel } from './handover-channel.js'
import type { LoadedSave, SaveLoader } from './save-loader.js'

const LEARN_NUMBERS_MS = 5_000
/** An earlier release ignores the request for a testimony. */
const TESTIFIES_SINCE = '1.1.0'

/** What a save lacks because a failover has lost the later ones. */
export interface LostMoves {
  readonly moves: readonly NetMove[]
  /** A number above those of the lost saves, which makes them outdated in their turn. */
  readonly outnumbering: SaveNumber
}

/** `mark` is the stored one, which the check may have swapped. */
export type FailoverVerdict =
  | { readonly kind: 'lost'; readonly mark: SaveMark; readonly lost: LostMoves }
  | { readonly kind: 'refused'; readonly mark: SaveMark; readonly why: string }
  /** The store or a witness has changed meanwhile, so the login has to read again. */
  | { readonly kind: 'changed' }

/** What the running servers say about a player's saves. */
type Inquiry =
  | {
      readonly kind: 'answered'
      readonly testimonies: ReadonlyMap<string, Testimony>
      /** Whether this server now has the number of every session, which a server that is cut off could withhold. */
      readonly hasAllNumbers: boolean
    }
  | { readonly kind: 'silent' | 'too-old'; readonly server: string }

/** Whether the servers remember their writes of this save. A chunk has no lines for its deals. */
export function hasWitnesses(options: CheckedSaveOptions, scope: string): boolean {
  return (
    'player' in scopeOfKey(scope) &&
    options.onlyMeshStore === true &&
    !options.isOpaque &&
    shelfOf(options.read) !== undefined
  )
}

/** Whether a login may correct this save if it is outdated. An accepted save loads as it is. */
export function mayFollowFailover(parts: SaveParts, options: CheckedSaveOptions, mark: SaveMark): boolean {
  return (
    mark.kind === 'embedded' &&
    hasWitnesses(options, mark.checkpoint.scope) &&
    !isAcceptedBy(options.accept, mark) &&
    !parts.acceptances.covers(mark.checkpoint, { isOutdated: true })
  )
}

/**
 * Finds out for one login whether a failover has brought its outdated save back, and which moves that save lacks (invariant U23).
 * `../core/lost-saves.ts` has the rules.
 */
export class FailoverCheck {
  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
    private readonly loader: SaveLoader,
    private readonly signal: AbortSignal,
  ) {}

  /** @throws SaveOwnerUnavailableError while a server is away whose answer may settle it, and as `SaveLoader.load` */
  async run(loaded: LoadedSave, mark: SaveMark): Promise<FailoverVerdict> {
    const openings = openingsOfSave(loaded)
    if (!openings) return this.refuse(mark, 'it does not say which sessions it has had')
    if (loaded.isTakeOver && this.parts.isHeard(mark.owner))
      throw this.unavailable(mark, mark.owner, `server ${mark.owner} has not handed it over`)
    if (loaded.isTakeOver)
      return this.refuse(mark, `server ${mark.owner}, which knows what it lacks, is away`)
    // The lost saves may have had the corrections of that mark, which no line shows.
    if (takeOverFactsOf(loaded.state, mark.checkpoint.scope).carried.length > 0)
      return this.refuse(mark, 'it still waits for the moves of a server that was away')
    const number = numberOfOpenings(openings)!
    const lost = await this.findLost(mark, number)
    if (typeof lost === 'string') return this.refuse(mark, lost)

    // A session that has begun from this very save writes its last one over it, and nothing is lost then.
    for (const session of lost.sessions) await this.loader.fence(session)
    const swapped = this.renewed(mark)
    if (!(await this.loader.swap(loaded.state, mark, swapped))) return { kind: 'changed' }
    await this.undoUnsavedMoves(lost)

    const { doubts, moves } = lost.isIdle
      ? { doubts: [], moves: [] }
      : await this.readLines(mark, startOfLines(mark, openings, lost), lost)
    // A server may have returned since the first inquiry, and the store may have failed over again.
    const again = await this.findLost(mark, number, timesOfLoss(openings, lost))
    if (typeof again === 'string') return this.refuse(swapped, again)
    if (!isSameLoss(lost, again)) return { kind: 'changed' }
    const away = doubts.filter(({ isAway }) => isAway).map(({ serverId }) => serverId)
    if (!doubts.every(({ serverId }) => away.includes(serverId)))
      return this.refuse(swapped, describeDoubts(doubts, moves))
    if (away[0] !== undefined) throw this.unavailable(swapped, away[0], listDoubts(doubts))
    const numbers = [number, ...lost.writes].filter(({ line }) => line === number.line)
    const outnumbering = { line: number.line, number: Math.max(...numbers.map((each) => each.number)) + 1 }
    // The corrected save must not get the number of a lost session, so it begins a line of its own.
    if (outnumbering.number > number.number + 1) this.parts.outdated.replaced(mark)
    return { kind: 'lost', mark: swapped, lost: { moves, outnumbering } }
  }

  /**
   * Returns the moves of a new player whose saves a failover has lost altogether, with the first of those saves. A deletion may
   * look the same, so nothing is refused or corrected. @throws DiskError, and the reason of the signal
   */
  async findFirstMoves(scope: string): Promise<{ mark: SaveMark; moves: readonly NetMove[] } | undefined> {
    const inquiry = await this.inquire(scope)
    const lost =
      inquiry.kind === 'answered' && judgeFirstLoss(this.parts.numbers.of(scope), inquiry.testimonies)
    if (!lost || lost.isIdle) return undefined
    const { mark, savedMs } = lost.writes[0]!
    const { doubts, moves } = await this.readLines(
      mark,
      { checkpoint: mark.checkpoint, sinceMs: savedMs },
      lost,
    )
    if (doubts.length === 0) return { mark, moves }
    const message = `the first saves of ${scope} are gone, so items may be doubled or lost, and ${describeDoubts(doubts, moves)}`
    this.parts.outdated.reportLoss('doubled', { scope }, message)
    return undefined
  }

  /** Another login may have corrected the save during the inquiry, which is no reason to refuse the player. */
  private async refuse(mark: SaveMark, why: string): Promise<FailoverVerdict> {
    return (await this.loader.isStored(mark)) ? { kind: 'refused', mark, why } : { kind: 'changed' }
  }

  /** With `loss`, every server also looks for lost writes of other players. */
  private async findLost(mark: SaveMark, number: SaveNumber, loss?: LossTimes): Promise<LostSaves | string> {
    const { scope } = mark.checkpoint
    const inquiry = await this.inquire(scope, loss)
    if (inquiry.kind !== 'answered') {
      const { kind, server } = inquiry
      if (kind === 'too-old') return `server ${server} runs a version that cannot say what it has stored`
      throw this.unavailable(mark, server, `server ${server} or its store has not answered`)
    }
    const lost = judgeLoss({ mark, number, recorded: this.parts.numbers.of(scope) }, inquiry.testimonies)
    // A session that nobody has heard of shows only in the ledger of its server.
    return typeof lost === 'string' || inquiry.hasAllNumbers ? lost : { ...lost, isIdle: false }
  }

  private async inquire(scope: string, loss?: LossTimes): Promise<Inquiry> {
    const { heardServers, learnNumbers, serverId, serversBefore, unstoppedServers, witnesses } = this.parts
    const servers = [serverId, ...heardServers()]
    const older = serversBefore(TESTIFIES_SINCE).find((server) => servers.includes(server))
    if (older !== undefined) return { kind: 'too-old', server: older }
    const asking = Promise.all(servers.map((server) => witnesses.ask(server, scope, this.signal, loss)))
    const [answers, hasLearnt] = await Promise.all([asking, learnNumbers(LEARN_NUMBERS_MS)])
    this.signal.throwIfAborted()
    const testimonies = new Map<string, Testimony>()
    for (const [index, server] of servers.entries()) {
      const answer = answers[index]
      if (!answer) return { kind: 'silent', server }
      testimonies.set(server, answer)
    }
    const hasAllNumbers = hasLearnt && unstoppedServers().every((server) => servers.includes(server))
    return { kind: 'answered', testimonies, hasAllNumbers }
  }

  /** The same checkpoint under a text that no delayed write of a lost session can expect. */
  private renewed(mark: SaveMark): SaveMark {
    const random = this.parts.host.environment.random.bytes(SESSION_ID_BYTES)
    return mark.kind === 'embedded'
      ? makeSaveMark({ ...mark, session: sessionId(mark.session, random) })
      : mark
  }

  /** Nobody would ever ask for the moves that have followed a lost save. The lines have the corrections of these handovers too. */
  private async undoUnsavedMoves({ sessions }: LostSaves): Promise<void> {
    for (const session of sessions.map(fenced)) {
      const { state } = await this.loader.handOver(session)
      if (state === 'reconciled') void this.channel.ask({ step: 'release', mark: session, offset: 0 })
    }
  }

  private async readLines(mark: SaveMark, start: SaveToRead, lost: LostSaves): Promise<LackedLines> {
    const lacked = await readLackedLines(this.parts, {
      ...start,
      owner: mark.owner,
      lacks: judgeByLostSaves(mark, lost),
      // The witnesses have shown that every later save descends from this one.
      mayBeAbandoned: () => false,
    })
    // The marks of an earlier server of the same name count from another start.
    const misplaced = lacked.lines
      .filter(({ mayFollow }) => !mayFollow)
      .map(({ serverId }) => ({
        serverId,
        message: `the marks and the clock of server ${serverId} disagree`,
      }))
    return { ...lacked, doubts: [...lacked.doubts, ...misplaced] }
  }

  private unavailable(mark: SaveMark, serverId: string, detail: string): SaveOwnerUnavailableError {
    this.parts.outdated.waits(mark, serverId)
    return new SaveOwnerUnavailableError(
      { scope: mark.checkpoint.scope, serverId, mark: mark.text },
      'unreachable',
      `it is an outdated copy, and its correction needs all servers: ${detail}`,
    )
  }
}

/** A closed save may be weeks old, and no move has followed it before the next session's first save. */
function startOfLines(mark: SaveMark, { entries }: Openings, { writes }: LostSaves): SaveToRead {
  const first = writes[0]!
  if (mark.isClean) return { checkpoint: first.mark.checkpoint, sinceMs: first.savedMs }
  return { checkpoint: mark.checkpoint, sinceMs: first.previousMs ?? entries.at(-1)!.sinceMs }
}
