import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { SaveSession } from '../../../src/saves/session/save-session.js'
import type { Server } from '../../cluster/server.js'
import { type Run, textOf } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { IDENTITY } from './database.js'
import { Guest } from './guest.js'

const PLAYERS = 4
const LOGINS = 3
/** Servers cannot order logins that are closer together than a message takes, and none takes that long in a healed mesh. */
const GAP_MS = 600
/** A slow database lets an older login reach the save after a newer one. */
const DATABASE_MS = [5, 500, 900] as const
/** It leaves time for all logins in turn on the slowest database. */
const TIMEOUT_MS = 30_000
const POLL_MS = 200

/** Each player logs in several times on random servers. Only the last of those sessions may remain (U24). */
export async function logInOverlapping(run: Run, random: SeededRandom): Promise<void> {
  const servers = run.members.filter(({ node }) => node)
  await Promise.all(servers.map((server) => on(run, server, (node) => warmUp(node, server.name))))
  await Promise.all(
    Array.from({ length: PLAYERS }, (_, number) =>
      race(run, servers, `racer-${number}`, random.fork(number)),
    ),
  )
}

async function race(
  run: Run,
  servers: readonly Server<MeshNode>[],
  name: string,
  random: SeededRandom,
): Promise<void> {
  const guest = new Guest(name, IDENTITY)
  const places = Array.from({ length: LOGINS }, () => random.pick([...servers]))
  const outcomes = await Promise.allSettled(
    places.map((server, index) => {
      const databaseMs = random.pick([...DATABASE_MS])
      const delayMs = index * GAP_MS + random.uniform() * POLL_MS
      return on(run, server, async (node): Promise<SaveSession> => {
        await pauseOf(node, delayMs)
        return guest.logIn(node, { databaseMs, isDescribed: true, timeoutMs: TIMEOUT_MS })
      })
    }),
  )
  const last = places.at(-1)!
  const newest = outcomes.pop()!
  run.checked('U24')
  if (newest.status === 'rejected')
    return run.fail('U24', `the newest login of ${name} fails: ${textOf(newest.reason)}`, last.number)
  const { signal } = newest.value
  if (signal.aborted)
    return run.fail('U24', `an older login of ${name} ends the newest: ${textOf(signal.reason)}`, last.number)
  if (outcomes.some((older) => older.status === 'fulfilled' && !older.value.signal.aborted))
    run.fail('U24', `an older session of ${name} goes on beside the newest`, last.number)
  await on(run, last, () => newest.value.close())
}

/** A server stays aside for a while after a disk that was full by a fault, and its first login may wait for a Raft group that never comes. */
async function warmUp(node: MeshNode, server: string): Promise<void> {
  while (coreOf(node).disk.isAside) await pauseOf(node, POLL_MS)
  await new Guest(`first-on-${server}`, IDENTITY).visit(node)
}

function on<Result>(
  run: Run,
  server: Server<MeshNode>,
  work: (node: MeshNode) => Promise<Result>,
): Promise<Result> {
  return new Promise((resolve) => run.cluster.within(server, (node) => resolve(work(node))))
}
