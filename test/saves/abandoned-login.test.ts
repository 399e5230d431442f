import t from 'tap'
import { TestMesh } from '../../src/testing.js'

const GAME = {
  player: { create: () => ({ bag: {} }), inventory: (hero: { bag: Record<string, number> }) => hero.bag },
}

t.test('a login that the game has given up does not count as online, at any of its steps', async (t) => {
  await using mesh = new TestMesh({ databaseMs: 1_000 })
  const server = await mesh.startServer('lobby', GAME)
  const logIn = (id: string, signal?: AbortSignal) => server.logIn(id, { refuseOnline: true, signal })
  for (const delayMs of [250, 750, 1_250, 1_750]) {
    const id = `player-${delayMs}`
    await mesh.passUntil(logIn(id).then(({ session }) => session.close()))
    const connection = new AbortController()
    const first = logIn(id, connection.signal).catch(({ code }) => code)
    await mesh.pass(delayMs)
    await t.rejects(mesh.passUntil(logIn(id)), { code: 'SAVE_IN_USE' }, 'while it is wanted, it does')
    connection.abort()
    await t.resolves(mesh.passUntil(logIn(id)), `after ${delayMs} ms`)
    t.equal(await first, 'ABORTED')
  }
})
