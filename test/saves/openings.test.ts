import t from 'tap'
import {
  MAX_OPENINGS,
  type Openings,
  openingsBetween,
  parseOpenings,
  printOpenings,
  withClaim,
  withLogin,
  withLogout,
} from '../../src/saves/core/openings.js'

const LIST_1 = '1 000001abcdef zone-1:f97439:000001:1:rs:1jk zone-2:03eabf:000002:2:2bc:'

/** A session on the process with that number. */
function logIn(before: Openings | undefined, process: number, nowMs = 1_000): Openings {
  const serverId = `zone-${process}`
  const session = `${process.toString(16).padStart(6, '0')}abcdef`
  return withLogin(before, { serverId, replica: `${serverId}@01`, session, nowMs })
}

const visit = (before: Openings | undefined, process: number) =>
  withLogout(logIn(before, process, 2_000), 2_000)
const serversBetween = (earlier: Openings, later: Openings) =>
  openingsBetween(earlier, later)?.map(({ serverId }) => serverId)

t.test('list 1 opens, and is written byte for byte', async (t) => {
  const list = logIn(withLogout(logIn(undefined, 1), 2_000), 2, 3_000)
  t.equal(printOpenings(list), LIST_1)
  t.strictSame(parseOpenings(LIST_1), list)
  for (const other of [`2${LIST_1.slice(1)}`, LIST_1.slice(0, -9), '1 id', '', 7, undefined])
    t.equal(parseOpenings(other), undefined)
})

t.test('the openings since a save include its own session unless that had ended', async (t) => {
  const playing = logIn(visit(undefined, 1), 2)
  const ended = withLogout(playing, 2_000)
  const later = visit(visit(ended, 3), 1)
  t.strictSame(serversBetween(playing, later), ['zone-2', 'zone-3', 'zone-1'])
  t.strictSame(serversBetween(ended, later), ['zone-3', 'zone-1'])
  t.equal(serversBetween(later, ended), undefined)
  t.equal(serversBetween(ended, visit(undefined, 3)), undefined, 'a list that was begun anew')
})

t.test('changes among the same servers take no room, and a full list knows how far it reaches', async (t) => {
  const first = visit(undefined, 0)
  let list = first
  for (let change = 0; change < 500; change++) list = visit(list, 1 + (change % 3))
  t.equal(serversBetween(first, list)?.length, 3)
  const middle = list
  for (let process = 4; process < 4 + MAX_OPENINGS; process++) list = visit(list, process)
  t.equal(list.entries.length, MAX_OPENINGS)
  t.equal(serversBetween(first, list), undefined)
  t.equal(serversBetween(middle, list)?.length, MAX_OPENINGS)
})

t.test(
  'a session that has only claimed the save gets an opening, and the next one the number after it',
  async (t) => {
    const closed = visit(undefined, 1)
    const next = parseOpenings(printOpenings(logIn(withClaim(closed, 'zone-2'), 3, 3_000)))!
    t.strictSame(serversBetween(closed, next), ['zone-2', 'zone-3'])
    t.equal(next.entries.at(-1)!.number, 3)
    t.equal(withClaim(next, 'zone-3'), next, 'a session that has stored a save is listed already')
  },
)
