import t from 'tap'
import { CommandQueue } from '../../../../src/backends/driver/core/command-queue.js'

const command = (n: number, bytes = 1) => new Uint8Array(bytes).fill(n)

/** A queue whose server has seen commands of these authors, in this order. */
function queueAfter(...authors: string[]) {
  const time = { nowMs: 0 }
  const sent: string[] = []
  const queue = new CommandQueue({
    maxForwardedBytes: 10,
    nowMs: () => time.nowMs,
    forward: (to, data, wantsReceipt) => void sent.push(`${data[0]} to ${to}${wantsReceipt ? '?' : ''}`),
    refer: (to, helper) => void sent.push(`${to} may ask ${helper}`),
  })
  for (const author of authors) queue.applied(command(0), author)
  const lose = (...commands: Uint8Array[]) => {
    for (const each of commands) queue.add(each)
    time.nowMs += 150
    queue.lost(time.nowMs - 150)
  }
  return { lose, queue, sent, time }
}

function helpedQueue() {
  const parts = queueAfter('near')
  parts.lose(command(1))
  parts.queue.applied(command(1), undefined)
  parts.queue.receipt('near')
  parts.sent.length = 0
  return parts
}

t.test('one command asks each author once, and the first to answer gets all', async (t) => {
  const { lose, queue, sent } = queueAfter('near', 'far', 'far', 'far')
  lose(command(1), command(2))
  t.same(sent.splice(0), ['1 to far?', '1 to near?', '2 to far?'])
  queue.applied(command(1), undefined)
  queue.receipt('near')
  queue.receipt('far')
  queue.add(command(3))
  t.same(sent, ['2 to near', '3 to near'])
  t.same(queue.due(10), [])
})

t.test('the former helper is asked again, although it has written nothing of its own', async (t) => {
  const { lose, queue, sent, time } = helpedQueue()
  time.nowMs += 30_000
  queue.applied(command(0), 'far')
  lose(command(2), command(3))
  t.same(sent, ['2 to near?', '2 to far?', '3 to near?'])
})

t.test('a server that has a helper names it to others, and helps only that one', async (t) => {
  const { queue, sent } = helpedQueue()
  queue.addForeign(command(2), 'far', true)
  queue.addForeign(command(3), 'near', true)
  t.same(sent, ['far may ask near'])
  t.match(queue.due(10), [{ data: command(3) }])
})

t.test('a command that fits into no message waits for no helper', async (t) => {
  const { lose, queue, sent } = helpedQueue()
  lose(command(2, 11))
  t.same(sent, [])
  t.equal(queue.due(10).length, 1)
})
