import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { type RollbackRequest, Rollbacks } from '../../src/node/rollback/rollbacks.js'
import { type Cheat, checkReversedOnce, HONEST_AMOUNT, LOOT } from '../checkers/reversed-once.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { BannedPlayer, crashSoon } from './banned-player.js'
import { hasCode } from './counters.js'
import type { Workload } from './workload.js'

const CHEATER = { by: 'player:steve' }
const CHEATS = 40
const BANNED_PLAYERS = 3
const COMMANDS = 12
const PIECE_ROWS = 12
const LIMIT = { timeoutMs: 5_000 }
/** An operator gives up on a command after this time. */
const PATIENCE_MS = 20_000
const LOCK_ERRORS = new Set(['LOCK_LOST', 'LOCK_TIMEOUT'])
/** In a healed mesh, so many commands finish every piece and every undo. */
const LAST_ROUNDS = 20

const cheatsOfRuns = new WeakMap<Run, Cheat[]>()
const bannedOfRuns = new WeakMap<Run, BannedPlayer[]>()

/**
 * A cheater deposits and withdraws, while operators on all servers roll that back with overlapping selections, repeat their
 * commands and undo them. Some servers are killed in the middle of a run. Some cheats are in saves, which return in the end.
 */
export const rollbacks: Workload = {
  name: 'rollbacks',
  finishMs: 300_000,
  begin(run) {
    const { cluster, options } = run
    const random = cluster.kernel.random.fork('workload-rollbacks')
    cheatsOfRuns.set(run, [])
    for (let number = 0; number < CHEATS + COMMANDS; number++) {
      const draw = random.fork(number)
      const server = draw.pick(cluster.servers)
      cluster.after(draw.uniform() * options.safetyMs, () => {
        if (number < CHEATS)
          attempt(run, server, 'a cheat', (node) => cheat(run, node, `loot-${number}`, draw))
        else attempt(run, server, 'a rollback', (node) => command(run, server, node, draw))
      })
    }
    const banned = Array.from({ length: BANNED_PLAYERS }, (_, number) => {
      const draw = random.fork(`banned-${number}`)
      const server = draw.pick(cluster.servers)
      const player = new BannedPlayer(run, server, `banned-${number}`)
      cluster.after((draw.uniform() * options.safetyMs) / 2, () =>
        attempt(run, server, 'a cheat in a save', (node) => player.cheat(node, CHEATER.by, draw)),
      )
      return player
    })
    bannedOfRuns.set(run, banned)
    run.plannedEvents += CHEATS + COMMANDS + BANNED_PLAYERS
  },
  finish(run) {
    const server = run.members[0]!
    run.cluster.within(server, (node) =>
      run.ask(server, 'the last rollback', finishAndReturn(run, node), (error) => {
        if (error !== undefined) run.fail('G3', `the last rollback: ${textOf(error)}`, server.number)
      }),
    )
  },
}

async function cheat(run: Run, node: MeshNode, id: string, draw: SeededRandom): Promise<void> {
  const storage = node.storage(id)
  await storage.deposit(LOOT, HONEST_AMOUNT, { by: 'player:alex' }).durable
  const change = draw.pick([7n, -7n])
  const receipt =
    change > 0n ? storage.deposit(LOOT, change, CHEATER) : storage.tryWithdraw(LOOT, -change, CHEATER)
  if (!receipt) return
  await receipt.durable
  cheatsOfRuns.get(run)!.push({ storage: id, change })
}

async function command(
  run: Run,
  server: Server<MeshNode>,
  node: MeshNode,
  draw: SeededRandom,
): Promise<void> {
  const impatience = new AbortController()
  void pauseOf(node, PATIENCE_MS).then(() => impatience.abort())
  const limit = { ...LIMIT, signal: impatience.signal }
  const operator = new Rollbacks(node, PIECE_ROWS)
  const requests: RollbackRequest[] = [CHEATER, { ...CHEATER, item: LOOT }]
  const listed = await operator.list(limit)
  if (listed.length > 0) requests.push({ undo: draw.pick(listed).id }, { resume: draw.pick(listed).id })
  const draft = await operator.draft(draw.pick(requests), limit)
  try {
    await draft.run(limit, () => draw.chance(0.25) && crashSoon(run, server, draw.integer(0, 60)))
  } catch (error) {
    if (!hasCode(error, LOCK_ERRORS)) throw error
  }
}

async function finishAndReturn(run: Run, node: MeshNode): Promise<void> {
  const banned = bannedOfRuns.get(run)!.filter(({ hasDeposited }) => hasDeposited)
  const cheats = cheatsOfRuns.get(run)!
  const settled = banned.filter(({ isSettled }) => isSettled)
  const fail = () => run.fail('G3', `${LAST_ROUNDS} commands did not finish the rollback`, undefined)
  const isFinished = await finishAll(run, node, [...cheats, ...settled])
  // A rollback leaves out what an unsettled save may still undo, and so cannot finish before that player returns.
  if (!isFinished && settled.length === banned.length) return fail()
  for (const player of banned) await player.comeBack(node)
  if (!(await finishAll(run, node, isFinished ? banned : [...cheats, ...banned]))) fail()
}

/** A crash may lose the last lines of a ledger, so only the cheats that have one must be reversed in the end. */
async function finishAll(run: Run, node: MeshNode, cheats: readonly Cheat[]): Promise<boolean> {
  const operator = new Rollbacks(node, PIECE_ROWS)
  checkReversedOnce(run, node, cheats, [])
  for (let round = 0; round < LAST_ROUNDS; round++) {
    const open = (await operator.list(LIMIT)).filter(({ progress }) => progress !== 'done')
    const next = open.find(({ isUndone }) => isUndone) ?? open[0]
    const draft = await operator.draft(next ? { resume: next.id } : CHEATER, LIMIT)
    if (draft.plans.length === 0) {
      const { sums } = await node.ledger.sums({ ...CHEATER, groupBy: ['storage'] })
      checkReversedOnce(
        run,
        node,
        cheats,
        sums.map(({ storage }) => storage),
      )
      return true
    }
    await draft.run(LIMIT)
    checkReversedOnce(run, node, cheats, [])
  }
  return false
}
