import t from 'tap'
import { ForkedProgram } from '../../src/platform/forked-program.js'

// Timers fire in the order in which they are due, however slow the machine is.
t.test('the time for an answer begins again when a frozen program goes on', async (t) => {
  const module = new URL('answering-program.js', import.meta.url)
  const program = new ForkedProgram<{ never(): Promise<void> }>({ id: 'frozen', module }).launch()
  t.teardown(() => program.kill())
  const events: string[] = []
  program.signal('SIGSTOP')
  setTimeout(() => {
    setTimeout(() => events.push('the first limit has passed'), 200)
    program.signal('SIGCONT')
  }, 200)
  await t.rejects(program.askWithin(300, 'never'), { message: /gave no answer/ })
  t.same(events, ['the first limit has passed'])
})
