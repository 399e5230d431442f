import t from 'tap'
import { SeededRandom } from '../../src/base/util/seeded-random.js'
import { type MeshNode, memorySaves } from '../../src/index.js'
import { DIAMOND, historyMesh } from '../node/history-mesh.js'
import { gameOn, storedItems } from './game.js'

const PLAYERS = Array.from({ length: 30 }, (_, number) => `p${number}`)
const VISITS_A_DAY = 15

t.test(
  'after a week with faults, restores are exact, and players who met none need no consent',
  async (t) => {
    const { a, b, c, mesh, retire, zone } = await historyMesh(t)
    const store = memorySaves({ keepEarlier: {} })
    const random = new SeededRandom(79)
    const servers = new Map<string, MeshNode>(Object.entries({ a, b, c, mine: await zone('mine') }))
    const metFault = new Set<string>()
    /** The player banks one diamond and loses another. */
    const visit = async (player: string, server: string) => {
      const { items, session } = await mesh.passUntil(gameOn(servers.get(server)!, store).logIn(player))
      session.storage(`bank:${player}`).insert(DIAMOND, 1)
      items[DIAMOND]! -= 1
      await mesh.passUntil(session.close())
    }
    for (const player of PLAYERS)
      await mesh.passUntil(
        (await mesh.passUntil(gameOn(a, store).logIn(player, { [DIAMOND]: 100 }))).session.close(),
      )

    for (let day = 1; day <= 7; day++) {
      if (day === 3) servers.set('match', await zone('match', { disposable: true }))
      if (day === 6) servers.set('weekend', await zone('weekend', { standingReport: true }))
      const failing = { 2: 'mine', 3: 'match' }[day]
      for (let count = 0; count < VISITS_A_DAY; count++) {
        const [player, server] = [random.pick(PLAYERS), random.pick([...servers.keys()])]
        await visit(player, server)
        if (server === failing) metFault.add(player)
        await mesh.pass(1_000)
      }
      if (failing) mesh.crash(failing)
      if (day === 2) servers.set('mine', await zone('mine'))
      if (day === 3 && servers.delete('match')) await retire('match')
      await mesh.pass(10_000)
    }
    await mesh.passUntil(servers.get('weekend')!.stop())
    await mesh.pass(10_000)

    const asked: string[] = []
    for (const player of PLAYERS) {
      const options = { to: (await store.earlier(player)).at(-1)!.id, saves: gameOn(c, store).saves }
      const { needsConsent } = await mesh.passUntil(c.players.planRestore(player, options))
      if (needsConsent) asked.push(player)
      await mesh.passUntil(c.players.restore(player, { ...options, acceptDoubling: needsConsent }))
      const banked = Number(c.storage(`bank:${player}`).quantity(DIAMOND))
      if (!needsConsent) t.equal((await storedItems(store, player))[DIAMOND]! + banked, 100, player)
    }
    const needless = asked.filter((player) => !metFault.has(player))
    t.ok(metFault.size > 0)
    t.ok(
      10 * needless.length <= PLAYERS.length - metFault.size,
      `${needless.length} of ${PLAYERS.length - metFault.size} who met no fault need consent, and ${asked.length - needless.length} of the ${metFault.size} others`,
    )
  },
)
