import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { FrameError } from '../../base/model/errors.js'
import { isReplicaId, type ReplicaId } from '../../base/model/identity.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import { encodeDefinition } from '../../state/codec/definition-codec.js'
import { deltaFromTuple } from '../../state/codec/delta-codec.js'
import { isCounterCell } from '../../state/model/cell.js'
import type { Partition } from '../../state/partition/partition.js'
import type { CheckedStack } from './pack-copies.js'
import { encodePruned, type PackRecord } from './pack-records.js'

/** The deltas wait in memory. This is room for about four million operation ids, or ten million cells. */
export const MAX_IMAGE_BYTES = 512 * 1024 * 1024

interface Writes {
  /** Consecutive from 0 on. They stay encoded, because decoded cells take ten times the memory. */
  readonly deltas: Uint8Array[]
  to: number
  /** The number up to which the peer has removed counter cells that its packs may still have. */
  removedTo: number
}

/**
 * A peer's partition at one moment, in the form of a snapshot: a stack of packs, the deltas that leave out their cells, and
 * the texts of large items. Neither packs nor deltas make sense alone, so an image is installed whole or not at all.
 */
export class Image {
  /** The bytes of the deltas and texts. `MAX_IMAGE_BYTES` bounds them, and with them all collections here. */
  bytes = 0
  readonly writes = new Map<ReplicaId, Writes>()
  /** The large items that the cells name, and their texts by hash. */
  readonly largeKeys = new Set<string>()
  readonly texts = new Map<string, Uint8Array>()
  isMerged = false
  private stack: { record: PackRecord; readonly writers: CheckedStack['writers'] } | undefined

  constructor(readonly partition: Partition) {}

  get record(): PackRecord {
    return this.stack!.record
  }

  /** @throws FrameError */
  addDelta(bytes: Uint8Array): void {
    const { cells, from, partition, repair, replica, to } = deltaFromTuple(decodeTuple(bytes))
    const writes = this.writes.get(replica) ?? { deltas: [], to: 0, removedTo: 0 }
    if (partition !== this.partition.name || repair || !isReplicaId(replica) || from !== writes.to)
      throw new FrameError('a delta does not continue the earlier ones')
    this.writes.set(replica, writes)
    writes.deltas.push(Uint8Array.prototype.slice.call(bytes))
    writes.to = to
    this.bytes += bytes.length
    for (const cell of cells)
      if (isCounterCell(cell) && definitionHash(cell.key) !== undefined) this.largeKeys.add(cell.key)
  }

  addText(hash: string, text: Uint8Array): void {
    this.texts.set(hash, Uint8Array.prototype.slice.call(text))
    this.bytes += text.length
  }

  /** Call it after the last delta. @throws FrameError if the packs have cells that no delta covers (invariant D1) */
  addStack(record: PackRecord, { largeKeys, lastNumbers, writers }: CheckedStack): void {
    for (const [replica, number] of lastNumbers)
      if (number > (this.writes.get(replica)?.to ?? 0))
        throw new FrameError(`the packs have writes of ${replica} beyond its deltas`)
    for (const key of largeKeys) this.largeKeys.add(key)
    this.stack = { record, writers }
  }

  /** The peer may hold this server's own writes, which must not come from outside (invariant I1). They are here already. */
  leaveOutKnown(): void {
    const { partition } = this
    const { record, writers } = this.stack!
    const isKnown = (replica: ReplicaId) =>
      replica === partition.ownReplica.replica || partition.known(replica) > 0
    for (const replica of this.writes.keys()) if (isKnown(replica)) this.writes.delete(replica)
    const known = writers.flatMap((each, number) => (each && isKnown(each.replica) ? [number] : []))
    this.stack!.record = { ...record, dropped: [...new Set([...record.dropped, ...known])] }
  }

  /** What a snapshot holds of the image, besides the record of its packs. */
  *records(): IterableIterator<Uint8Array> {
    for (const [hash, text] of this.texts) yield encodeDefinition({ hash, text })
    for (const { deltas } of this.writes.values()) yield* deltas
    for (const [replica, { removedTo }] of this.writes)
      if (removedTo > 0) yield encodePruned(this.partition.name, replica, removedTo)
  }

  /** Does to the running partition what a replay of those records would. It yields after each delta. */
  *merge(): IterableIterator<undefined> {
    const { partition } = this
    for (const { deltas } of this.writes.values())
      for (const bytes of deltas) {
        partition.merge(deltaFromTuple(decodeTuple(bytes)))
        yield
      }
    for (const [replica, { removedTo }] of this.writes) {
      const state = partition.replica(replica)
      if (state && removedTo > state.removedTo && removedTo <= state.known)
        partition.swept.removeAgain(state, removedTo)
      yield
    }
    this.isMerged = true
  }
}
