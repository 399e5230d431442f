import { SiloMeshError } from '../../../src/base/model/errors.js'
import type { LoadOptions } from '../../../src/server/game-server.js'
import type { Run } from '../../run/run.js'
import { stepsIn } from './heist.js'
import type { Town } from './town.js'

const PLAYER = 'honest'

/** A release reaches one server and is taken back. A login that is refused meanwhile ends no session, and succeeds once its cause is gone (U16). */
export async function takeReleaseBack(run: Run, town: Town): Promise<void> {
  const [older, newer] = town.hosts as [number, number]
  const on = stepsIn(run, town)
  const visit = async (server: number, expected: string, options: LoadOptions = {}) => {
    const outcome = await on(server, async (game) =>
      (await game.logIn(PLAYER, options)).session.close(),
    ).then(
      () => 'a session',
      (error: unknown) => (error instanceof SiloMeshError ? error.code : String(error)),
    )
    if (outcome !== expected)
      run.fail('U16', `a login has ended in ${outcome}, and not in ${expected}`, server)
  }

  const { version } = town.releases.get(older)!
  town.releases.get(newer)!.version = version + 1
  const { session } = await on(newer, (game) => game.logIn(PLAYER))
  await visit(older, 'SAVE_TOO_NEW')
  town.releases.get(older)!.acceptUpToVersion = version + 1
  for (const server of [older, newer]) await visit(server, 'SAVE_IN_USE', { refuseOnline: true })
  if (session.signal.aborted) run.fail('U16', 'a refused login has ended a session', newer)
  await on(newer, () => session.close())

  town.releases.get(newer)!.version = version
  for (const server of [older, newer]) await visit(server, 'a session', { refuseOnline: true })
}
