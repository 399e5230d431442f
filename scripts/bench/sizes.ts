import { encodeMessage } from '../../src/base/codec/encode.js'
import { digestToTuple } from '../../src/mesh/gossip/core/messages.js'
import { inspect } from '../../src/node/inspect.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { encodeDelta } from '../../src/state/codec/delta-encoder.js'
import { DELTA_BYTES } from '../../src/state/model/limits.js'

export async function diskBytes(node: MeshNode): Promise<number> {
  const { disk } = coreOf(node).environment
  let bytes = 0
  for (const name of await disk.list('/data')) {
    const file = await disk.openRead(`/data/${name}`)
    bytes += file.size
    await file.close()
  }
  return bytes
}

export function stateBytes(node: MeshNode): number {
  let bytes = 0
  for (const partition of inspect(node).partitions.values()) {
    for (const { known, replica } of partition.replicas()) {
      for (let from = 0; from < known; ) {
        const delta = partition.deltaSince(replica, from, DELTA_BYTES)!
        bytes += encodeDelta(delta).length
        from = delta.to
      }
    }
  }
  return bytes
}

export function digestBytes(node: MeshNode): number {
  const partitions = [...inspect(node).partitions.values()].map((partition) => ({
    partition: partition.name,
    rows: partition
      .replicas()
      .map(({ horizon, known, replica }) => ({ replica, first: known, second: horizon })),
  }))
  const digest = { received: 0, afterGap: false, wantsReply: true, more: false, partitions }
  return encodeMessage(digestToTuple(digest)).length
}
