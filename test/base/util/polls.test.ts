import t from 'tap'
import type { Environment } from '../../../src/base/ports/environment.js'
import { nextPoll, withSharedPolls } from '../../../src/base/util/polls.js'

/** Its timers are always a millisecond late, as real ones are. */
function sharing() {
  const timers = new Set<{ dueMs: number; task: () => void }>()
  let nowMs = 0
  const after = (delayMs: number, task: () => void) => {
    const timer = { dueMs: nowMs + delayMs + 1, task }
    timers.add(timer)
    return { cancel: () => void timers.delete(timer) }
  }
  const { scheduler } = withSharedPolls({
    clock: { monotonicMs: () => nowMs },
    scheduler: { after, soon: (task: () => void) => void after(0, task) },
  } as unknown as Environment)
  /** Returns how many timers have fired. */
  const pass = (ms: number) => {
    let fired = 0
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs++)
      for (const timer of timers)
        if (timer.dueMs <= nowMs && timers.delete(timer)) {
          fired += 1
          timer.task()
        }
    return fired
  }
  return { pass, scheduler, timers }
}

t.test('polls that begin at different times share their timers, and keep their rates', async (t) => {
  const { pass, scheduler } = sharing()
  const rounds = [0, 0, 0, 0]
  for (const [number, intervalMs] of [100, 100, 200, 1_000].entries()) {
    const poll = () => {
      rounds[number]! += 1
      nextPoll(scheduler, intervalMs, poll)
    }
    poll()
    pass(7)
  }
  rounds.fill(0)
  t.equal(pass(10_000), 100)
  t.same(rounds, [100, 100, 50, 10])
})

t.test(
  'a poll that is cancelled or throws affects no other, and the last one takes its timer along',
  async (t) => {
    const { pass, scheduler, timers } = sharing()
    const ran: string[] = []
    nextPoll(scheduler, 100, () => {
      cancelled.cancel()
      throw new Error('a defect')
    })
    const cancelled = nextPoll(scheduler, 100, () => ran.push('cancelled'))
    nextPoll(scheduler, 100, () => ran.push('last'))
    nextPoll(scheduler, 5_000, () => ran.push('alone')).cancel()
    t.throws(() => pass(200), /a defect/)
    pass(10)
    t.same(ran, ['last'])
    t.equal(timers.size, 0)
  },
)
