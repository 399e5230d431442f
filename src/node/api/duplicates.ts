import { InvalidArgumentError, WorldNotHostedError } from '../../base/model/errors.js'
import { checkStorageId, checkWorldId } from '../../base/model/names.js'
import { partitionOfWorld, SHARED_PARTITION } from '../../durable/commit/partitions.js'
import type { DuplicateOperation } from '../../items/retries/duplicate-operation.js'
import { requireOperationId } from '../../items/storage/idempotency-store.js'
import type { NodeCore } from '../node-core.js'

/** `node.duplicates`: operation ids that took effect on more than one server. */
export class Duplicates {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /** Returns the duplicates that are neither reversed nor resolved, in the storages that this server hosts. */
  list(): DuplicateOperation[] {
    return this.#core.duplicates.list()
  }

  /**
   * Declares a duplicate dealt with, so that no server reports it any longer. The call changes no quantity, and a server
   * that has heard of it no longer takes its deposit back. It can be made on any server that hosts the storage.
   * Returns false if this server knows of no such duplicate.
   * @throws InvalidArgumentError, WorldNotHostedError, and as `Storage.deposit` when the node refuses writes
   */
  resolve(
    duplicate: Pick<DuplicateOperation, 'storage' | 'operationId'> & { readonly world?: string | undefined },
  ): boolean {
    if (typeof duplicate !== 'object' || duplicate === null)
      throw new InvalidArgumentError(
        'duplicates.resolve: pass { storage, operationId }, or an element of list()',
      )
    const { operationId, storage, world } = duplicate
    checkStorageId(storage)
    requireOperationId(operationId)
    this.#core.requireWritable()
    const partition = this.#core.partition(
      world === undefined ? SHARED_PARTITION : partitionOfWorld(checkWorldId(world)),
    )
    if (partition?.takes !== 'everything') throw new WorldNotHostedError(world ?? '')
    return this.#core.duplicates.resolve({ partition, storage, operationId })
  }
}
