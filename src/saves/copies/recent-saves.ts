import { remember } from '../../base/util/remember.js'
import {
  earliestTimeOf,
  type LossTimes,
  MAX_LOST_MS,
  type StoredWrite,
  type Testimony,
} from '../core/lost-saves.js'
import { openingsOfSave } from '../core/save-envelope.js'
import { isOfSession, markOfStored, parseSaveMark, type SaveMark } from '../core/save-mark.js'
import { isBehind, numberOfOpenings, type SaveNumber } from '../core/save-number.js'
import type { Shelved } from '../offline/lent-stores.js'
import type { StoredSave } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'
import { MAX_TESTIFIED_WRITES } from './witness-messages.js'

/** The most players that are remembered. The one with the oldest save is forgotten first. */
const MAX_PLAYERS = 16_384
/** The same for the players whose sessions have found a write lost. */
const MAX_NOTICED = 1_024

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
  /** See `Testimony`. */
  movedAfterMs: number | undefined
}

/** A write that its session has found lost. The store no longer shows that once the session has saved again. */
interface NoticedLoss {
  readonly last: StoredWrite
  /** See `keptUntilMs`. */
  readonly keptMs: number
  /** By the monotonic clock. */
  readonly noticedAtMs: number
}

/**
 * Remembers the last writes of each player that this process has stored, so that it can say what a failover has lost. A restart forgets
 * them, and an outdated save is then refused.
 */
export class RecentSaves {
  /** The player with the latest save comes last. */
  private readonly players = new Map<string, Player>()
  private readonly noticed = new Map<string, NoticedLoss>()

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
    // The moves of a session whose player was forgotten in between are unknown.
    const isForgotten = !before && mark.kind === 'embedded' && replaced && isOfSession(replaced, mark.session)
    const movedAfterMs = isForgotten ? mark.checkpoint.madeMs : before?.movedAfterMs
    const player = { scope, place: { id: place.id, of: place.of }, last, writes, movedAfterMs }
    remember(this.players, scope, player, MAX_PLAYERS)
  }

  /** Notes that a move follows the newest mark of the scope. */
  moved(scope: string): void {
    const player = this.players.get(scope)
    if (!player) return
    const newestMs = this.parts.log.newestMark(scope)?.madeMs ?? 0
    player.movedAfterMs = Math.max(newestMs, player.last.mark.checkpoint.madeMs, player.movedAfterMs ?? 0)
  }

  /** Notes what the session of the last write has read since. */
  found(scope: string, stored: StoredSave<unknown> | undefined): void {
    const player = this.players.get(scope)
    const keptMs = player && keptUntilMs(player, stored)
    if (!player || keptMs === undefined) return
    // The loss is as old as its first notice.
    if (this.noticed.get(scope)?.last === player.last) return
    const noticedAtMs = this.parts.host.environment.clock.monotonicMs()
    remember(this.noticed, scope, { last: player.last, keptMs, noticedAtMs }, MAX_NOTICED)
  }

  /** @throws what the store throws */
  async testify(scope: string, signal: AbortSignal, loss?: LossTimes): Promise<Testimony> {
    const lacksMore = loss !== undefined && (await this.lacksMore(scope, loss, signal))
    for (;;) {
      const player = this.players.get(scope)
      const found = player && markOfStored(await read(player, signal), scope)
      // A write that was acknowledged meanwhile has to be in the answer, and the read may not have seen it.
      if (this.players.get(scope) === player)
        return {
          writes: player?.writes ?? [],
          found: found?.checkpoint.text,
          lacksMore,
          isUnreconciled: player !== undefined && this.parts.log.isUnreconciled(scope),
          movedAfterMs: player?.movedAfterMs,
        }
      signal.throwIfAborted()
    }
  }

  /**
   * A restored dump may lack only one write of this player, but it also lacks those of others. The nearest on either side shows that,
   * unless the store has kept a write between the two, as it does between two failovers.
   */
  private async lacksMore(scope: string, loss: LossTimes, signal: AbortSignal): Promise<boolean> {
    // A loss that was noticed before the player's write was made has had another cause.
    const noticed = [...this.noticed.values()].filter(({ noticedAtMs }) => noticedAtMs > loss.atMs)
    const others = [...this.players.values(), ...noticed]
      .filter(({ last }) => last.mark.checkpoint.scope !== scope)
      .sort((one, other) => one.last.atMs - other.last.atMs)
    const isTelling = (other: NoticedLoss | Player) =>
      'keptMs' in other || !isBehind(other.last, this.parts.numbers.of(other.scope))
    const keptMsOf = async (other: NoticedLoss | Player) =>
      'keptMs' in other ? other.keptMs : keptUntilMs(other, await read(other, signal))
    const earlier = others.findLast((other) => other.last.atMs < loss.atMs - MAX_LOST_MS && isTelling(other))
    const later = others.find((other) => other.last.atMs > loss.atMs + MAX_LOST_MS && isTelling(other))
    if (earlier && earlier.last.savedMs > loss.keptMs && (await keptMsOf(earlier)) !== undefined) return true
    const keptMs = later && (await keptMsOf(later))
    return keptMs !== undefined && keptMs < loss.savedMs
  }
}

async function read({ place }: Player, signal: AbortSignal): Promise<StoredSave<unknown> | undefined> {
  return await place.of(place.id).read({ signal })
}

/**
 * Returns undefined unless the store lacks this server's last write of the player, and otherwise a wall time up to which it has kept
 * that player's writes. A missing save may have been deleted, but it counts as lost, because that cannot double an item.
 */
function keptUntilMs({ last, writes }: Player, stored: StoredSave<unknown> | undefined): number | undefined {
  if (stored === undefined) return 0
  const found = parseSaveMark(stored.mark)
  const openings = openingsOfSave({ mark: found, state: stored.state })
  const number = numberOfOpenings(openings)
  const isEarlierOfSession =
    number?.line === last.line &&
    number.number === last.number &&
    found?.owner === last.mark.owner &&
    found.checkpoint.madeMs < last.mark.checkpoint.madeMs
  if (!isEarlierOfSession && !isBehind(number, [last])) return undefined
  const successor = writes.find(({ follows }) => follows === found?.checkpoint.text)
  return earliestTimeOf(openings!, successor)
}
