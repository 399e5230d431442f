import { readdirSync } from 'node:fs'
import t from 'tap'
import { SNAPSHOT_MIN_BYTES } from '../../../src/durable/commit/snapshotter.js'
import { MeshNode } from '../../../src/index.js'
import { until } from '../../node/mesh.js'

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
  await until(() => snapshots === 1)
  await write(first, KEYS)
  await first.stop()

  const segments = () => readdirSync(dataDir).filter((name) => name.startsWith('journal'))
  const before = segments()
  const second = await start()
  await write(second, 1)
  t.ok(before.length > 0)
  t.same(segments(), before, 'a snapshot would have begun a segment')
})
