import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { ReconcileChoice } from '../../src/items/checkpoints/decisions.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { gamesOf, type Save, SavedGame } from '../run/saved-game.js'
import { comeAbout } from './come-about.js'
import { hasCode } from './counters.js'
import type { Workload } from './workload.js'

const UNKNOWN = new Set(['OUTCOME_UNKNOWN'])
const REFUSALS = new Set([
  'NOT_RUNNING',
  'NOT_LOADED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  'INSUFFICIENT_RIGHTS',
  'INSUFFICIENT_QUANTITY',
])
const STEP_MS = { least: 5, most: 150 } as const
const SAVE_SHARE = 0.12
/** Time that a game takes to write a save. */
const MOST_WRITE_MS = 250
const RETRY_MS = 300
const RECONCILE_TIMEOUT_MS = 3_000
/** Share of the runs in which other servers take items out of the storages. */
const TAKING_SHARE = 0.4
/** All games have loaded their worlds within this time in a healed mesh. */
const LOADED_WITHIN_MS = 15_000

/** Each server runs a game that saves its world and goes back to the last save whenever the process has died. */
export const checkpoints: Workload = {
  name: 'checkpoints',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-checkpoints')
    const untilUs = run.nowUs + run.options.safetyMs * 1_000
    // Two processes under one name would run one game twice.
    const servers = run.cluster.servers.filter(({ number }) => !run.isCopied(number))
    const games = gamesOf(run)
    games.push(...servers.map((server) => new SavedGame(run, server)))
    run.onRunning((server, node) => {
      const game = games.find((each) => each.server === server)
      if (game) load(run, game, node, random.fork(`${server.number} ${server.generation}`), untilUs)
    })
    if (!random.chance(TAKING_SHARE)) return
    const takes = Math.ceil(run.options.safetyMs / 500)
    for (let number = 0; number < takes; number++) {
      const draw = random.fork(`take ${number}`)
      run.cluster.after(draw.uniform() * run.options.safetyMs, () =>
        take(run, draw.pick(games), draw.pick(run.cluster.servers), BigInt(draw.integer(1, 20))),
      )
    }
    run.plannedEvents += takes
  },
  finish(run) {
    comeAbout(run, 'U1', 'worlds that are loaded', LOADED_WITHIN_MS, () => {
      const waiting = gamesOf(run).find(({ isPlaying, server }) => server.node !== undefined && !isPlaying)
      return waiting && `that of ${waiting.server.name} is not`
    })
  },
}

/** Loads the last save and reconciles it; then the game goes on. */
function load(run: Run, game: SavedGame, node: MeshNode, draw: SeededRandom, untilUs: number): void {
  const { save, scope, server } = game
  const { generation } = server
  const go = () => {
    game.generation = generation
    game.isSaving = false
    play(run, game, draw, untilUs)
  }
  if (!save) {
    game.beginAnew()
    go()
    return
  }
  const retry = () =>
    run.cluster.after(RETRY_MS, () => {
      if (server.generation === generation && server.node) load(run, game, node, draw.fork('again'), untilUs)
    })
  const reconciled = node.checkpoints.reconcile({ scope, mark: save.mark }, choiceFor(draw.fork('choice')), {
    timeoutMs: RECONCILE_TIMEOUT_MS,
  })
  run.ask(
    server,
    'reconcile a save',
    reconciled.then((reconciliation) => {
      if (server.generation !== generation) return
      game.chest = save.chest
      game.correct(reconciliation)
      const reason = game.whyNotWhole(node, false)
      if (reason !== undefined)
        run.fail('U1', `${server.name} after a save was loaded: ${reason}`, server.number)
      go()
    }),
    (error) => {
      if (error === undefined || server.generation !== generation) return
      const hasLost = run.ledger.hasForgotten(server.number) || node.status().replica !== save.replica
      // A mark that a new incarnation has dropped looks old beside a later one that it has kept.
      const mayLookOld = node.status().replica !== save.replica
      const codes = ['CHECKPOINT_UNKNOWN', ...(mayLookOld ? ['CHECKPOINT_TOO_OLD'] : [])]
      if (hasCode(error, new Set(codes)) && hasLost) {
        game.beginAnew()
        go()
      } else if (hasCode(error, REFUSALS)) retry()
      else run.fail('U1', `${server.name} cannot load its save: ${textOf(error)}`, server.number)
    },
  )
}

function choiceFor(draw: SeededRandom): ReconcileChoice {
  const kind = draw.uniform()
  if (kind < 0.6) return 'undo'
  return kind < 0.75 ? 'keep' : ({ id }) => (draw.fork(id).chance(0.7) ? 'undo' : 'keep')
}

function play(run: Run, game: SavedGame, random: SeededRandom, untilUs: number): void {
  const step = (number: number) => {
    const draw = random.fork(number)
    run.cluster.after(draw.integer(STEP_MS.least, STEP_MS.most), () => {
      if (run.nowUs > untilUs || !game.isPlaying || run.over) return
      run.cluster.within(game.server, (node) => {
        try {
          if (draw.chance(SAVE_SHARE) && !game.isSaving) saveWorld(run, game, node, draw)
          else operate(game, node, draw)
        } catch (error) {
          if (!hasCode(error, REFUSALS)) run.fail('O2', `game: ${textOf(error)}`, game.server.number)
        }
      })
      step(number + 1)
    })
  }
  step(0)
}

function operate(game: SavedGame, node: MeshNode, draw: SeededRandom): void {
  const { item, scope } = game
  const [vault, bank] = game.storages(node)
  const amount = draw.integer(1, 30)
  const kind = draw.uniform()
  if (kind < 0.5) {
    if (game.chest < BigInt(amount)) return
    vault.deposit(item, amount, { scope })
    game.chest -= BigInt(amount)
  } else if (kind < 0.75) {
    if (vault.tryWithdraw(item, amount, { scope })) game.chest += BigInt(amount)
  } else {
    // Out of one storage, and less into the other one: half of it would show.
    const rest = draw.integer(1, amount)
    const writes = [
      { item, withdraw: amount },
      { item, deposit: rest, storage: bank.id },
    ]
    vault.batch(writes, { scope })
    game.chest += BigInt(amount - rest)
  }
}

/** The process may die before, within and after the write. */
function saveWorld(run: Run, game: SavedGame, node: MeshNode, draw: SeededRandom): void {
  const { server } = game
  const { generation } = server
  const { durable, mark } = node.checkpoints.begin(game.scope, {
    accept: game.save === undefined,
    // Without withholding, others take deposits that an undo then lacks.
    withholdUnsaved: server.number % 2 === 0,
  })
  const save: Save = { chest: game.chest, mark, replica: node.status().replica }
  game.isSaving = true
  run.ask(server, 'a mark on disk', durable, (error) => {
    if (error !== undefined && game.generation === generation) game.isSaving = false
    if (error !== undefined) return
    run.cluster.after(draw.uniform() * MOST_WRITE_MS, () => {
      // A new process has loaded the former save.
      if (server.generation !== generation || game.generation !== generation) return
      // What a dead process had begun to write may be whole or not.
      if (!game.isPlaying && draw.chance(0.5)) return
      game.save = save
      run.cluster.after(draw.uniform() * MOST_WRITE_MS, () =>
        run.cluster.within(server, (running) => {
          if (server.generation !== generation || game.save !== save) return
          game.isSaving = false
          commit(run, server, running, mark)
        }),
      )
    })
  })
}

function commit(run: Run, server: Server<MeshNode>, node: MeshNode, mark: string): void {
  try {
    node.checkpoints.commit(mark)
  } catch (error) {
    const isForgotten = hasCode(error, new Set(['CHECKPOINT_UNKNOWN']))
    if (!isForgotten && !hasCode(error, REFUSALS)) run.fail('O2', `commit: ${textOf(error)}`, server.number)
  }
}

/** Somebody on another server takes items that the game has put in. */
function take(run: Run, game: SavedGame, server: Server<MeshNode>, amount: bigint): void {
  if (server === game.server) return
  run.cluster.within(server, (node) => {
    const [vault] = game.storages(node)
    const entry = game.taken(server, amount)
    const taken = vault.withdraw(game.item, amount, { mode: 'backed', timeoutMs: 1_000 })
    const durable = taken.then(
      (withdrawal) => withdrawal.durable,
      (error: unknown) => {
        // Taken, and waiting for a full disk: it may count or not.
        entry.void = !hasCode(error, UNKNOWN)
        throw error
      },
    )
    run.ask(server, 'take from a game', durable, (error) => {
      if (error === undefined) entry.durableUs = run.nowUs
      else if (!hasCode(error, REFUSALS) && !hasCode(error, UNKNOWN))
        run.fail('O2', `take: ${textOf(error)}`, server.number)
    })
  })
}
