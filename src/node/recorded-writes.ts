import { partitionOfWorld, SHARED_PARTITION } from '../durable/commit/partitions.js'
import { itemSettings } from '../items/storage/amounts.js'
import { type BatchWrite, prepareBatch } from '../items/storage/batch.js'
import { IdempotencyStore } from '../items/storage/idempotency-store.js'
import { operationsOf } from '../items/storage/ledger-recorder.js'
import { Receipt } from '../items/storage/receipt.js'
import type { Storage } from '../items/storage/storage.js'
import type { Partition } from '../state/partition/partition.js'
import { writeAccess } from './access/writes.js'
import type { MeshNode } from './mesh-node.js'

/** How long a record is remembered, in running time, whatever `operationRetentionMs` says. */
const RETENTION_MS = 366 * 24 * 60 * 60 * 1000

/**
 * Writes the batches of an operator's long task in one partition, each together with operation ids. These ids are the
 * record of progress: they replicate with the items, a crash keeps both or neither, and a batch that two servers apply
 * during a split is reported as a duplicate.
 */
export class RecordedWrites {
  readonly partition: Partition
  /** The namespace of the records. It holds no items, so it is not listed as a storage. */
  readonly storage: Storage
  private readonly core
  private readonly records: IdempotencyStore

  /** @throws InvalidArgumentError, WorldNotHostedError */
  constructor(node: MeshNode, namespace: string, world: string | undefined) {
    this.core = writeAccess(node)
    this.storage = node.storage(namespace, world === undefined ? {} : { world })
    const name = this.storage.world === undefined ? SHARED_PARTITION : partitionOfWorld(this.storage.world)
    this.partition = this.core.partition(name)!
    const { durableState, environment } = this.core
    this.records = new IdempotencyStore(
      this.partition,
      durableState.runningTime,
      RETENTION_MS,
      environment.clock,
    )
  }

  /** The text of a record, or undefined if there is none. */
  read(id: string): string | undefined {
    return this.records.contentOf(this.storage.id, id)
  }

  /** Writes the changes and the records, which are pairs of id and text, atomically. @throws as `Storage.batch` */
  write(writes: readonly BatchWrite[], records: readonly (readonly [string, string])[], by: string): Receipt {
    const { core, partition, storage } = this
    storage.requireWritable({})
    core.disposable?.refuse('apply an import, a rollback or a restore')
    const withdrawals = core.settlements.of(partition)
    const place = {
      ...itemSettings(core.config.itemNamespace, {}),
      partition,
      entries: withdrawals.entries,
      world: storage.world,
      storage: storage.id,
    }
    const changes =
      writes.length > 0 ? prepareBatch(place, writes, (entry) => withdrawals.escrow.spendable(entry)) : []
    const cells = records.map(([operationId, content]) =>
      this.records.write({ storage: storage.id, operationId, content }, ''),
    )
    partition.own.batch([...changes, ...cells])
    for (const { entry, withdrawn } of changes) {
      if (withdrawn) withdrawals.escrow.took(entry, withdrawn)
      core.changedHere(partition, entry)
    }
    const group = core.groupOf(partition)
    core.recorder?.madeTogether(operationsOf(place, writes), { by }, group)
    return new Receipt(core, group, 0)
  }
}
