import { SaveStoreForeignError } from '../../../src/base/model/errors.js'
import { type Run, textOf } from '../../run/run.js'
import { untilItComesAbout } from '../come-about.js'
import type { Town } from './town.js'

const STARTED_WITHIN_MS = 30_000
/** A comparison takes a few round trips after the link. */
const COMPARED_MS = 3_000

/**
 * One server of an empty town restarts on a copy of the database, and then on the original again. Exactly one side may admit players
 * in between (U14). A wrong clock may favour either. If the copy has played, it has the latest saves, so the operator brings them back.
 */
export async function strayOntoCopy(run: Run, town: Town): Promise<void> {
  const [loyal, stray] = town.hosts as [number, number]
  const copy = town.database.copy()
  town.misdirected.set(stray, copy)
  await restart(run, town, stray)
  const onCopy = await admits(run, town, stray, 'visitor')
  const onOriginal = await admits(run, town, loyal, town.players[0]!)
  run.checked('U14')
  if (onCopy === onOriginal)
    run.fail('U14', `a database and its copy both ${onCopy ? 'admit' : 'refuse'} players`, stray)
  town.misdirected.clear()
  await restart(run, town, stray, onCopy ? () => town.database.restoreFrom(copy) : undefined)
}

async function restart(run: Run, town: Town, number: number, whileDown?: () => void): Promise<void> {
  const { cluster } = run
  const former = town.games.get(number)
  cluster.after(0, () => {
    cluster.servers[number]!.kill()
    whileDown?.()
    cluster.after(1, () => cluster.servers[number]!.start())
  })
  await untilItComesAbout(run, 'U14', 'a server has not restarted', STARTED_WITHIN_MS, () =>
    town.games.get(number) === former ? `s${number} is down` : undefined,
  )
  await town.games.get(number)!.node.ready
  await new Promise<void>((resolve) => cluster.after(COMPARED_MS, resolve))
}

function admits(run: Run, town: Town, number: number, player: string): Promise<boolean> {
  const visit = async () => {
    try {
      await (await town.games.get(number)!.logIn(player)).session.close()
      return true
    } catch (error) {
      if (!(error instanceof SaveStoreForeignError))
        run.fail('U14', `a login beside a copy fails: ${textOf(error)}`, number)
      return false
    }
  }
  return new Promise((resolve) => run.cluster.within(run.cluster.servers[number]!, () => resolve(visit())))
}
