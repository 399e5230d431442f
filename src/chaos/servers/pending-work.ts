import type { Environment, Timer } from '../../base/ports/environment.js'
import { SETTLEMENT_TIMEOUT_MS } from './workload.js'

/** Work that goes on in the background, such as waiting for a provisional withdrawal to settle. */
export class PendingWork {
  private readonly pending = new Set<Promise<void>>()

  constructor(private readonly environment: Environment) {}

  add(work: Promise<void>): void {
    this.pending.add(work)
    // Work that fails stays in the set, so that `wait` reports it.
    work.then(
      () => this.pending.delete(work),
      () => undefined,
    )
  }

  /** Waits for all work, but gives up in time for the run to end, so that a stuck withdrawal reaches the judge. */
  async wait(): Promise<void> {
    let timer: Timer | undefined
    const timeout = new Promise<void>((resolve) => {
      timer = this.environment.scheduler.after(SETTLEMENT_TIMEOUT_MS, resolve)
    })
    await Promise.race([this.drain(), timeout]).finally(() => timer?.cancel())
  }

  private async drain(): Promise<void> {
    while (this.pending.size > 0) await Promise.all(this.pending)
  }
}
