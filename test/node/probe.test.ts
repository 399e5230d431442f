import t from 'tap'
import { decodeTuple } from '../../src/base/codec/safe-cbor.js'
import type { ProbeEvents } from '../../src/base/ports/probe.js'
import { inspect } from '../../src/node/inspect.js'
import { MeshNode } from '../../src/node/mesh-node.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { deltaFromTuple } from '../../src/state/codec/delta-codec.js'

t.test('a node reports its group commits, and shows what it holds', async (t) => {
  const commits: ProbeEvents['writesCommitted'][] = []
  const node = await MeshNode.start({
    clusterId: 'probed',
    serverId: 'one',
    secret: new Uint8Array(32).fill(1),
    durability: 'memory',
    environment: { ...createRealEnvironment(), probe: { writesCommitted: (event) => commits.push(event) } },
  })
  t.teardown(() => node.stop())
  const vault = node.storage('vault')
  for (let deposit = 0; deposit < 100; deposit++) vault.deposit('minecraft:stone', 1)
  await node.flush()
  const cells = commits.flatMap(({ delta }) => deltaFromTuple(decodeTuple(delta)).cells)
  const stones = cells.filter(({ key }) => key === 'minecraft:stone')
  t.equal(stones.length, 1, 'one write for a hundred deposits')
  const { partitions, replica } = inspect(node)
  t.equal(partitions.get('')!.known(replica), commits.at(-1)!.to)
})
