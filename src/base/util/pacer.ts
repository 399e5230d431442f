import type { Scheduler } from '../ports/environment.js'

/** Spreads jobs that become due together over turns of the event loop, so that a game's tick can run between them. */
export class Pacer {
  /** The jobs that wait, oldest first. Their callers bound them, and each turn removes some. */
  private readonly waiting: (() => void)[] = []
  private admitted = 0

  constructor(
    private readonly scheduler: Pick<Scheduler, 'soon'>,
    private readonly jobsPerTurn: number,
  ) {}

  /** Resolves in this turn if that has room for another job. */
  admit(): Promise<void> {
    return new Promise((resolve) => {
      if (this.admitted < this.jobsPerTurn) this.begin(resolve)
      else this.waiting.push(resolve)
    })
  }

  private begin(job: () => void): void {
    if (this.admitted++ === 0)
      this.scheduler.soon(() => {
        this.admitted = 0
        for (const next of this.waiting.splice(0, this.jobsPerTurn)) this.begin(next)
      })
    job()
  }
}
