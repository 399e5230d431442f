import type { Scheduler } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'

/** An asynchronous task that runs one at a time, and once more, on a later turn, when it was asked for meanwhile. */
export class OneAtATime {
  private isAsked = false
  private isRunning = false

  constructor(
    private readonly scheduler: Pick<Scheduler, 'soon'>,
    private readonly task: () => Promise<void>,
  ) {}

  ask(): void {
    this.isAsked = true
    if (!this.isRunning) void this.run()
  }

  private async run(): Promise<void> {
    this.isRunning = true
    try {
      while (this.isAsked) {
        this.isAsked = false
        await this.task()
        // A backend may answer without a turn of the event loop.
        if (this.isAsked) await nextTurn(this.scheduler)
      }
    } finally {
      this.isRunning = false
    }
  }
}
