import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import { dealersOf } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { untilItComesAbout } from '../come-about.js'
import { stepsIn } from './heist.js'
import type { Town } from './town.js'

/** Nobody else uses these storages or counts this item. */
const [SAFE, STOCK] = ['safe', 'stock']
const COIN = 'sim:coin'
const COINS = 10
/** The most play that a sick disk may cost. */
const SAVED_WITHIN_MS = 15_000
/** A login that takes a save over waits two seconds, and a few round trips to the database. */
const PROMPT_MS = 4_000
const BACK_WITHIN_MS = 40_000
const SPREAD_MS = 1_500

/**
 * A server's disk fills up or hangs in a healed mesh (U17). A player without an unsaved move is still saved, and one who has just banked
 * is sent away. Both get in elsewhere promptly, and no take waits for that server. It returns by itself or after a power cut, and the count is exact.
 */
export async function outlastSickDisk(run: Run, town: Town, random: SeededRandom): Promise<void> {
  const [well, sick] = town.hosts as [number, number]
  const on = stepsIn(run, town)
  const server = run.cluster.servers[sick]!
  const { disk } = server.machine
  const expect = (what: string, withinMs: number, holds: () => boolean) =>
    untilItComesAbout(run, 'U17', what, withinMs, () =>
      holds() ? undefined : `the disk of s${sick} was sick`,
    )
  const promptly = async <Result>(what: string, work: Promise<Result>, withinMs = PROMPT_MS) => {
    let outcome: { value: Result } | { error: unknown } | undefined
    work
      .then(
        (value) => ({ value }),
        (error: unknown) => ({ error }),
      )
      .then((settled) => {
        outcome = settled
      })
    await expect(
      `${what} has not succeeded promptly`,
      withinMs,
      () => outcome !== undefined && 'value' in outcome,
    )
    return work
  }

  const miner = await on(sick, (game) => game.logIn('miner'))
  const banker = await on(sick, (game) => game.logIn('banker'))
  const kiln = await on(sick, (game) => game.loadChunk('kiln'))
  banker.state.boxes.bag![COIN] = COINS
  await on(sick, async ({ node }) => {
    await banker.session.save()
    await node.storage(STOCK).preload({ signal: miner.session.signal })
    node.storage(STOCK).deposit(COIN, COINS)
    await pauseOf(node, SPREAD_MS)
    banker.session.storage(SAFE, { by: 'bag' }).insert(COIN, COINS)
    if (random.chance(0.5)) disk.stall()
    else disk.full = true
  })
  miner.state.boxes.bag![COIN] = 1
  const isMinerSaved = () => dealersOf(run).rows.get('miner')!.envelope.state.boxes.bag![COIN] === 1
  await Promise.all([
    expect('a player without an unsaved move has not been saved', SAVED_WITHIN_MS, isMinerSaved),
    expect('a player who cannot be saved plays on', SAVED_WITHIN_MS, () => banker.session.signal.aborted),
  ])
  const taking = on(well, ({ node }) => node.storage(STOCK).take(COIN, 1, { timeoutMs: 2 * PROMPT_MS }))
  await promptly('a take from that server', taking, SPREAD_MS)
  const visit = (player: string) =>
    promptly(
      `the login of ${player}`,
      on(well, (game) => game.logIn(player)),
    )
  const visitors = await Promise.all([visit('miner'), visit('banker')])

  kiln.state.boxes.chest![COIN] = 1
  await promptly(
    'the save of a chunk without a move',
    on(sick, () => kiln.session.save()),
  )

  const former = town.games.get(sick)
  const crashes = random.chance(0.5)
  run.cluster.after(0, () => {
    if (crashes) server.losePower()
    disk.cure()
    if (crashes) run.cluster.after(1, () => server.start())
  })
  const isBack = () =>
    crashes ? town.games.get(sick) !== former : !coreOf(town.games.get(sick)!.node).disk.health.isAside
  await expect('a server has not returned', BACK_WITHIN_MS, isBack)
  await expect('an unsaved insertion has not been undone', BACK_WITHIN_MS, () =>
    visitors.every(({ session }) => session.awaitedServers.length === 0),
  )
  await on(well, ({ node }) => pauseOf(node, SPREAD_MS))
  const banked = Number(town.games.get(well)!.node.storage(SAFE).visible(COIN))
  const total = visitors.reduce((sum, { state }) => sum + (state.boxes.bag![COIN] ?? 0), banked)
  run.checked('U17')
  if (total !== COINS + 1) run.fail('U17', `${COINS + 1} coins have become ${total}`, sick)
  const reloaded = await promptly(
    'the load of that chunk',
    on(sick, (game) => game.loadChunk('kiln')),
    BACK_WITHIN_MS,
  )
  if (reloaded.state.boxes.chest![COIN] !== 1) run.fail('U17', 'a chunk has lost what its stand-in had', sick)
  await on(sick, () => reloaded.session.close())
  await on(well, () => Promise.all(visitors.map(({ session }) => session.close())))
}
