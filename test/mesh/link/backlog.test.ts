import t from 'tap'
import type { Clock, Scheduler } from '../../../src/base/ports/environment.js'
import { BACKLOG_WINDOW_MS } from '../../../src/mesh/link/backlog-watch.js'
import { Turns } from '../../../src/mesh/link/turns.js'

/** Returns the share after two windows in which a link gets so many milliseconds of work in every 100. */
function backlogShare(workMs: number): number {
  let [nowMs, leftMs, arrivalMs] = [0, 0, 0]
  const due: (() => void)[] = []
  const turns = new Turns(
    { monotonicMs: () => nowMs } as Clock,
    { soon: (task) => void due.push(task) } as Scheduler,
  )
  const link = {
    workUntil(untilMs: number) {
      const spentMs = Math.min(leftMs, untilMs - nowMs)
      nowMs += spentMs
      leftMs -= spentMs
      return leftMs > 0
    },
  }
  while (nowMs < 2 * BACKLOG_WINDOW_MS) {
    if (nowMs >= arrivalMs) {
      arrivalMs += 100
      leftMs += workMs
      turns.request(link)
    }
    if (due.length > 0) due.shift()!()
    else nowMs = arrivalMs
  }
  return turns.backlogShare
}

t.test('the backlog is the share of the time in which turns end with work left', async (t) => {
  t.strictSame([2, 42, 150].map(backlogShare), [0, 0.4, 1])
})
