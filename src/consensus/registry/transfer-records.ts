import type { WireValue } from '../../base/codec/wire-value.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { Comparison, Operation } from '../kv/commands.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { type Authorship, encodeEntity, FORMAT_WITH_STOCK } from './entity.js'
import { CONTAINER_TRANSFER_PREFIX, TRANSFER_PREFIX } from './keys.js'
import { put, remove } from './values.js'

/** One version of a transfer, ready to be stored. */
export interface TransferWrite {
  readonly key: string
  readonly value: Uint8Array
  readonly operations: readonly Operation[]
}

/**
 * Where the transfers of one kind are stored.
 *
 * Each format of a record has a prefix of its own. A transfer that gets a stock level moves for good to the second one,
 * since stored data and the previous release have such transfers there.
 */
export class TransferRecords {
  readonly prefixes: readonly [plain: string, withStock: string]
  /** The beginning of both prefixes, under which one watch sees all records. */
  readonly stem: string

  constructor(plain: string) {
    this.stem = plain.slice(0, -1)
    this.prefixes = [plain, `${this.stem}-${FORMAT_WITH_STOCK}/`]
  }

  find(store: StrongKeys, id: string): KeyValue | undefined {
    return store.get(this.prefixes[0] + id) ?? store.get(this.prefixes[1] + id)
  }

  /** The key that the transfer has now. */
  keyIn(store: StrongKeys, id: string): string {
    return this.find(store, id)?.key ?? this.prefixes[0] + id
  }

  isKeyWithStock(key: string): boolean {
    return key.startsWith(this.prefixes[1])
  }

  /** The conditions under which no transfer has this id. */
  absent(id: string): Comparison[] {
    return this.prefixes.map((prefix) => ({ key: prefix + id, target: 'exists', exists: false }))
  }

  /** The new record is put before the old one goes, so that watchers can tell a move from a deletion. */
  write(
    store: StrongKeys,
    id: string,
    author: Authorship,
    wire: WireValue,
    hasStock: boolean,
  ): TransferWrite {
    const before = this.keyIn(store, id)
    const key = hasStock ? this.prefixes[1] + id : before
    const value = encodeEntity(author, wire, this.isKeyWithStock(key) ? FORMAT_WITH_STOCK : undefined)
    return { key, value, operations: [put(key, value), ...(key === before ? [] : [remove(before)])] }
  }
}

export const TRANSFERS = new TransferRecords(TRANSFER_PREFIX)
export const CONTAINER_TRANSFERS = new TransferRecords(CONTAINER_TRANSFER_PREFIX)
