import t from 'tap'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { ConfigError } from '../../../src/base/model/errors.js'
import { RaftDisk } from '../../../src/consensus/group/raft-disk.js'
import { requestToTuple } from '../../../src/consensus/kv/command-codec.js'
import { withoutSession } from '../../../src/consensus/kv/commands.js'
import { GROUP_ENDED_KEY } from '../../../src/consensus/kv/group-keys.js'
import { founding } from '../../../src/consensus/raft/raft-node.js'
import type { DurableState } from '../../../src/durable/commit/durable-state.js'
import { checkGroupEntry } from '../../../src/node/assembly/create-structure.js'
import type { NodeConfig } from '../../../src/node/config/config.js'

t.test('a group that has ended for another one is not recovered', async (t) => {
  const node = 'a@1'
  const raftDisk = new RaftDisk()
  raftDisk.enterGroup({ groupId: 'g', epoch: 1, node, start: founding(node).snapshot })
  const end = { kind: 'put', key: GROUP_ENDED_KEY, value: Buffer.from('other'), lease: 0 } as const
  const command = { kind: 'transact', comparisons: [], success: [end], failure: [] } as const
  const data = encodeMessage(requestToTuple(withoutSession(command)))
  raftDisk.persist({ term: 1, vote: node, commit: 0 }, [{ index: 1, term: 1, kind: 'command', data }])
  const enter = (recoverRaft?: 'accept-data-loss') =>
    checkGroupEntry({ recoverRaft } as NodeConfig, { raftDisk } as DurableState, false)
  t.doesNotThrow(() => enter('accept-data-loss'), 'perhaps no majority ever held that entry')
  raftDisk.persist({ term: 1, vote: node, commit: 1 }, [])
  t.throws(
    () => enter('accept-data-loss'),
    new ConfigError(
      'recoverRaft: the Raft group of this server has ended, and other goes on; start it without recoverRaft',
    ),
  )
  t.doesNotThrow(() => enter(), 'it starts, and leaves the group')
})
