import t from 'tap'
import { until } from '../../until.js'
import { converged, LoopbackMesh } from '../loopback-mesh.js'

const DEPOSITS = 200
const ITEMS = ['minecraft:diamond', 'minecraft:dirt']

t.test(
  'a restarted server that is alone keeps one change for each item, however many it takes',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const a = await mesh.start('a')
    const b = await mesh.start('b', { peers: [a.address] })
    await b.storage('vault').deposit(ITEMS[0]!, 1).reached('STRONG')
    const listen = { host: '127.0.0.1', port: Number(new URL(a.address).port) }
    await b.stop()
    await a.stop()

    const alone = await mesh.start('b', { peers: [a.address] })
    const vault = alone.storage('vault')
    const waiting = () => alone.status().partitions[0]!.unnumbered
    await Promise.all(ITEMS.map((item) => vault.deposit(item, 1).durable))
    const first = waiting()
    for (let count = 1; count < DEPOSITS; count++)
      await Promise.all(ITEMS.map((item) => vault.deposit(item, 1).durable))
    t.ok(alone.status().numberingHeld)
    t.equal(waiting(), first, `as after the first deposits: ${first}`)
    const early = vault.deposit(ITEMS[0]!, 1).reached('STRONG', { timeoutMs: 60_000 })

    const back = await mesh.start('a', { listen })
    await early
    await until(() => converged(alone, back))
    for (const node of [alone, back]) {
      t.equal(node.storage('vault').quantity(ITEMS[0]!), BigInt(DEPOSITS + 2))
      t.equal(node.storage('vault').quantity(ITEMS[1]!), BigInt(DEPOSITS))
    }
  },
)
