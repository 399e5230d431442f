import { readdirSync } from 'node:fs'
import t from 'tap'
import { Partitions } from '../../../src/durable/commit/partitions.js'
import { isSnapshotDue, SNAPSHOT_MIN_BYTES } from '../../../src/durable/commit/snapshotter.js'
import { MeshNode } from '../../../src/index.js'
import { until } from '../../until.js'

const VALUE = new Uint8Array(32 * 1024)
/** Together they are a little more than the least for which a snapshot is taken. */
const KEYS = SNAPSHOT_MIN_BYTES / VALUE.length + 32

t.test('a restarted node begins no snapshot while its journal is less than twice the last one', async (t) => {
  let snapshots = 0
  const ignore = () => undefined
  const info = (_fields: object, message: string) => {
    if (message === 'snapshot written') snapshots += 1
  }
  const dataDir = t.testdir()
  const start = async () => {
    const logger = { debug: ignore, info, warn: ignore, error: ignore }
    const node = await MeshNode.start({
      clusterId: 'c',
      serverId: 'a',
      secret: new Uint8Array(32),
      dataDir,
      logger,
    })
    t.teardown(() => node.stop())
    await node.ready
    return node
  }
  const write = async (node: MeshNode, keys: number) => {
    for (let key = 0; key < keys; key++) {
      node.state.set(`key-${key}`, VALUE)
      if (key % 32 === 0) await node.flush()
    }
    await node.flush()
  }

  const first = await start()
  await write(first, KEYS)
  await until(() => snapshots, { is: 1 })
  await write(first, KEYS)
  await first.stop()

  const segments = () => readdirSync(dataDir).filter((name) => name.startsWith('journal'))
  const before = segments()
  const second = await start()
  await write(second, 1)
  t.ok(before.length > 0)
  t.same(segments(), before, 'a snapshot would have begun a segment')
})

t.test('no snapshot is due while the state has grown along with the journal', async (t) => {
  const partitions = new Partitions(() => undefined)
  const isDue = (megabytes: number) => isSnapshotDue(megabytes * 1e6, 1e6, partitions)
  t.same([isDue(30), isDue(40)], [false, true])
  for (const count of ['cellCount', 'operationCount'])
    t.intercept(partitions.shared.table, count as 'cellCount', { value: 1e6 })
  t.same([isDue(200), isDue(300)], [false, true])
})
