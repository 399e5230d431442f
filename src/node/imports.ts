import { idOfKey } from '../base/model/items/item-names.js'
import { partitionOfWorld, SHARED_PARTITION } from '../durable/commit/partitions.js'
import { itemSettings } from '../items/storage/amounts.js'
import { type BatchWrite, prepareBatch } from '../items/storage/batch.js'
import { IdempotencyStore } from '../items/storage/idempotency-store.js'
import { operationsOf } from '../items/storage/ledger-recorder.js'
import { Receipt } from '../items/storage/receipt.js'
import { MAX_BATCH_CHANGES } from '../state/model/limits.js'
import { coreOf } from './internals.js'
import type { MeshNode } from './mesh-node.js'

/** The most rows of an import that are written atomically. Changing it would renumber the batches of recorded imports. */
export const MAX_IMPORTED_AT_ONCE: 256 = MAX_BATCH_CHANGES
/** How long an import is remembered, in running time. It costs one cell for each batch. */
const RETENTION_MS = 366 * 24 * 60 * 60 * 1000
/** The namespace of the records. It holds no items, so it is not listed as a storage. */
const RECORDS = 'silo-mesh:imports'

/**
 * The part of an import that goes into one partition. Each batch is written together with an operation id made of the
 * import's id and the batch's number. These ids are the record of progress: they replicate with the items, a crash
 * keeps both or neither, and a batch that two servers apply during a split is reported as a duplicate.
 */
export class PartitionImport {
  private readonly core
  private readonly partition
  private readonly storage
  private readonly records: IdempotencyStore

  /** @throws InvalidArgumentError, WorldNotHostedError */
  constructor(
    node: MeshNode,
    private readonly id: string,
    world: string | undefined,
  ) {
    this.core = coreOf(node)
    this.storage = node.storage(RECORDS, world === undefined ? {} : { world })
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

  /** Waits until this server has the records of all others. @throws ReadLevelNotReachedError */
  catchUp(timeoutMs: number): Promise<void> {
    return this.core.read(this.partition, { level: 'STRONG', timeoutMs }, () => undefined)
  }

  has(batch: number): boolean {
    return this.records.has(RECORDS, `${this.id}/${batch}`)
  }

  /** Resolves to false if the batch had been applied, and otherwise when it is durable. @throws as `Storage.batch` */
  async apply(batch: number, writes: readonly BatchWrite[], by: string): Promise<boolean> {
    const { core, partition, storage } = this
    storage.requireWritable({})
    if (this.has(batch)) return false
    const place = {
      ...itemSettings(core.config.itemNamespace, {}),
      partition,
      entries: core.settlements.of(partition).entries,
      world: storage.world,
      storage: RECORDS,
    }
    const operationId = `${this.id}/${batch}`
    const deposits = prepareBatch(place, writes, () => 0)
    const content = describeBatch(writes)
    partition.own.batch([...deposits, this.records.write({ storage: RECORDS, operationId, content }, '')])
    for (const { entry } of deposits) core.changedHere(partition, entry)
    const group = core.groupOf(partition)
    core.recorder?.madeTogether(operationsOf(place, writes), { by }, group)
    await new Receipt(core, group, 0).durable
    return true
  }
}

/** What the report of a duplicate shows. The record is small, so it names only the first and the last row. */
function describeBatch(writes: readonly BatchWrite[]): string {
  const rows = (writes.length > 1 ? [writes[0]!, writes.at(-1)!] : writes).map(
    ({ deposit, item, storage }) => {
      const id = typeof item === 'string' ? idOfKey(item) : item.id
      return `${deposit} ${id} in ${storage}`
    },
  )
  return `import of ${writes.length} rows: ${rows.join(' … ')}`
}
