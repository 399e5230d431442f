import t from 'tap'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { applyEntry } from '../../../src/consensus/group/apply-entry.js'
import { loggedState, recoveredLog } from '../../../src/consensus/group/committed-state.js'
import { countedMembers } from '../../../src/consensus/group/member-count.js'
import { RaftDisk } from '../../../src/consensus/group/raft-disk.js'
import { pieceToRecord } from '../../../src/consensus/group/raft-records.js'
import { requestToTuple } from '../../../src/consensus/kv/command-codec.js'
import { withoutSession } from '../../../src/consensus/kv/commands.js'
import { GROUP_ENDED_KEY, GROUP_MEMBERS_KEY } from '../../../src/consensus/kv/group-keys.js'
import { StateMachine } from '../../../src/consensus/kv/state-machine.js'
import { founding, joining } from '../../../src/consensus/raft/raft-node.js'
import type { Entry } from '../../../src/consensus/raft/types.js'

const NODE = 'a@1'
const configuration = { voters: [NODE, 'b@1', 'c@1'], learners: [] }
const entry = (index: number, term: number): Entry => ({ index, term, kind: 'no-op' })

function diskWith(entries: readonly Entry[], term: number, vote?: string): RaftDisk {
  const disk = new RaftDisk()
  disk.enterGroup({ groupId: 'g', epoch: 1, node: NODE, start: founding(NODE).snapshot })
  disk.persist({ term, vote, commit: 0 }, entries)
  return disk
}

t.test("a snapshot of one's own between two pieces of a leader's does not stop the next start", async (t) => {
  const disk = diskWith([entry(1, 1), entry(2, 1)], 1)
  const records: Uint8Array[] = []
  const data = new Uint8Array(4)
  const fromLeader = { metadata: { index: 9, term: 2, configuration }, replacesLog: true, data }
  const own = {
    metadata: { index: 1, term: 1, configuration },
    replacesLog: false,
    data,
    offset: 0,
    last: true,
  }
  records.push(pieceToRecord({ ...fromLeader, offset: 0, last: false }))
  records.push(pieceToRecord(own))
  records.push(pieceToRecord({ ...fromLeader, offset: 4, last: true }))
  for (const record of records) {
    const tuple = decodeTuple(record)
    t.ok(disk.replay(tuple[0] as number, tuple))
  }
  t.equal(disk.image?.metadata.index, 9)
  t.same(disk.restored(NODE).entries, [])
})

t.test(
  'the log of an earlier incarnation survives compaction, until the server enters a group',
  async (t) => {
    const entries = [entry(1, 1), entry(2, 1)]
    const disk = diskWith(entries, 1)
    const start = joining().snapshot
    for (const node of ['a@2', 'a@3']) disk.enterGroup({ groupId: '', epoch: 0, node, start })
    const replayed = new RaftDisk()
    for (const tuple of [...disk.records()].map((record) => decodeTuple(record)))
      replayed.replay(tuple[0] as number, tuple)
    t.same([replayed.belongsTo, replayed.group.node], ['', 'a@3'])
    replayed.resumeFormer()
    t.same([replayed.belongsTo, replayed.restored(NODE).entries], ['g', entries])

    disk.enterGroup({ groupId: 'h', epoch: 1, node: 'a@3', start })
    disk.resumeFormer()
    t.same([disk.group.groupId, disk.lastIndex], ['h', 0])
  },
)

t.test('a disk keeps a promise when it holds the vote and the last entry of it', async (t) => {
  const entries = [entry(1, 1), entry(2, 1), entry(3, 2)]
  const { stamp } = diskWith(entries, 3, 'b@1')
  t.same(stamp, { epoch: 1, term: 3, vote: 'b@1', lastIndex: 3, lastTerm: 2 })
  t.ok(diskWith(entries, 3, 'b@1').keeps(stamp))
  t.ok(diskWith([...entries, entry(4, 4)], 4).keeps(stamp), 'a later one')
  t.notOk(diskWith(entries, 2, 'b@1').keeps(stamp), 'the term is forgotten')
  t.notOk(diskWith(entries, 3).keeps(stamp), 'the vote is forgotten')
  t.notOk(diskWith(entries.slice(0, 2), 3, 'b@1').keeps(stamp), 'an entry is forgotten')
  t.notOk(diskWith([entry(1, 1), entry(2, 1), entry(3, 1)], 3, 'b@1').keeps(stamp), 'another one is there')
  const installed = diskWith(entries, 3, 'b@1')
  installed.setImage({ metadata: { index: 7, term: 3, configuration }, bytes: new Uint8Array() }, true)
  t.ok(installed.keeps(stamp), 'a snapshot covers it')
  t.notOk(diskWith(entries, 3, 'b@1').keeps(installed.stamp))
})

t.test('a recovery gives out no token, lease or session that a lost voter may have given out', async (t) => {
  const disk = diskWith([entry(1, 1), entry(2, 1)], 3)
  const epochs = [5, 2 ** 32 + 7].map((revision, at) => {
    const { entries: kept } = disk.restored(NODE)
    const log = { entries: kept, revision, members: undefined }
    disk.recover({ groupId: `g${at}`, epoch: 2 + at, node: NODE }, log)
    const machine = new StateMachine()
    const { entries } = disk.restored(NODE)
    t.equal(entries.at(-1)?.term, 3)
    for (const each of entries) applyEntry(machine, each)
    const grant = requestToTuple(withoutSession({ kind: 'grant-lease', ttlMs: 1_000 }))
    const granted = machine.apply(100, grant)
    return { revision: machine.revision, lease: granted.status === 'lease' ? granted.lease : 0 }
  })
  t.same(epochs, [
    { revision: 2 ** 32, lease: 2 ** 32 + 100 },
    { revision: 2 ** 33, lease: 2 ** 33 + 100 },
  ])
})

function put(index: number, key: string, text = ''): Entry {
  const operation = { kind: 'put', key, value: Buffer.from(text), lease: 0 } as const
  const command = { kind: 'transact', comparisons: [], success: [operation], failure: [] } as const
  return { index, term: 1, kind: 'command', data: encodeMessage(requestToTuple(withoutSession(command))) }
}

t.test('a recovered group lives, though the last entries of its log ended the former one', async (t) => {
  const disk = diskWith(
    [
      put(1, GROUP_MEMBERS_KEY, '196608'),
      put(2, 'before'),
      put(3, GROUP_ENDED_KEY, 'other'),
      put(4, 'refused'),
    ],
    1,
  )
  disk.recover({ groupId: 'next', epoch: 2, node: NODE }, recoveredLog(disk))
  const machine = loggedState(disk)
  t.equal(machine.get(GROUP_ENDED_KEY), undefined)
  t.ok(machine.get('before'))
  t.equal(machine.get('refused'), undefined, 'the former group never executed it')
  t.equal(machine.revision, 2 ** 32 + 1, 'above all tokens that were given out')
  t.equal(
    countedMembers(machine),
    196_609,
    'it comes after the former group, and after all that ended for that one',
  )
})

t.test(
  'a copy that has never been current says so in its journal, and a record of 0.9.0 does not',
  async (t) => {
    const disk = diskWith([], 3)
    const replayed = (records: Iterable<Uint8Array>) => {
      const again = new RaftDisk()
      for (const tuple of [...records].map((record) => decodeTuple(record)))
        again.replay(tuple[0] as number, tuple)
      return again.isFilling
    }
    t.equal(Buffer.from(disk.hardStateRecord()).toString('hex'), '8318448303f600f5')
    t.equal(replayed(disk.records()), true)
    disk.isFilling = false
    t.equal(Buffer.from(disk.hardStateRecord()).toString('hex'), '8218448303f600', 'the bytes of 0.9.0')
    t.equal(replayed(disk.records()), false)
    t.equal(replayed([...disk.records(), disk.enterGroup({ ...disk.group, groupId: 'next' })]), true)
  },
)
