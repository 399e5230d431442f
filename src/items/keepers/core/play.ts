import type { EntryRow } from '../../../state/model/rows.js'

/** Two large takes that begin within this time suggest that the storage is being emptied. */
const EMPTYING_MS = 1_000
/** A play ends this long after its last move. */
const PLAY_LAPSES_MS = 30_000

/** Stands for a session, and is aborted once that has ended. */
export type Player = Pick<AbortSignal, 'aborted'>

/** A stretch of time in which sessions on this server keep moving items in one storage. */
export class Play {
  /**
   * A play borrows item by item until it has preloaded the storage, and again once another server needs rights to it. It never
   * returns to an earlier stage, so the servers that share a chest do not pass all of it to and fro.
   */
  stage: 'begun' | 'preloaded' | 'shared' = 'begun'
  /** Whether a preload has asked for more than half of every kind, which happens once. */
  isEmptying = false
  private lastLargeTake: { readonly entry: EntryRow; readonly atMs: number } | undefined
  /** Those who have left are removed whenever another one joins. */
  private readonly players = new Set<Player>()
  private untilMs = 0

  moved(player: Player, nowMs: number): void {
    this.untilMs = nowMs + PLAY_LAPSES_MS
    if (this.players.has(player)) return
    for (const other of this.players) if (other.aborted) this.players.delete(other)
    this.players.add(player)
  }

  /** Notes a take that lacks the rights to more than half of its kind. Returns whether it closely follows one of another kind. */
  tookMost(entry: EntryRow, nowMs: number): boolean {
    const last = this.lastLargeTake
    this.lastLargeTake = { entry, atMs: nowMs }
    return last !== undefined && last.entry !== entry && nowMs - last.atMs < EMPTYING_MS
  }

  isOver(nowMs: number): boolean {
    for (const player of this.players) if (!player.aborted) return nowMs >= this.untilMs
    return true
  }
}
