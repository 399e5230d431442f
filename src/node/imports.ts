import { InvalidArgumentError } from '../base/model/errors.js'
import { idOfKey } from '../base/model/items/item-names.js'
import type { BatchWrite } from '../items/storage/batch.js'
import { MAX_BATCH_CHANGES } from '../state/model/limits.js'
import { writeAccess } from './access/writes.js'
import type { MeshNode } from './mesh-node.js'
import { RecordedWrites } from './recorded-writes.js'

/** The most rows of an import that are written atomically. Changing it would renumber the batches of recorded imports. */
export const MAX_IMPORTED_AT_ONCE: 256 = MAX_BATCH_CHANGES

/** The part of an import that goes into one partition. A batch is recorded under the import's id and its own number. */
export class PartitionImport {
  private readonly core
  private readonly writes: RecordedWrites

  /** @throws InvalidArgumentError, WorldNotHostedError */
  constructor(
    node: MeshNode,
    private readonly id: string,
    world: string | undefined,
  ) {
    this.core = writeAccess(node)
    this.writes = new RecordedWrites(node, 'silo-mesh:imports', world)
  }

  /** Waits until this server has the records of all others. @throws ReadLevelNotReachedError */
  catchUp(timeoutMs: number): Promise<void> {
    return this.core.read(this.writes.partition, { level: 'STRONG', timeoutMs }, () => undefined)
  }

  has(batch: number): boolean {
    return this.writes.read(`${this.id}/${batch}`) !== undefined
  }

  /** Resolves to false if the batch had been applied, and otherwise when it is durable. @throws as `Storage.batch` */
  async apply(batch: number, writes: readonly BatchWrite[], by: string): Promise<boolean> {
    const { moveGate } = this.core
    while (moveGate.isClosed) await moveGate.whenOpen()
    this.writes.storage.requireWritable({})
    if (this.has(batch)) return false
    if (writes.length === 0) throw new InvalidArgumentError('batch: at least one write')
    await this.writes.write(writes, [[`${this.id}/${batch}`, describeBatch(writes)]], by).durable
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
