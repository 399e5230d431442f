import t from 'tap'
import { markText } from '../../src/durable/checkpoints/mark.js'
import { type Ancestry, ancestryAfter, descendsFrom } from '../../src/saves/core/ancestry.js'
import { parseSaveNumber, printSaveNumber } from '../../src/saves/core/save-number.js'

const scope = 'player:ann'

function session(server: string, number: number, madeMs = number) {
  return { checkpoint: markText(server, { madeMs, scope }, new Uint8Array(6)), number }
}

/** The ancestry after one session on each of these servers, the first of which has this number. */
function after(servers: readonly string[], first = 1): Ancestry {
  let ancestry: Ancestry | undefined
  for (const [index, server] of servers.entries())
    ancestry = ancestryAfter(ancestry, session(server, first + index))
  return ancestry!
}

t.test('a save descends from its latest session on each server, and from no rival of those', async (t) => {
  const ancestry = after(['a', 'b', 'b', 'c'])
  for (const ancestor of [session('a', 1), session('b', 3), session('c', 4)])
    t.equal(descendsFrom(ancestry, ancestor), true)
  for (const rival of [session('a', 2), session('a', 1, 99), session('d', 1)])
    t.equal(descendsFrom(ancestry, rival), false)
})

t.test('the ancestry does not judge a session that it has replaced, or that precedes it', async (t) => {
  t.equal(descendsFrom(after(['a', 'b', 'a']), session('a', 1)), undefined)
  t.equal(descendsFrom(after(['b'], 7), session('a', 6)), undefined)
  t.equal(descendsFrom(after(['b'], 7), session('a', 7)), false)
})

t.test('a tour of many servers keeps the number short, and makes no ancestor a rival', async (t) => {
  const servers = Array.from({ length: 100 }, (_, index) => `server-${index}`)
  const number = { line: '0123456789ab', number: 101, openedMs: 1, ancestry: after(servers) }
  t.strictSame(parseSaveNumber(scope, printSaveNumber(number)), number)
  t.strictSame(
    servers.map((server, index) => descendsFrom(number.ancestry, session(server, index + 1))),
    [...Array(84).fill(undefined), ...Array(16).fill(true)],
  )
  t.equal(descendsFrom(number.ancestry, session('server-0', 85)), false)
})
