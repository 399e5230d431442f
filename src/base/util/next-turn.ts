import type { Scheduler } from '../ports/environment.js'

/** Resolves in a later turn of the event loop, after pending I/O. Long tasks use it to yield. */
export function nextTurn(scheduler: Pick<Scheduler, 'soon'>): Promise<void> {
  return new Promise((resolve) => scheduler.soon(resolve))
}
