import { expectArray, expectBytesOf, expectTuple, expectUint } from '../../../base/codec/expect.js'
import type { WireValue } from '../../../base/codec/wire-value.js'
import { KEY_BYTES } from './entries.js'

/** A secret of one rotation, or a proof that a server has it. */
export interface OfGeneration {
  readonly generation: number
  readonly bytes: Uint8Array
}

/** What a secret file holds. */
export interface MeshSecrets {
  /** The secret with which the mesh was founded. Every hello proves it. After a rotation it is not enough. */
  readonly first: Uint8Array
  /** The latest rotations, oldest first. */
  readonly rotated: readonly OfGeneration[]
}

/**
 * The most secret generations that a server proves in its hello, so that a peer which missed some rotations still
 * accepts it.
 */
export const MAX_GENERATIONS = 8

/** The latest secrets of both lists. Where both have a generation, `later` counts. */
export function mergeRotated(
  earlier: readonly OfGeneration[],
  later: readonly OfGeneration[],
): OfGeneration[] {
  const byGeneration = new Map([...earlier, ...later].map((secret) => [secret.generation, secret]))
  return [...byGeneration.values()]
    .sort((left, right) => left.generation - right.generation)
    .slice(-MAX_GENERATIONS)
}

export function generationsToWire(list: readonly OfGeneration[]): WireValue {
  return list.map(({ bytes, generation }) => [generation, bytes])
}

/** @throws FrameError */
export function generationsFromWire(value: WireValue | undefined): OfGeneration[] {
  return expectArray(value, MAX_GENERATIONS, 'generations').map((row) => {
    const [generation, bytes] = expectTuple(row, 2, 'generation')
    return {
      generation: expectUint(generation, 'generation'),
      // A copy: the bytes are a view into a frame.
      bytes: Uint8Array.from(expectBytesOf(bytes, KEY_BYTES, 'generation.bytes')),
    }
  })
}
