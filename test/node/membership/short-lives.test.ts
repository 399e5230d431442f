import t from 'tap'
import { inspect } from '../../../src/node/inspect.js'
import { calmCluster } from '../../simulation/calm-cluster.js'

const DIAMOND = 'minecraft:diamond'
const LIFE_MS = 10_000
const LIVES = 24

t.test('a server that never runs for the grace time folds its former replicas all the same', async (t) => {
  const names = ['a', 'm']
  const cluster = calmCluster(t, names, (server) => ({
    ...(server === 0 && { dataDir: '/data' }),
    listen: { host: names[server]!, port: 7000 },
    peers: [`ws://${names[1 - server]}:7000`],
    rejoinGraceMs: 500,
    formerGraceMs: 4 * LIFE_MS,
  }))
  const [a, m] = cluster.servers
  a!.start()
  const replicas = () =>
    inspect(a!.node!)
      .partitions.get('')!
      .replicas()
      .filter(({ replica }) => replica.startsWith('m@')).length
  let most = 0
  for (let life = 1; life <= LIVES; life++) {
    m!.start()
    await cluster.pass(LIFE_MS / 2)
    cluster.within(m!, (node) => void node.storage('vault').deposit(DIAMOND, 1))
    await cluster.pass(LIFE_MS / 2)
    most = Math.max(most, replicas())
    t.equal(a!.node!.storage('vault').quantity(DIAMOND), BigInt(life))
    if (life === 4) t.equal(replicas(), 4, 'no fold within the grace time')
    m!.kill()
  }
  t.ok(most <= 9, `${most} replicas of one server at a time, after ${LIVES} lives`)
})
