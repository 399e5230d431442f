import t, { type Test } from 'tap'
import { cutLinks } from '../../src/node/internals.js'
import { ForkedProgram } from '../../src/platform/forked-program.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { programIn } from '../project.js'
import { until } from '../until.js'
import { balanceOf } from './balance-of.js'
import type { Arguments, Handlers, Order } from './killed-process.js'

const PROGRAM = programIn(import.meta.url, 'killed-process')
const AMOUNT = 10
const EVEN = { quantity: 0, rights: 0 }
const PATIENT = { timeoutMs: 120_000 }

/** The game server `killed`, in a process of its own, and what it has reported. */
class GameServer extends ForkedProgram<Handlers, string> {
  readonly told: string[] = []

  constructor(t: Test, settings: Arguments) {
    super({ id: 'killed', module: PROGRAM })
    this.onNews = (id) => this.told.push(id)
    t.teardown(() => this.kill())
    // The flags of the test include source maps, which make each start slower.
    this.launch([JSON.stringify(settings)], { execArgv: [] })
  }
}

/** The moment at which SIGKILL ends the loser of a conflict. `order` is sent to it before the two sides meet again. */
interface Death {
  readonly name: string
  readonly order?: Order
}

const atWrite = (count: number, where: 'before' | 'after'): Death => ({
  name: `${where} the write number ${count} from then on`,
  order: { moment: where, write: count },
})

const ABSENT: Death = { name: 'when its application is not there' }
const DEATHS: readonly Death[] = [
  // First: it is started so.
  ABSENT,
  // The disk is the same after a write and before the next one.
  atWrite(1, 'before'),
  ...[1, 2, 3].map((count) => atWrite(count, 'after')),
  { name: 'while it is reported', order: { moment: 'told' } },
  { name: 'when it has been reported', order: { moment: 'acknowledging' } },
]

t.test(
  'wherever a loser is killed, it is compensated once, and reported until it acknowledges',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const winner = await mesh.start('winner')
    const vault = winner.storage('vault')
    const settings = { dataDir: `${mesh.directory}/killed`, peers: [winner.address!] }
    const isLinked = () =>
      winner.members.list().some(({ serverId, linked }) => serverId === 'killed' && linked)
    let server = new GameServer(t, { ...settings, listens: false })

    for (const [number, death] of DEATHS.entries()) {
      const { name, order } = death
      const item = `minecraft:item_${number}`
      await until(isLinked)
      vault.deposit(item, AMOUNT)
      // The first start refuses reads until it has loaded.
      await until(() => server.ask('quantity', item).catch(String), { is: AMOUNT })
      cutLinks(winner, ['killed'])
      await until(() => !isLinked())
      const id = await server.ask('withdraw', { item, amount: AMOUNT })
      t.match(id, /^[0-9a-f-]{36}$/, `${name}: provisional there`)
      t.equal(vault.tryWithdraw(item, AMOUNT)?.kind, 'backed', 'and backed here: both take all there is')
      if (order) await server.ask('die', order)
      cutLinks(winner, [])

      if (death === ABSENT) await until(() => server.ask('compensations'), { is: [id] })
      else await until(() => server.pid === undefined || server.told.length > 0)
      if (order?.moment === 'acknowledging') await t.rejects(server.ask('acknowledge', id), /SIGKILL/)
      await server.kill()
      t.same(server.told, server.told.slice(0, 1), 'reported at most once until then')

      // The first start after that is no better than the one before: nobody acknowledges.
      const starts = number === 1 ? 2 : 1
      for (let start = 1; start <= starts; start++) {
        if (start > 1) await server.kill()
        server = new GameServer(t, { ...settings, listens: true })
        await until(() => server.told.length > 0)
      }
      await until(isLinked)
      // The balance is also 0 while a server has only one of the two withdrawals, so each first gets all writes of the other.
      await Promise.all([winner.flush('STRONG', PATIENT), server.ask('replicate', PATIENT)])
      t.same(
        [await balanceOf(winner, item), await server.ask('balance', item)],
        [EVEN, EVEN],
        `${name}: compensated once`,
      )
      t.same(server.told, [id], `${name}: reported at the next start, once, and nothing from before`)
      t.equal(await server.ask('acknowledge', id), true)
      server.told.length = 0
    }
    t.same(await server.ask('compensations'), [])
  },
)
