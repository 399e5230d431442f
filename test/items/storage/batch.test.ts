import t from 'tap'
import type { ReplicaId } from '../../../src/base/model/identity.js'
import { RenamedIds } from '../../../src/base/model/items/item-names.js'
import { prepareBatch } from '../../../src/items/storage/batch.js'
import { ItemEntries } from '../../../src/items/withdrawals/core/item-entries.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { MAX_BATCH_CHANGES } from '../../../src/state/model/limits.js'
import { Partition } from '../../../src/state/partition/partition.js'

t.test('a batch that is refused leaves nothing behind', async (t) => {
  const partition = new Partition('')
  partition.writeAs('s0@00000000000000000000000000000001' as ReplicaId)
  const place = {
    partition,
    entries: new ItemEntries(partition, new RenamedIds()),
    world: undefined,
    storage: 'chest',
    itemNamespace: 'minecraft',
    itemScales: new Map(),
  }
  const writes = Array.from({ length: MAX_BATCH_CHANGES }, (_, number) => ({
    item: `mod:item_${number}`,
    deposit: 1,
  }))
  t.throws(() => prepareBatch(place, [...writes, { item: 'stone', deposit: 1 }], () => 0), {
    code: 'INVALID_ARGUMENT',
    message:
      'batch: it changes 257 items or more, at most 256 are possible (one item in two storages counts twice); use several batches',
  })
  const missing = [...writes.slice(1), { item: 'stone', withdraw: 1 }]
  t.throws(() => prepareBatch(place, missing, () => 0), { code: 'INSUFFICIENT_RIGHTS', ownRights: 0n })
  t.equal(partition.table.entryCount, 0)
  t.equal(partition.table.findNamespace(CellKind.counter, 'chest'), undefined)
  t.equal(prepareBatch(place, writes, () => 0).length, MAX_BATCH_CHANGES)
})
