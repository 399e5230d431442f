import t from 'tap'
import { MAX_DIGEST_ROWS, MAX_SERVERS } from '../../../src/mesh/gossip/core/messages.js'
import { nearlyFull } from '../../../src/node/status/nearly-full.js'
import type { Partition } from '../../../src/state/partition/partition.js'

const partitionOf = (name: string, replicas: number) =>
  ({ name, replicas: () => ({ length: replicas }) }) as unknown as Partition

t.test('what is at least 80 % full is named, and nothing else', async (t) => {
  const rows = Math.ceil(0.8 * MAX_DIGEST_ROWS)
  const partitions = [partitionOf('', rows - 1), partitionOf('world:nether', rows)]
  const seen = { members: 3, links: 2, partitions, strong: undefined }
  const replicas = { what: 'replicas of world:nether', used: rows, most: MAX_DIGEST_ROWS }
  t.same(nearlyFull(seen), [replicas])
  const members = 0.9 * MAX_SERVERS
  t.same(nearlyFull({ ...seen, members }), [{ what: 'servers', used: members, most: MAX_SERVERS }, replicas])
})
