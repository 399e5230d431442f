import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { untilItComesAbout } from '../come-about.js'
import { stepsIn } from './heist.js'
import { setSaveable } from './moves.js'
import type { Town } from './town.js'

/** Nobody else uses this storage or counts this item. */
const STALL = 'stall'
const CHARM = 'sim:charm'
const CHARMS = 10
const SPREAD_MS = 1_500
/** A chunk's own save is half a minute away, so only a hastened one is in time. */
const CONFIRMED_WITHIN_MS = 5_000
/** The cheat is ended after ten seconds, and its insertion is then undone. */
const REVERSED_WITHIN_MS = 25_000

/**
 * A provisional withdrawal takes an unsaved insertion, on the same server and on another (W27). It is confirmed if a
 * chunk has made the insertion, and reversed if a cheat has, whose state is never saved.
 */
export async function withdrawUnsaved(run: Run, town: Town): Promise<void> {
  const on = stepsIn(run, town)
  const [here, there] = town.hosts as [number, number]

  const withdraw = async (server: number, expected: 'confirmed' | 'compensated', withinMs: number) => {
    let outcome = 'open'
    await on(server, async ({ node }) => {
      await pauseOf(node, SPREAD_MS)
      const { settled } = await node.storage(STALL).withdraw(CHARM, CHARMS, { mode: 'optimistic' })
      void settled.then((state) => (outcome = state))
    })
    await untilItComesAbout(
      run,
      'W27',
      'a withdrawal of an unsaved insertion is not settled',
      withinMs,
      () => (outcome === 'open' ? `it is open on s${server}` : undefined),
    )
    run.checked('W27')
    // An operator may keep a withdrawal that has lost.
    if ((outcome === 'confirmed') !== (expected === 'confirmed'))
      run.fail('W27', `a withdrawal of an unsaved insertion is ${outcome}, and should be ${expected}`, server)
  }

  const smithy = await on(here, (game) => game.loadChunk('smithy'))
  for (const taker of [here, there]) {
    smithy.state.boxes.chest![CHARM] = CHARMS
    await on(here, async () => smithy.session.storage(STALL, { by: 'chest' }).insert(CHARM, CHARMS))
    await withdraw(taker, 'confirmed', CONFIRMED_WITHIN_MS)
  }
  await on(here, () => smithy.session.close())

  const taker = run.cluster.kernel.random.fork('unsaved-cover').pick([here, there])
  await on(here, async (game) => {
    const { session, state } = await game.logIn('cheat', { onSaveFailed: () => {} })
    setSaveable(state, false)
    state.boxes.bag![CHARM] = CHARMS
    session.storage(STALL, { by: 'bag' }).insert(CHARM, CHARMS)
  })
  await withdraw(taker, 'compensated', REVERSED_WITHIN_MS)
}
