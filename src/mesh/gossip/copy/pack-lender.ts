import { expectBoolean, expectString, expectUint } from '../../../base/codec/expect.js'
import type { WireTuple, WireValue } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import type { Dormancy } from '../../../durable/dormant/dormancy.js'
import { encodePackRecord } from '../../../durable/dormant/pack-records.js'
import { definitionRequestFromTuple, encodeDefinition } from '../../../state/codec/definition-codec.js'
import { encodeDelta } from '../../../state/codec/delta-encoder.js'
import { DELTA_BYTES, MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'
import { despiteDamage } from '../../../state/packed/damage.js'
import { withFolds } from '../../../state/partition/delta-since.js'
import type { Partition, ReplicaState } from '../../../state/partition/partition.js'
import type { Peer } from '../core/peer.js'
import { CopyStep, encodeCopyStep, REQUESTS_AHEAD } from './messages.js'

/** A peer that has not caught up while so many further writes were made never will. */
const MAX_WRITES_MEANWHILE = 4_000_000
/** A peer may begin anew while the answers to its earlier attempts still wait. */
const MAX_OPEN_REQUESTS = 8 * REQUESTS_AHEAD

/** The deltas of one partition that a peer is fetching. */
interface Cut {
  readonly partition: Partition
  readonly writesBefore: number
  /** How far each replica has been sent. */
  readonly positions: Map<ReplicaState, number>
}

interface Loan {
  cut: Cut | undefined
  /** The requests that are not answered yet, and the answers that wait for room in the link. */
  open: number
  readonly unsent: { readonly message: Uint8Array; readonly isOfPack: boolean }[]
}

/** Serves a new server an image of a partition (durable/dormant/image.ts). It keeps no data for it, only positions. */
export class PackLender {
  /** Each goes with its link. */
  private readonly loans = new WeakMap<Peer, Loan>()

  constructor(private readonly dormancy: Dormancy | undefined) {}

  get hasPacks(): boolean {
    return this.lendable.length > 0
  }

  /** @throws FrameError */
  receive(peer: Peer, step: number, id: number, values: WireTuple): void {
    const loan = this.loans.get(peer) ?? { cut: undefined, open: 0, unsent: [] }
    this.loans.set(peer, loan)
    if (++loan.open > MAX_OPEN_REQUESTS) throw new FrameError('packs: too many open requests')
    const answer = (...fields: WireValue[]) => {
      loan.unsent.push({
        message: encodeCopyStep(CopyStep.answer, id, fields),
        isOfPack: step === CopyStep.read,
      })
      this.drained(peer)
    }
    const name = expectString(values[0], MAX_PARTITION_LENGTH, 'packs.partition')
    const maxBytes = expectUint(values[1], 'packs.bytes', DELTA_BYTES)
    const partition = this.lendable.find((each) => each.name === name)
    if (partition) this.dormancy!.postpone()
    if (partition && step === CopyStep.deltas) {
      if (expectBoolean(values[2], 'packs.first'))
        loan.cut = { partition, writesBefore: countWrites(partition), positions: new Map() }
      const { cut } = loan
      const fields = (cut?.partition === partition && despiteDamage(() => this.cutMore(cut, maxBytes))) || []
      // The cut has ended or failed, and the requests that the peer has sent ahead need no deltas.
      if (fields.length !== 1) loan.cut = undefined
      answer(...fields)
    } else if (partition && step === CopyStep.texts) answer(textsOf(partition, values[2], maxBytes))
    else if (partition && step === CopyStep.read) {
      const offset = expectUint(values[3], 'packs.offset')
      const file = this.dormancy!.shelf.filesOf(partition).find((each) => each.name.mark === values[2])
      if (file && offset < file.size) file.load(offset, maxBytes).then(answer, () => answer())
      else answer()
    } else answer()
  }

  /** The peer's link has room again. */
  drained(peer: Peer): void {
    const loan = this.loans.get(peer)
    const { link } = peer
    while (loan?.unsent[0]) {
      const { isOfPack, message } = loan.unsent[0]
      // Deflate would halve a pack, but at about 30 MB a second, which is slower than a data centre's network.
      if (!(isOfPack && link.sendDense ? link.sendDense(message) : link.sendBulk(message))) return
      loan.unsent.shift()
      loan.open -= 1
    }
  }

  private get lendable(): Partition[] {
    return (this.dormancy?.packed ?? []).filter(
      (partition) =>
        !partition.isInstalling &&
        partition.takes === 'everything' &&
        !this.dormancy!.shelf.filesOf(partition).some(({ isCutShort }) => isCutShort) &&
        partition.sleepers.cells.stack!.packs.every(({ health }) => health === 'sound'),
    )
  }

  /**
   * Returns the next deltas, without the cells that the packs hold. The answer that reaches the end of every replica also
   * names the packs of that moment. Earlier deltas fit those too, since a current cell never leaves the packs.
   */
  private cutMore({ partition, positions, writesBefore }: Cut, maxBytes: number): WireValue[] {
    if (countWrites(partition) - writesBefore > MAX_WRITES_MEANWHILE) return []
    const deltas: Uint8Array[] = []
    let bytes = 0
    for (const state of partition.replicas()) {
      const from = positions.get(state) ?? 0
      if (from >= state.known) continue
      if (bytes >= maxBytes && bytes >= DELTA_BYTES / 16) return [deltas]
      const delta = partition.deltaSince(state.replica, from, maxBytes, false, true)!
      deltas.push(encodeDelta(withFolds(delta, state.folds)))
      bytes += deltas.at(-1)!.length
      positions.set(state, delta.to)
      if (delta.to < state.known) return [deltas]
    }
    // The peer would get a part of a replica that has been dropped here meanwhile.
    for (const state of positions.keys()) if (partition.replica(state.replica) !== state) return []
    const { shelf } = this.dormancy!
    const removed = partition.sleepers.cells
      .liveWriters()
      .filter(({ state }) => state.removedTo > 0)
      .map(({ state }) => [state.replica, state.removedTo])
    return [
      deltas,
      encodePackRecord(shelf.recordOf(partition)),
      shelf.filesOf(partition).map(({ size }) => size),
      removed,
    ]
  }
}

/** Returns the definitions for the first of the hashes, at least one. */
function textsOf({ definitions }: Partition, hashes: WireValue | undefined, maxBytes: number): Uint8Array[] {
  const texts: Uint8Array[] = []
  let bytes = 0
  for (const hash of definitionRequestFromTuple([0, hashes ?? null])) {
    texts.push(encodeDefinition({ hash, text: definitions.get(hash) }))
    bytes += texts.at(-1)!.length
    if (bytes >= maxBytes) break
  }
  return texts
}

function countWrites({ states }: Partition): number {
  return states.all.reduce((sum, { known }) => sum + known, 0)
}
