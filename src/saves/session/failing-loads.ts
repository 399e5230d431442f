import { SaveCallbackError, SaveWriteStalledError, SiloMeshError } from '../../base/model/errors.js'
import type { Clock } from '../../base/ports/environment.js'
import type { SaveKind } from '../core/store-uses.js'

/** How long failures are reported. Only a successful load clears them earlier, and a quiet server may not get one for hours. */
const REMEMBERED_MS = 300_000

interface Streak {
  readonly count: number
  readonly cause: string
  readonly atMs: number
}

/** Tells `doctor` of logins and chunks that fail for their store or the game's callbacks. They leave no session that could report it. */
export class FailingLoads {
  private readonly streaks = new Map<SaveKind, Streak>()

  constructor(private readonly clock: Clock) {}

  succeeded(kind: SaveKind): void {
    this.streaks.delete(kind)
  }

  failed(kind: SaveKind, error: unknown): void {
    const isOfStore = error instanceof SaveCallbackError || error instanceof SaveWriteStalledError
    if (error instanceof SiloMeshError && !isOfStore) return
    const count = (this.streaks.get(kind)?.count ?? 0) + 1
    this.streaks.set(kind, { count, cause: String(error), atMs: this.clock.monotonicMs() })
  }

  get problems(): string[] {
    const recent = [...this.streaks].filter(([, { atMs }]) => this.clock.monotonicMs() - atMs < REMEMBERED_MS)
    return recent.map(
      ([kind, { cause, count }]) =>
        `${kind === 'player' ? 'logins' : 'loads of chunks'} fail, ${count} in a row so far, the latest with ${cause}`,
    )
  }
}
