import t from 'tap'
import { MAX_SESSIONS } from '../../src/saves/server/session-registry.js'
import { Login, twoServers } from './player.js'

t.test('sessions that fail to open give their place back', async (t) => {
  await using world = await twoServers()
  const { callbacks } = new Login(world.game, world.file)
  const open = (player: number, read: () => Promise<undefined>, signal: AbortSignal) =>
    world.game.saves.open({ player: `p${player}` }, { ...callbacks, read, signal })
  const hanging = () => new Promise<undefined>(() => {})
  const aborts = Array.from({ length: MAX_SESSIONS }, () => new AbortController())
  const opening = Promise.allSettled(aborts.map(({ signal }, player) => open(player, hanging, signal)))
  await world.mesh.pass(10)
  await t.rejects(world.login(world.game), { code: 'OVERLOADED' })
  for (const abort of aborts) abort.abort()
  await world.mesh.passUntil(opening)
  t.equal((await world.login(world.game)).diamonds, 64)
})
