import t from 'tap'
import { MeshNode } from '../../../src/index.js'
import { temporaryDirectory } from '../../cli/harness.js'
import { until } from '../../until.js'

const common = { clusterId: 'sky', secret: new Uint8Array(32).fill(9) }

t.test('all servers restart at once with new addresses, and only one of them is known', async (t) => {
  const root = await temporaryDirectory(t)
  let running: MeshNode[] = []
  t.teardown(() => Promise.all(running.map((node) => node.stop())))
  const start = (serverId: string, host: string, port: number, peers: string[] = []) =>
    MeshNode.start({ ...common, serverId, dataDir: `${root}/${serverId}`, listen: { host, port }, peers })
  const areLinked = async () => {
    await until(() => running.every((node) => node.status().links === 2))
  }
  const known = await start('known', '127.0.0.1', 0)
  const port = Number(new URL(known.address).port)
  running = [known, ...(await Promise.all(['b', 'c'].map((name) => start(name, '::1', 0, [known.address]))))]
  await areLinked()
  const before = running.map(({ address }) => address)
  t.match(before[1], /^ws:\/\/\[::1\]:\d+$/)

  await Promise.all(running.map((node) => node.stop()))
  running = await Promise.all([
    start('known', '127.0.0.1', port),
    start('b', '127.0.0.1', 0, [known.address]),
    start('c', 'localhost', 0, [known.address]),
  ])
  await areLinked()
  const after = running.map(({ address }) => address)
  t.equal(after[0], before[0])
  for (const address of after.slice(1)) t.notOk(before.includes(address), 'their addresses are new ones')
})
