import type { Position } from '../../../base/model/world-position.js'
import { Heap } from '../../../base/util/heap.js'
import { PlaceIndex } from './place-index.js'

/** A box given by two opposite corners, both inclusive. */
export interface Box {
  readonly from: Position
  readonly to: Position
}

/** A value and its place. */
export interface Placed<Value> extends Position {
  readonly value: Value
}

/** The most points in a leaf. It exceeds the eight blocks of the smallest cube, so subdivision always ends. */
const MAX_LISTED = 16
/** The initial side length. It doubles when a value lies outside, which keeps most trees shallow. */
const FIRST_SIDE = 2 ** 14

type Part<Value> = Cube<Value> | Placed<Value>[] | undefined

/**
 * An octree of the positions in one world, with at most one value per position. A cube that holds more than a few
 * values is divided into eight, so a search visits only nearby cubes however the values are distributed.
 */
export class PositionTree<Value> {
  #root = cubeAroundOrigin<Value>(FIRST_SIDE)
  readonly #exact = new PlaceIndex<Value>()

  get size(): number {
    return this.#root.size
  }

  get(at: Position): Value | undefined {
    return this.#exact.get(at)
  }

  /** Replaces the value at that position. */
  set({ x, y, z }: Position, value: Value): void {
    while (!this.#root.contains({ x, y, z })) this.#root = this.#root.doubled()
    this.#root.put({ x, y, z, value })
    this.#exact.set({ x, y, z }, value)
  }

  /** Returns whether something was there. */
  delete(at: Position): boolean {
    this.#exact.delete(at)
    return this.#root.remove(at)
  }

  /** Returns the values inside a box, in no particular order. */
  inBox({ from, to }: Box): Placed<Value>[] {
    const low = { x: Math.min(from.x, to.x), y: Math.min(from.y, to.y), z: Math.min(from.z, to.z) }
    const high = { x: Math.max(from.x, to.x), y: Math.max(from.y, to.y), z: Math.max(from.z, to.z) }
    const found: Placed<Value>[] = []
    this.#root.collect(low, high, found)
    return found
  }

  /** Yields all values, nearest first (best-first search). Ties are ordered by x, y and z. */
  *byDistance(center: Position): Generator<Placed<Value>> {
    const waiting = new Heap<Candidate<Value>>(isNearer)
    const add = (part: Part<Value>) => {
      if (part instanceof Cube) waiting.push({ distance: part.distanceTo(center), part })
      else
        for (const point of part ?? [])
          waiting.push({ distance: squaredDistance(point, center), part: point })
    }
    add(this.#root)
    for (let next = waiting.pop(); next; next = waiting.pop()) {
      if (next.part instanceof Cube) next.part.parts.forEach(add)
      else yield next.part
    }
  }
}

/** A cube or value in the search queue. A cube's distance is that of its nearest block. */
interface Candidate<Value> {
  readonly distance: number
  readonly part: Cube<Value> | Placed<Value>
}

/** At equal distance a cube sorts before a value, because it may contain a value that wins the tie. */
function isNearer<Value>(left: Candidate<Value>, right: Candidate<Value>): boolean {
  if (left.distance !== right.distance) return left.distance < right.distance
  if (left.part instanceof Cube) return !(right.part instanceof Cube)
  return !(right.part instanceof Cube) && comparePlaces(left.part, right.part) < 0
}

/** A cube of blocks, divided into eight parts. */
class Cube<Value> {
  readonly parts: Part<Value>[] = [
    undefined,
    undefined,
    undefined,
    undefined,
    undefined,
    undefined,
    undefined,
    undefined,
  ]
  /** Values in all parts. */
  size = 0
  private readonly half: number

  constructor(
    private readonly low: Position,
    private readonly side: number,
  ) {
    this.half = side / 2
  }

  contains({ x, y, z }: Position): boolean {
    const { low, side } = this
    const isBetween = (value: number, from: number) => value >= from && value < from + side
    return isBetween(x, low.x) && isBetween(y, low.y) && isBetween(z, low.z)
  }

  /**
   * Returns a root cube with twice the side length. Each existing part becomes the corner of its new parent that
   * touches the origin.
   */
  doubled(): Cube<Value> {
    const larger = cubeAroundOrigin<Value>(2 * this.side)
    larger.size = this.size
    for (const [place, part] of this.parts.entries()) {
      if (!(part instanceof Cube)) {
        larger.parts[place] = part
        continue
      }
      const around = new Cube<Value>(larger.lowOf(place), this.side)
      around.size = part.size
      around.parts[7 - place] = part
      larger.parts[place] = around
    }
    return larger
  }

  placeOf({ x, y, z }: Position): number {
    const { half, low } = this
    return (x >= low.x + half ? 1 : 0) | (y >= low.y + half ? 2 : 0) | (z >= low.z + half ? 4 : 0)
  }

  /** Returns whether its place was free. */
  put(point: Placed<Value>): boolean {
    const place = this.placeOf(point)
    const isNew = this.putInto(place, point)
    if (isNew) this.size += 1
    return isNew
  }

  private putInto(place: number, point: Placed<Value>): boolean {
    const part = this.parts[place]
    if (part instanceof Cube) return part.put(point)
    if (part === undefined) {
      this.parts[place] = [point]
      return true
    }
    const known = part.findIndex((other) => isSamePlace(other, point))
    if (known >= 0) part[known] = point
    else if (part.length < MAX_LISTED) part.push(point)
    else {
      const cube = new Cube<Value>(this.lowOf(place), this.half)
      for (const each of [...part, point]) cube.put(each)
      this.parts[place] = cube
    }
    return known < 0
  }

  remove(at: Position): boolean {
    const place = this.placeOf(at)
    const part = this.parts[place]
    if (part === undefined) return false
    if (part instanceof Cube) {
      if (!part.remove(at)) return false
      // Collapse well below the split threshold, so that one value coming and going cannot cause repeated rebuilds.
      if (part.size <= MAX_LISTED / 2) this.parts[place] = part.all()
    } else {
      const known = part.findIndex((other) => isSamePlace(other, at))
      if (known < 0) return false
      if (part.length === 1) this.parts[place] = undefined
      else part.splice(known, 1)
    }
    this.size -= 1
    return true
  }

  collect(low: Position, high: Position, found: Placed<Value>[]): void {
    for (let place = 0; place < 8; place++) {
      const part = this.parts[place]
      if (part === undefined) continue
      if (part instanceof Cube) {
        if (part.touches(low, high)) part.collect(low, high, found)
      } else for (const point of part) if (isWithin(point, low, high)) found.push(point)
    }
  }

  distanceTo({ x, y, z }: Position): number {
    const { low, side } = this
    const nearest = (value: number, from: number) => Math.max(from, Math.min(value, from + side - 1))
    return squaredDistance({ x: nearest(x, low.x), y: nearest(y, low.y), z: nearest(z, low.z) }, { x, y, z })
  }

  private all(): Placed<Value>[] {
    return this.parts.flatMap((part) => (part instanceof Cube ? part.all() : (part ?? [])))
  }

  private touches(low: Position, high: Position): boolean {
    const { x, y, z } = this.low
    const end = this.side - 1
    return (
      x <= high.x && x + end >= low.x && y <= high.y && y + end >= low.y && z <= high.z && z + end >= low.z
    )
  }

  private lowOf(place: number): Position {
    const { half, low } = this
    return {
      x: low.x + (place & 1 ? half : 0),
      y: low.y + (place & 2 ? half : 0),
      z: low.z + (place & 4 ? half : 0),
    }
  }
}

function cubeAroundOrigin<Value>(side: number): Cube<Value> {
  return new Cube({ x: -side / 2, y: -side / 2, z: -side / 2 }, side)
}

function isSamePlace(left: Position, right: Position): boolean {
  return left.x === right.x && left.y === right.y && left.z === right.z
}

function isWithin({ x, y, z }: Position, low: Position, high: Position): boolean {
  return x >= low.x && x <= high.x && y >= low.y && y <= high.y && z >= low.z && z <= high.z
}

function comparePlaces(left: Position, right: Position): number {
  return left.x - right.x || left.y - right.y || left.z - right.z
}

export function squaredDistance(left: Position, right: Position): number {
  return (left.x - right.x) ** 2 + (left.y - right.y) ** 2 + (left.z - right.z) ** 2
}
