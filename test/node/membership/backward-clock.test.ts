import t from 'tap'
import { inspect } from '../../../src/node/inspect.js'
import { calmCluster } from '../../simulation/calm-cluster.js'

const DIAMOND = 'minecraft:diamond'
const HOUR_MS = 60 * 60 * 1000
const YEARS_MS = 56 * 365 * 24 * HOUR_MS

for (const [name, backMs] of [
  ['goes back by hours', 5 * HOUR_MS],
  ['begins in 1970', YEARS_MS],
] as const) {
  t.test(
    `a server without a disk whose clock ${name} loses no deposit made before its first link`,
    async (t) => {
      const names = ['a', 'm']
      const cluster = calmCluster(
        t,
        names,
        (server) => ({
          ...(server === 0 && { dataDir: '/data' }),
          listen: { host: names[server]!, port: 7000 },
          peers: [`ws://${names[1 - server]}:7000`],
          formerGraceMs: 100,
        }),
        // At once: nobody is linked yet.
        {
          running: (server, node) => void (server.number === 1 && node.storage('vault').deposit(DIAMOND, 5)),
        },
      )
      const [a, m] = cluster.servers
      a!.start()
      for (let life = 1; life <= 3; life++) {
        // Only the last life has the wrong clock: the first one has been folded and dropped by then.
        if (life === 3) m!.machine.clock.jump(-backMs)
        m!.start()
        await cluster.pass(10_000)
        for (const { node } of cluster.servers) {
          t.equal(node!.storage('vault').quantity(DIAMOND), BigInt(5 * life), `life ${life}`)
        }
        if (life < 3) m!.kill()
      }
      const replicas = inspect(a!.node!).partitions.get('')!.replicas()
      t.ok(replicas.length <= 3, 'former replicas go')
    },
  )
}

t.test('a new server whose clock is behind the start of a departed one of its name is told so', async (t) => {
  const names = ['lobby', 'arena']
  let dataDir = '/first'
  const cluster = calmCluster(t, names, (server) => ({
    dataDir,
    listen: { host: names[server]!, port: 7000 },
    ...(server === 0 ? { found: true } : { role: 'member', peers: ['ws://lobby:7000'] }),
  }))
  const [lobby, arena] = cluster.servers
  lobby!.start()
  arena!.start()
  await cluster.pass(10_000)
  const leaving = arena!.node!.stop({ depart: true })
  await cluster.pass(10_000)
  t.equal((await leaving).notLeft, undefined)
  arena!.kill()
  arena!.machine.clock.jump(-HOUR_MS)
  dataDir = '/second'
  arena!.start()
  await cluster.pass(10_000)
  await t.rejects(arena!.node!.ready, { code: 'SERVER_RETIRED', message: /correct the clock/ })
})
