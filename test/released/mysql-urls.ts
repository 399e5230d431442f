import type { Test } from 'tap'
import type { ItemCounts } from '../../src/index.js'
import { PrivateMaria } from '../backends/sql/private-mariadb.js'
import type { Build } from './releases.js'
import { LOOPBACK, PATIENT, Servers } from './servers.js'

/** The URL names no database, and the server chooses one for each connection. */
export async function checkChosenDatabase(t: Test, release: Build, today: Build): Promise<void> {
  const database = await PrivateMaria.start(t, ['--init-connect=USE mesh'])
  const servers = new Servers(t)
  const options = {
    found: true,
    listen: LOOPBACK,
    saves: new URL('/', database.url).href,
    player: {
      create: () => ({ logins: 0, bag: {} as ItemCounts }),
      inventory: (hero: { bag: ItemCounts }) => hero.bag,
      session: PATIENT,
    },
  }
  for (const [earlier, build] of [release, today].entries()) {
    const game = await servers.startGame<{ logins: number; bag: ItemCounts }, never>(build, 'hub', options)
    const { session, state } = await game.logIn('ann')
    t.equal(state.logins++, earlier, `${build.name} has the earlier logins`)
    await session.close()
    await servers.stop()
  }
}
