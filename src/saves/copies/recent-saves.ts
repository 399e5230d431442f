import { remember } from '../../base/util/remember.js'
import { MAX_LOST_MS, type StoredWrite, type Testimony } from '../core/lost-saves.js'
import { openingsOfSave } from '../core/save-envelope.js'
import { markOfStored, type SaveMark } from '../core/save-mark.js'
import { isBehind, numberOfOpenings, type SaveNumber } from '../core/save-number.js'
import type { Shelved } from '../offline/lent-stores.js'
import type { SaveParts } from '../save-parts.js'
import { MAX_TESTIFIED_WRITES } from './witness-messages.js'

/** The most players that are remembered. The one with the oldest save is forgotten first. */
const MAX_PLAYERS = 16_384

/** A save of a player that its store has just acknowledged. */
export interface AcknowledgedSave extends Pick<StoredWrite, 'burden' | 'mark'> {
  readonly place: Pick<Shelved, 'id' | 'of'>
  /** The session's previous save, or else the one that it has loaded. */
  readonly replaced: SaveMark | undefined
  readonly number: SaveNumber
  /** The wall time of its snapshot. A claim has none. */
  readonly savedMs: number | undefined
}

interface Player {
  readonly scope: string
  readonly place: AcknowledgedSave['place']
  readonly last: StoredWrite
  /** Those within `MAX_LOST_MS` of the last, and at most `MAX_TESTIFIED_WRITES`. */
  readonly writes: readonly StoredWrite[]
}

/** What the store has of a player. */
interface Reading {
  readonly found: SaveMark | undefined
  /** Set if the store lacks this server's last write. It is a wall time up to which the store has not lost this player's writes. */
  readonly wholeUntilMs: number | undefined
}

/**
 * Remembers the last writes of each player that this process has stored, so that it can say what a failover has lost. A restart forgets
 * them, and an outdated save is then refused.
 */
export class RecentSaves {
  /** The player with the latest save comes last. */
  private readonly players = new Map<string, Player>()

  constructor(private readonly parts: Pick<SaveParts, 'host' | 'log' | 'numbers'>) {}

  stored({ burden, mark, number, place, replaced, savedMs }: AcknowledgedSave): void {
    const { clock } = this.parts.host.environment
    const { scope } = mark.checkpoint
    const before = this.players.get(scope)
    const last: StoredWrite = {
      mark,
      follows: replaced?.checkpoint.text,
      line: number.line,
      number: number.number,
      savedMs: savedMs ?? clock.wallMs(),
      previousMs:
        replaced?.isClean === false && before?.last.mark === replaced ? before.last.savedMs : undefined,
      burden,
      atMs: clock.monotonicMs(),
    }
    const recent = (before?.writes ?? []).filter(({ atMs }) => last.atMs - atMs <= MAX_LOST_MS)
    const writes = [...recent, last].slice(-MAX_TESTIFIED_WRITES)
    remember(this.players, scope, { scope, place: { id: place.id, of: place.of }, last, writes }, MAX_PLAYERS)
  }

  /** @throws what the store throws */
  async testify(scope: string, signal: AbortSignal): Promise<Testimony> {
    const player = this.players.get(scope)
    if (!player) return { writes: [], found: undefined, lacksMore: false, isUnreconciled: false }
    const reading = await this.read(player, signal)
    const lacksMore = await this.lacksMore(player, reading, signal)
    // A write that was acknowledged meanwhile has to be in the answer, and the read may not have seen it.
    if (this.players.get(scope) !== player) {
      signal.throwIfAborted()
      return this.testify(scope, signal)
    }
    const isUnreconciled = this.parts.log.isUnreconciled(scope)
    return { writes: player.writes, found: reading.found?.checkpoint.text, lacksMore, isUnreconciled }
  }

  /**
   * A restored dump may lack only one write of this player, but it also lacks those of others. The nearest on either side shows that,
   * unless the store has kept a write between the two, as it does between two failovers.
   */
  private async lacksMore(player: Player, own: Reading, signal: AbortSignal): Promise<boolean> {
    if (own.wholeUntilMs === undefined) return false
    const { atMs, savedMs } = player.last
    const all = [...this.players.values()]
    const isNewest = ({ last, scope }: Player) => !isBehind(last, this.parts.numbers.of(scope))
    const earlier = all.findLast((other) => other.last.atMs < atMs - MAX_LOST_MS && isNewest(other))
    const later = all.find((other) => other.last.atMs > atMs + MAX_LOST_MS && isNewest(other))
    if (earlier && earlier.last.savedMs > own.wholeUntilMs)
      if ((await this.read(earlier, signal)).wholeUntilMs !== undefined) return true
    const wholeUntilMs = later && (await this.read(later, signal)).wholeUntilMs
    return wholeUntilMs !== undefined && wholeUntilMs < savedMs
  }

  private async read({ last, place, scope, writes }: Player, signal: AbortSignal): Promise<Reading> {
    const stored = await place.of(place.id).read({ signal })
    const found = markOfStored(stored, scope)
    const openings = openingsOfSave({ mark: found, state: stored?.state })
    const number = numberOfOpenings(openings)
    const isEarlierOfSession =
      number?.line === last.line &&
      number.number === last.number &&
      found?.owner === last.mark.owner &&
      found.checkpoint.madeMs < last.mark.checkpoint.madeMs
    if (!isEarlierOfSession && !isBehind(number, [last])) return { found, wholeUntilMs: undefined }
    const { sinceMs, untilMs = sinceMs } = openings!.entries.at(-1)!
    const successor = writes.find(({ follows }) => follows === found?.checkpoint.text)
    return { found, wholeUntilMs: successor?.previousMs ?? untilMs }
  }
}
