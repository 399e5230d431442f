import type { Environment } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import type { SerialisedSave } from './save-slot.js'

const MAX_SWAPS = 32
/** A larger save would delay the others, and is worth a statement of its own. */
const MAX_CHARACTERS = 32 * 1024
/** After a batch that has stored nothing, swaps are made one by one for so long. Its cause would cost every batch a round trip. */
const PAUSE_MS = 60_000

export interface Swap {
  readonly id: string
  readonly expected: string
  readonly save: SerialisedSave
}

interface Waiting extends Swap {
  readonly signal: AbortSignal
  readonly resolve: (isDone: boolean | Promise<boolean>) => void
  readonly reject: (error: unknown) => void
}

export interface SwapStatements {
  one(swap: Swap, signal: AbortSignal): Promise<boolean>
  /** Waits for no lock of a row. It resolves to the ids of the swaps that it has made, and the others have had no effect. */
  many(swaps: readonly Swap[], signal: AbortSignal): Promise<ReadonlySet<string>>
}

/**
 * Makes the swaps of one turn with one statement. Any swap that the statement leaves out is then made by itself, so a locked
 * row, a conflict or a refused value concerns only its own session, and has the outcome that it would have had alone.
 */
export class SwapBatches {
  /** By id. They are sent after this turn, or once there are `MAX_SWAPS`. */
  private readonly waiting = new Map<string, Waiting>()
  private pausedUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly environment: Pick<Environment, 'clock' | 'scheduler'>,
    private readonly statements: SwapStatements,
  ) {}

  swap(swap: Swap, signal: AbortSignal): Promise<boolean> {
    const { environment, waiting } = this
    const isPaused = environment.clock.monotonicMs() < this.pausedUntilMs
    if (isPaused || swap.save.json.length > MAX_CHARACTERS || waiting.has(swap.id))
      return this.statements.one(swap, signal)
    return new Promise((resolve, reject) => {
      waiting.set(swap.id, { ...swap, signal, resolve, reject })
      if (waiting.size === MAX_SWAPS) this.send()
      else if (waiting.size === 1) environment.scheduler.soon(() => this.send())
    })
  }

  private send(): void {
    const swaps = [...this.waiting.values()]
    this.waiting.clear()
    if (swaps.length > 1 && !swaps.some(({ signal }) => signal.aborted)) void this.sendTogether(swaps)
    else for (const swap of swaps) swap.resolve(this.statements.one(swap, swap.signal))
  }

  /** The statement is given up with the last of its callers. Until then it may still land, as may any swap that was given up. */
  private async sendTogether(swaps: readonly Waiting[]): Promise<void> {
    const all = new AbortController()
    let callers = swaps.length
    const listeners = swaps.map(({ reject, signal }) =>
      onAbort(signal, () => {
        reject(signal.reason)
        if (--callers === 0) all.abort(signal.reason)
      }),
    )
    try {
      const done = await this.statements.many(swaps, all.signal)
      if (done.size === 0) this.pausedUntilMs = this.environment.clock.monotonicMs() + PAUSE_MS
      for (const swap of swaps)
        if (!swap.signal.aborted) swap.resolve(done.has(swap.id) || this.statements.one(swap, swap.signal))
    } catch (error) {
      for (const { reject } of swaps) reject(error)
    } finally {
      for (const unlisten of listeners) unlisten()
    }
  }
}
