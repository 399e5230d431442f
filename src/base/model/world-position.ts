import { InvalidArgumentError } from './errors.js'
import { checkWorldId } from './names.js'
import { requireKnownOptions } from './options.js'

/** A block in a world. Coordinates are whole numbers within ±2,147,483,647. */
export interface Position {
  /** East. */
  readonly x: number
  /** Up. */
  readonly y: number
  /** South. */
  readonly z: number
}

/** Coordinates lie within ± this; far beyond the edge of any known world. */
export const MAX_COORDINATE = 2 ** 31 - 1

/** @throws InvalidArgumentError */
export function checkPosition(given: Position): Position {
  requireKnownOptions('position', given, { x: true, y: true, z: true })
  const { x, y, z } = given
  for (const coordinate of [x, y, z]) {
    if (!Number.isInteger(coordinate) || Math.abs(coordinate) > MAX_COORDINATE) {
      throw new InvalidArgumentError(`position: whole numbers x, y, z within ±${MAX_COORDINATE} expected`)
    }
  }
  // -0 and 0 are one place.
  return Object.freeze({ x: x + 0, y: y + 0, z: z + 0 })
}

/** Escapes a string for use as one segment of a key. The result has no `/`, and distinct strings stay distinct. */
export function keySegment(text: string): string {
  return text.replace(/[%/]/g, (character) => (character === '%' ? '%25' : '%2F'))
}

/** Reverse of `keySegment`. */
export function textOfSegment(segment: string): string {
  return segment.replaceAll('%2F', '/').replaceAll('%25', '%')
}

/** A block, and the world that it is in. */
export class WorldPosition {
  /** Id of the world. */
  readonly worldId: string
  /** Place in that world. */
  readonly position: Position

  /** @throws InvalidArgumentError for a malformed world id or position */
  constructor(worldId: string, position: Position) {
    this.worldId = checkWorldId(worldId)
    this.position = checkPosition(position)
  }

  /** Returns a string that uniquely identifies this position, for maps and databases. */
  toKey(): string {
    return placeKey(this.worldId, this.position)
  }

  /**
   * Returns a signed 64-bit key computed as in Java: the world id's hash code XOR the packed position, which has 26
   * bits of x, 26 of z and 12 of y. Different positions can collide; `toKey()` is exact.
   */
  toGlobalKey(): bigint {
    const { x, y, z } = this.position
    const packed =
      (BigInt.asUintN(26, BigInt(x)) << 38n) |
      (BigInt.asUintN(26, BigInt(z)) << 12n) |
      BigInt.asUintN(12, BigInt(y))
    return BigInt.asIntN(64, BigInt(javaHashCode(this.worldId)) ^ packed)
  }
}

/** What `WorldPosition.toKey` gives. */
export function placeKey(worldId: string, { x, y, z }: Position): string {
  return `${keySegment(worldId)}/${x},${y},${z}`
}

/** `String.hashCode` of Java: over UTF-16 units, in 32 bits with a sign. */
function javaHashCode(text: string): number {
  let hash = 0
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0
  return hash
}
