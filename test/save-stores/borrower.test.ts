import t from 'tap'
import { Borrower, type Loan } from '../../src/save-stores/borrower.js'
import { until } from '../until.js'

/** A pool of two connections, which logs their pings and their ends. */
function warmPool(answers: boolean) {
  const events: string[] = []
  const loanOf = (name: string): Loan<string> => {
    const loan = {
      connection: name,
      identity: {},
      async ping() {
        events.push(`ping ${name}`)
        if (!answers) throw new Error('the connection is lost')
      },
      release: () => void idle.push(loan),
      discard: () => void events.push(`close ${name}`),
    }
    return loan
  }
  const idle: Loan<string>[] = [loanOf('spare'), loanOf('used')]
  const borrower = new Borrower({
    borrow: async () => idle.pop()!,
    idle: () => idle.length,
    onConnect(listener) {
      for (const { identity } of idle) listener(identity)
    },
    connecting: () => [],
    isReadOnly: () => false,
  })
  borrower.keepWarm(10_000)
  return { borrower, events }
}

t.test('idle connections are pinged in the background, and closed together if one fails', async (t) => {
  const pools = [warmPool(true), warmPool(false)]
  for (const { borrower } of pools) await borrower.run(new AbortController().signal, async () => undefined)
  await until(() => pools[0]!.events.length >= 2 && pools[1]!.events.length >= 3)
  t.same(pools[0]!.events.slice(0, 2), ['ping spare', 'ping used'])
  t.same(pools[1]!.events, ['ping spare', 'close spare', 'close used'])
})
